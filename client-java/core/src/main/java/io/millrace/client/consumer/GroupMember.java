package io.millrace.client.consumer;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.errors.CommitFailedException;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The operations that {@link Consumer} and {@link Subscription} have in common.
 *
 * <p>The members of a consumer group divide the partitions of their topics among themselves. Each
 * member commits its progress in the background. A commit can contain gaps, so a slow record does
 * not hold back later ones, and only unprocessed records are redelivered after a restart.
 *
 * <p>Broker failures and leader changes are retried internally. These methods are thread-safe.
 */
public interface GroupMember extends AutoCloseable {

  /** Returns the name of the group. */
  String group();

  /**
   * Acknowledges a record in {@link AckMode#MANUAL}. Records may be acknowledged in any order.
   *
   * @param record the instance that this member delivered for the record's latest attempt
   * @return false if the record was already acknowledged or will be redelivered, for example
   *     because its partition was lost
   * @throws IllegalStateException in any other acknowledgement mode, and with a transactional
   *     handler
   */
  boolean ack(ConsumerRecord<?, ?> record);

  /**
   * Blocks until every record acknowledged so far is committed. A {@link Consumer} first
   * acknowledges the records of its last poll, except in {@link AckMode#MANUAL}.
   *
   * @throws CommitFailedException if a partition with processed but uncommitted records has been
   *     lost since the previous call. Those records may be redelivered. The member remains usable.
   * @throws MillraceException with {@code REQUEST_TIMEOUT} or {@code INTERRUPTED} if the wait ends
   *     early. The commit continues in the background.
   */
  void commit(Duration timeout);

  /** Returns the partitions that this member is currently consuming. */
  Set<TopicPartition> assignment();

  /**
   * Stops taking new records from the partitions. Records already queued are still delivered.
   *
   * @throws IllegalStateException if a partition is not assigned to this member
   */
  void pause(Collection<TopicPartition> partitions);

  /** Reverses {@link #pause}. */
  void resume(Collection<TopicPartition> partitions);

  /**
   * Continues from {@code offset} and commits it, even if it is below the committed offset. All
   * records below it then count as processed, also those that wait for a retry. An offset beyond
   * the end is reported to the error listener, and the member continues from its last commit.
   *
   * <p>With a transactional handler, the partition starts no further call, and moves once the calls
   * that have begun are committed. This method does not wait for that; {@link #commit} does.
   *
   * @throws IllegalStateException if the partition is not assigned to this member
   */
  void seek(TopicPartition partition, long offset);

  /**
   * Looks up an offset in each partition, then seeks either all of the partitions or none. Blocks
   * for at most the client's request timeout.
   *
   * @return the new position of each partition
   * @throws IllegalStateException if a partition is not assigned to this member
   * @throws MillraceException if the lookup fails
   */
  Map<TopicPartition, Long> seek(Collection<TopicPartition> partitions, OffsetSpec target);

  /** Describes the member's state and anything that delays records. The format may change. */
  String health();

  /**
   * Describes why the member currently cannot join, claim, fetch or commit, or names a subscribed
   * topic that does not exist. It also reports a stall: a dependency is unavailable, or the
   * unfinished work of a partition is older than 20 seconds or a longer handler timeout. The format
   * may change.
   */
  Optional<String> problem();

  /** Returns a snapshot of the member's counters. */
  ConsumerStats stats();

  /** Calls {@link #close(Duration)} with a timeout of 30 seconds. */
  @Override
  default void close() {
    close(Duration.ofSeconds(30));
  }

  /**
   * Stops delivery, waits for records in flight, commits, and leaves the group. The records of a
   * {@link Consumer}'s last poll are redelivered unless {@link #commit} was called.
   *
   * <p>When called from a handler, this method returns immediately and closing continues in the
   * background. A callback of a handler's stage does not count as a handler, and would wait for its
   * own record until the timeout.
   *
   * @param timeout how long to wait for records in flight and the final commit. Handlers that are
   *     still running are then interrupted and given a few more seconds to exit.
   */
  void close(Duration timeout);
}
