package io.millrace.transaction;

import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.Restorer;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.partition.message.PartitionImage;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.TransactionPhase;
import io.millrace.transaction.message.RegistryImage;
import io.millrace.transaction.message.TableEntry;
import io.millrace.transaction.message.TableImage;
import io.millrace.transaction.message.TransactionState;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.stream.Stream;

/**
 * Ends the transactions of a backup. One commits if the coordinator had decided so before the cut,
 * in which case all of its records are in the backup. The others abort.
 */
final class TransactionRestorer implements Restorer {

  /**
   * Imports the most recently used transactional ids that fit into the plan. The others have
   * expired. Returns the numbers of the transactions that commit.
   */
  @Override
  public List<Long> plan(Import restore, MetadataImage.Builder image)
      throws InvalidProtocolBufferException {
    var registry = RegistryImage.newBuilder();
    long room = Limit.METADATA_ENTRY_BYTES.max() / 2;
    var newestFirst = Comparator.comparingLong(TransactionState::getUpdatedMillis).reversed();
    for (TransactionState state : ids(restore).sorted(newestFirst).toList()) {
      room -= state.getSerializedSize();
      if (room >= 0) {
        registry.addIds(retired(state, restore.nowMillis()));
      }
    }
    image.setSecondMachine(registry.build().toByteString());
    return ids(restore)
        .filter(state -> state.getPhase() == TransactionPhase.TRANSACTION_COMMITTING)
        .map(TransactionState::getNumber)
        .toList();
  }

  /**
   * Uses up all epochs of a producer id, and treats their transactions as timed out. A producer
   * that is still running may have any of them. It learns of the abort, and recovers with a new
   * producer id. Keeping the state as it was would confirm a transaction that is lost:
   *
   * <pre>
   * snapshot     epoch 3, and the last transaction has committed
   * producer     writes another transaction in epoch 3; the cluster is lost and restored
   * producer     commits, which passes for a repetition of the earlier commit, and succeeds
   * </pre>
   */
  static TransactionState retired(TransactionState state, long nowMillis) {
    var next = state.toBuilder().clearTopics().clearInstance().setUpdatedMillis(nowMillis);
    if (!(state.getForced() && state.hasPrevious())) { // Otherwise its producer has yet to recover.
      next.setPrevious(state.getProducer());
    }
    next.getProducerBuilder().setEpoch(TransactionCoordinator.MAX_EPOCH + 1);
    return next.setPhase(TransactionPhase.TRANSACTION_ABORTED).setForced(true).build();
  }

  @Override
  public List<ByteBuffer> convertPartition(Conversion conversion, PartitionImage.Builder state)
      throws InvalidProtocolBufferException {
    List<ByteBuffer> markers = new ArrayList<>();
    for (TableImage.Open open : TableImage.parseFrom(state.getTransactions()).getOpenList()) {
      long number = open.getBegin().getNumber();
      var entry = TableEntry.newBuilder();
      entry
          .getMarkerBuilder()
          .setProducerId(open.getBegin().getProducer().getId())
          .setNumber(number)
          .setCommit(conversion.ids().contains(number));
      markers.add(ControlBatch.encode(ControlType.TRANSACTION, entry.build()));
    }
    return markers;
  }

  @Override
  public void addNotices(Import restore, BiConsumer<String, Stream<String>> notices)
      throws InvalidProtocolBufferException {
    notices.accept(
        "these transactions were open, and are now aborted",
        ids(restore)
            .filter(state -> state.getPhase() == TransactionPhase.TRANSACTION_OPEN)
            .filter(
                state ->
                    state.getTopicsList().stream()
                        .anyMatch(each -> restore.topics().containsKey(each.getTopicId())))
            .map(TransactionState::getId));
  }

  private static Stream<TransactionState> ids(Import restore)
      throws InvalidProtocolBufferException {
    return RegistryImage.parseFrom(restore.backup().getSecondMachine()).getIdsList().stream();
  }
}
