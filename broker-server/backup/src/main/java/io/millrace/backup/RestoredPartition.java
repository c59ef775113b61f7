package io.millrace.backup;

import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.backup.message.RestorePlan;
import io.millrace.broker.log.compacted.message.CompactedFooter;
import io.millrace.broker.state.message.GroupImage;
import io.millrace.broker.state.message.PartitionImage;
import io.millrace.broker.state.message.TimeEntry;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.queue.message.Change;
import io.millrace.queue.message.QueueImage;
import io.millrace.queue.message.QueuesImage;
import io.millrace.transaction.message.TableEntry;
import io.millrace.transaction.message.TableImage;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/**
 * Replaces the few values in a copied partition that mean something only in its old cluster. Record
 * batches and offsets stay as they are. Every replica gets the same result from the same plan.
 */
record RestoredPartition(RestorePlan plan) {

  /** Converts an entry. It precedes the checkpoint, so only the log and Raft will look at it. */
  ByteBuffer entry(ByteBuffer batch) {
    if (ControlBatch.typeOf(batch) == ControlType.CONF.code()) {
      return ControlBatch.encode(
          ControlType.NO_OP.code(), new byte[0]); // It names the old brokers.
    }
    long logTime = ControlBatch.logTimeOf(batch);
    return logTime < 0
        ? batch
        : ControlBatch.encode(
            ControlType.TIME, TimeEntry.newBuilder().setLogTimeMillis(time(logTime)).build());
  }

  CompactedFooter footer(CompactedFooter original, UUID topicId) {
    var footer = original.toBuilder().setTopicId(topicId.toString());
    footer
        .getChunksBuilderList()
        .forEach(chunk -> chunk.setLogTimeMillis(time(chunk.getLogTimeMillis())));
    return footer.build();
  }

  /**
   * Converts the state. It forgets the producers, because one of this cluster may have the same id,
   * and its first batch would be taken for a retry. It also forgets the claims, whose epochs would
   * fence a group that is already running here.
   */
  PartitionImage state(PartitionImage original) throws InvalidProtocolBufferException {
    var state =
        original.toBuilder().clearProducers().clearProducersExpiredBeforeMillis().clearGroups();
    for (GroupImage group : original.getGroupsList()) {
      if (group.getCommitted()) {
        state.addGroups(
            group.toBuilder()
                .clearFenceEpoch()
                .clearMember()
                .clearHeld()
                .setCommitTimeMillis(time(group.getCommitTimeMillis())));
      }
    }
    state
        .getCleanPointBuilder()
        .setNextHorizonSinceMillis(time(original.getCleanPoint().getNextHorizonSinceMillis()));
    return state
        .setLogTimeMillis(time(original.getLogTimeMillis()))
        .setQueues(queues(QueuesImage.parseFrom(original.getQueues())).toByteString())
        .build();
  }

  private QueuesImage queues(QueuesImage original) {
    var queues = QueuesImage.newBuilder();
    for (QueueImage each : original.getQueuesList()) {
      if (plan.getQueueIdsList().contains(each.getId())) { // Otherwise it was being deleted.
        var queue = each.toBuilder().setId(RestoredMetadata.newQueueId(plan, each.getId()));
        for (Change.Builder change : queue.getDeliveriesBuilderList()) {
          change.getDeliveryBuilder().setUntilMillis(time(change.getDelivery().getUntilMillis()));
        }
        queues.addQueues(queue);
      }
    }
    return queues.build();
  }

  /**
   * Returns the markers that end the open transactions. One commits if the coordinator had decided
   * so before the cut, in which case all of its records are in the backup.
   */
  List<ByteBuffer> markers(PartitionImage state) throws InvalidProtocolBufferException {
    List<ByteBuffer> markers = new ArrayList<>();
    for (TableImage.Open open : TableImage.parseFrom(state.getTransactions()).getOpenList()) {
      long number = open.getBegin().getNumber();
      var entry = TableEntry.newBuilder();
      entry
          .getMarkerBuilder()
          .setProducerId(open.getBegin().getProducer().getId())
          .setNumber(number)
          .setCommit(plan.getCommittedTransactionsList().contains(number));
      markers.add(ControlBatch.encode(ControlType.TRANSACTION, entry.build()));
    }
    return markers;
  }

  /** Converts an elapsed time. A value of 0 or less stands for "none". */
  private long time(long millis) {
    return millis <= 0 ? millis : Math.max(1, millis + plan.getTimeShiftMillis());
  }
}
