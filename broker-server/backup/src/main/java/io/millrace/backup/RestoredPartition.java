package io.millrace.backup;

import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.backup.message.CarriedIds;
import io.millrace.backup.message.RestorePlan;
import io.millrace.broker.Restorer;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.compacted.message.CompactedFooter;
import io.millrace.broker.partition.message.GroupImage;
import io.millrace.broker.partition.message.PartitionImage;
import io.millrace.broker.partition.message.ProducerImage;
import io.millrace.broker.partition.message.StoredBatchImage;
import io.millrace.broker.partition.message.TimeEntry;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/**
 * Replaces the few values in a copied partition that mean something only in its old cluster. Record
 * batches and offsets stay as they are. Every replica gets the same result from the same plan.
 */
record RestoredPartition(RestorePlan plan, Map<String, Restorer> modules) {

  /** Keeps the terms apart if the clock is wrong. */
  private static final long MIN_SKIPPED_TERMS = 1000;

  /**
   * Returns a term above all that the original has reached since the snapshot. Terms are Kafka's
   * leader epochs, so a consumer that is further ahead detects a truncation (KIP-320). In a reused
   * term, it would skip the new records below its position.
   */
  long term(long original) {
    return Math.max(plan.getMinTerm(), original + MIN_SKIPPED_TERMS);
  }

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
   * Converts the core's state. It forgets the claims, whose epochs would fence a group that is
   * already running here.
   */
  PartitionImage.Builder state(PartitionImage original, PartitionLog log) throws IOException {
    var state =
        original.toBuilder().clearProducers().clearProducersExpiredBeforeMillis().clearGroups();
    for (ProducerImage producer : original.getProducersList()) {
      state.addProducers(producer(producer, log));
    }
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
    return state.setLogTimeMillis(time(original.getLogTimeMillis()));
  }

  /**
   * Identifies a producer's last batches by their content; see {@link BatchId#ofContent}. The batch
   * of a transaction is left out, because it may now be aborted.
   */
  private ProducerImage producer(ProducerImage original, PartitionLog log) throws IOException {
    var producer =
        original.toBuilder()
            .setEpoch(BatchId.RESTORED_EPOCH)
            .setLastLogTimeMillis(time(original.getLastLogTimeMillis()))
            .clearBatches();
    for (StoredBatchImage stored : original.getBatchesList()) {
      ByteBuffer batch = log.readAtOffset(stored.getBaseOffset());
      if (batch != null && !BatchHeader.isTransactional(batch, batch.position())) {
        BatchId id = BatchId.ofContent(batch);
        producer.addBatches(
            stored.toBuilder()
                .setFirstSequence(id.firstSequence())
                .setLastSequence(id.lastSequence()));
      }
    }
    return producer.build();
  }

  /** Converts the state of the modules, and returns the entries that they append. */
  List<ByteBuffer> convertModules(PartitionImage.Builder state)
      throws InvalidProtocolBufferException {
    List<ByteBuffer> entries = new ArrayList<>();
    for (var module : modules.entrySet()) {
      entries.addAll(module.getValue().convertPartition(conversion(plan, module.getKey()), state));
    }
    return entries;
  }

  static Restorer.Conversion conversion(RestorePlan plan, String module) {
    CarriedIds ids = plan.getCarriedIdsOrDefault(module, CarriedIds.getDefaultInstance());
    return new Restorer.Conversion(ids.getIdsList(), plan.getId(), plan.getTimeShiftMillis());
  }

  private long time(long millis) {
    return Restorer.Conversion.shift(millis, plan.getTimeShiftMillis());
  }
}
