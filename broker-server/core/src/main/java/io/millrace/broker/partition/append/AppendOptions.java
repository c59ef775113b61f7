package io.millrace.broker.partition.append;

import io.millrace.broker.time.ClusterClock;
import io.millrace.broker.time.Moment;
import io.millrace.protocol.message.TransactionRef;
import org.jspecify.annotations.Nullable;

/**
 * The conditions that a producer attaches to a batch.
 *
 * @param expectedTerm the required leader term, or 0 for any
 * @param resume true if the producer has no other unresolved batch here and may skip sequences
 * @param retry null unless an earlier attempt may have stored the batch
 * @param partitionCount the count with which the keys were routed, or 0 to ignore barriers
 * @param transaction the request's transactional id, or an empty one. The batch names the producer.
 */
public record AppendOptions(
    long expectedTerm,
    boolean resume,
    @Nullable Retry retry,
    int partitionCount,
    TransactionRef transaction) {

  /** The options of a batch without any condition. */
  public static final AppendOptions NONE = new AppendOptions(0, false, null, 0);

  /** Creates the options of a batch outside a transaction. */
  public AppendOptions(
      long expectedTerm, boolean resume, @Nullable Retry retry, int partitionCount) {
    this(expectedTerm, resume, retry, partitionCount, TransactionRef.getDefaultInstance());
  }

  /**
   * When a retried batch was created. The age is correct even if the producer's clock is wrong. The
   * timestamp is correct even if the producer was suspended or the request was delayed.
   */
  public record Retry(long ageMillis, long createdMillis) {}

  /**
   * Returns the earliest cluster time at which a previous attempt may have stored the batch.
   * Returns {@link Long#MAX_VALUE} if no attempt can have stored it.
   */
  long maybeStoredSince(ClusterClock clock) {
    if (retry == null) {
      return Long.MAX_VALUE;
    }
    Moment now = clock.now();
    return Math.min(now.toClusterTime(retry.createdMillis), now.cluster() - retry.ageMillis);
  }
}
