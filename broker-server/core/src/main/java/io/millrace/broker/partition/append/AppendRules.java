package io.millrace.broker.partition.append;

import io.millrace.broker.common.Status;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionTransactions;
import io.millrace.broker.partition.state.Barriers;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.time.ClusterClock;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchValidator;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The conditions that a topic puts on new batches: the size and timestamp of a record, the keys
 * that compaction needs, the partition count while the topic grows, and an open transaction.
 * Thread-safe.
 */
public final class AppendRules {

  private static final TopicSettings DEFAULTS =
      TopicSetting.effective(TopicSettings.getDefaultInstance());

  private final PartitionId id;
  private final ClusterClock clock;
  private final Supplier<Barriers> barriers;
  private final PartitionTransactions transactions;
  private final AtomicInteger proposedBarrier = new AtomicInteger();
  private final AtomicLong proposedSeal = new AtomicLong();
  private volatile long liftedSeal;
  private volatile long blockingSeal;
  private volatile TopicSettings topic;

  public AppendRules(
      PartitionId id,
      ClusterClock clock,
      int maxRecordBytes,
      Supplier<Barriers> barriers,
      PartitionTransactions transactions) {
    this.id = id;
    this.clock = clock;
    this.topic = DEFAULTS.toBuilder().setMaxRecordBytes(maxRecordBytes).build();
    this.barriers = barriers;
    this.transactions = transactions;
  }

  /** Sets the topic's effective settings. Stored records stay readable, whatever the new limits. */
  public void setTopicSettings(TopicSettings settings) {
    topic = settings;
  }

  /** Returns what the topic demands of a batch that arrives now. */
  public BatchValidator.Limits limits() {
    // The later clock wins, so that one slow clock cannot cause valid timestamps to be rejected.
    return BatchValidator.Limits.of(topic, Math.max(clock.localWallMillis(), clock.wallMillis()));
  }

  /**
   * Checks the format and every record of a batch. Reads the whole batch, so hold no lock.
   *
   * @param then runs at once, unless the partition must first join the batch's transaction
   */
  void validate(ByteBuffer batch, AppendOptions options, Consumer<Status> then) {
    Status valid = checkRecords(batch);
    if (valid.isOk() && BatchHeader.isTransactional(batch, batch.position())) {
      enlist(batch, options, then);
    } else {
      then.accept(valid);
    }
  }

  private Status checkRecords(ByteBuffer batch) {
    try {
      BatchValidator.validate(
          batch, topic.getMaxRecordBytes() + BatchValidator.OVERHEAD_BYTES, limits());
      return Status.OK;
    } catch (InvalidBatchException e) {
      return id.error(e.code(), "%s", e.getMessage());
    }
  }

  /** Adds the partition to the transaction of a valid transactional batch. */
  private void enlist(ByteBuffer batch, AppendOptions options, Consumer<Status> then) {
    if (options.transaction().getId().isEmpty()) {
      String message = "a transactional batch needs a request with a transactional id";
      then.accept(id.error(ErrorCode.INVALID_TRANSACTION_STATE, message));
      return;
    }
    BatchHeader header = BatchHeader.read(batch, batch.position());
    var transaction = options.transaction().toBuilder();
    transaction.setProducerId(header.producerId()).setEpoch(header.producerEpoch());
    transactions.enlist(transaction.build(), batch.remaining(), then);
  }

  /** Checks the conditions that depend on earlier entries, just before the batch is proposed. */
  Status admit(ByteBuffer batch, @Nullable BatchId batchId, AppendOptions options) {
    long seal = Math.max(proposedSeal.get(), barriers.get().seal());
    if (seal > liftedSeal) {
      blockingSeal = seal;
      return id.error(ErrorCode.NOT_READY, "the topic is growing");
    }
    Status routed = checkRouting(options);
    return batchId == null || !routed.isOk()
        ? routed
        : transactions.checkBatch(batchId, BatchHeader.isTransactional(batch, batch.position()));
  }

  /**
   * From now on, rejects the batches that were routed with fewer partitions. Call it before
   * proposing the barrier, or such a batch could be appended behind the barrier while it commits.
   */
  public void barrierProposed(int partitionCount) {
    proposedBarrier.accumulateAndGet(partitionCount, Math::max);
  }

  /**
   * Rejects all batches from now on, until the metadata lifts this <em>seal</em>. A seal keeps a
   * topic empty while {@code EmptyTopicCheck} relies on that. Call this before proposing the seal.
   */
  public void sealProposed(long seal) {
    proposedSeal.accumulateAndGet(seal, Math::max);
  }

  /** Sets the highest seal that the metadata has lifted. */
  public void setLiftedSeal(long seal) {
    liftedSeal = seal;
  }

  /** Returns the last seal that has rejected a batch, or 0. */
  public long blockingSeal() {
    return blockingSeal;
  }

  /**
   * Checks that the producer has routed its keys with the current partition count.
   *
   * <p>STALE_PARTITION_COUNT lets the producer send the records elsewhere, so it must prove that no
   * attempt has stored the batch or ever will. That takes a committed barrier, and a sequence check
   * under the same lock as this call.
   */
  private Status checkRouting(AppendOptions options) {
    int count = options.partitionCount();
    if (count == 0) {
      return Status.OK;
    }
    int committed = barriers.get().newest();
    if (count < committed) {
      String message = "the topic is growing or has grown from %s to %s partitions";
      return id.error(ErrorCode.STALE_PARTITION_COUNT, message, count, committed);
    }
    return count < proposedBarrier.get()
        ? id.error(ErrorCode.NOT_READY, "the topic is growing")
        : Status.OK;
  }
}
