package io.millrace.client.admin;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Creates, inspects, changes and deletes queues.
 *
 * <pre>{@code
 * QueueAdmin queues = client.admin().queues();
 * queues.create(QueueSpec.of("mailer", "emails")).join();
 * long backlog = queues.describe("mailer").join().counts().unfinished();
 * }</pre>
 *
 * <p>Threading, timeouts and errors are as in {@link Admin}. A name that is not a queue's fails
 * with the code UNKNOWN_QUEUE, or with WRONG_GROUP_TYPE if it is a consumer group's. A change is
 * not retried once it may have taken effect.
 */
public interface QueueAdmin {

  /** The most records that {@link #peek} lists. */
  int MAX_PEEK = 100;

  /**
   * Creates a queue on an existing topic, and its dead-letter topic. Fails with {@link
   * io.millrace.client.errors.AlreadyExistsException}, or with the code WRONG_GROUP_TYPE,
   * UNKNOWN_TOPIC, INVALID_FILTER or INVALID_SETTING. {@link Admin#declareQueue} accepts a queue
   * that exists.
   */
  CompletableFuture<Description> create(QueueSpec spec);

  /**
   * Changes settings while the queue stays in use, and returns all of them. The queue keeps its
   * records, and its consumers need no restart. Fails with the code INVALID_SETTING or
   * INVALID_FILTER for an invalid value, and then changes nothing.
   *
   * <p>New filters, key order and deduplication apply to every record that is sent after the future
   * has completed. For those, it waits for all partitions. If one is unavailable, it fails with
   * OUTCOME_UNKNOWN, and that partition follows when it has a leader again. Repeating the call is
   * safe.
   */
  CompletableFuture<QueueSpec> alter(String queue, QueueChange change);

  /** Validates a change as {@link #alter} does and returns its result, but changes nothing. */
  CompletableFuture<QueueSpec> preview(String queue, QueueChange change);

  /** Lists all queues, sorted by name. */
  CompletableFuture<List<QueueSpec>> list();

  /** Returns a queue's settings and the counts of each partition. */
  CompletableFuture<Description> describe(String queue);

  /**
   * Like {@link #describe}, and also lists the oldest records that wait for delivery. It leases
   * none.
   *
   * @param count how many to list, from 1 to {@link #MAX_PEEK}
   */
  CompletableFuture<Description> peek(String queue, int count);

  /** Returns the state of one record. */
  CompletableFuture<RecordStatus> where(String queue, int partition, long offset);

  /**
   * Delivers a record that blocks its key or waits for a retry now, with its attempts reset. Fails
   * with the code REJECTED for any other record.
   */
  CompletableFuture<@Nullable Void> retry(String queue, int partition, long offset);

  /**
   * Like {@link #retry}, but dead-letters the record, so that its key continues. A dead record that
   * is too large for the dead-letter topic is purged instead.
   */
  CompletableFuture<@Nullable Void> skip(String queue, int partition, long offset);

  /**
   * Discards one record that waits for a delivery or blocks its key. The record is not delivered
   * again, leaves no dead letter and counts as {@link Counts#purged}. Its key continues, and its
   * message id still suppresses duplicates. Only a reset of the queue brings it back.
   *
   * <p>Fails with the code REJECTED if the record is leased, finished, filtered out, absent or on
   * its way to the dead-letter topic, or if its leader runs a release that cannot cancel.
   */
  CompletableFuture<@Nullable Void> cancel(String queue, int partition, long offset);

  /**
   * Returns a record's current state if the action is possible now, and changes nothing. Otherwise
   * it fails with REJECTED, as the action would. It needs only the permissions of {@link #where}.
   * Fails with UNSUPPORTED_VERSION if the record's leader runs a release that cannot tell.
   */
  CompletableFuture<RecordStatus> preview(String queue, int partition, long offset, Action action);

  /**
   * Discards all unfinished records and returns their number. They remain in the topic. After a
   * failure, some partitions may have been purged.
   */
  CompletableFuture<Long> purge(String queue);

  /**
   * Deletes a queue, even if it has unfinished records, and stops its consumers. The topic and the
   * dead-letter topic remain.
   */
  CompletableFuture<@Nullable Void> delete(String queue);

  /**
   * The result of {@link #describe}.
   *
   * @param counts the sum over {@code partitions}
   * @param consumers the consumers that hold a lease or wait for one, with their number of leased
   *     records. Each partition reports at most 100.
   * @param waiting the records that {@link #peek} has found, oldest first; otherwise empty
   * @param errors one message for each partition that could not be read and is missing
   */
  record Description(
      QueueSpec spec,
      Counts counts,
      List<PartitionStatus> partitions,
      Map<String, Long> consumers,
      List<WaitingRecord> waiting,
      List<String> errors) {}

  /** A record that is ready, delayed or blocked. */
  record WaitingRecord(int partition, long timestampMillis, RecordStatus status) {}

  /**
   * The state of a queue in one partition.
   *
   * @param firstUnfinishedOffset the offset at which retention stops
   * @param problem why delivery or dead-lettering is held up, or empty
   * @param dead the first 100 records that count as {@link Counts#dead}
   */
  record PartitionStatus(
      int partition,
      Counts counts,
      long firstUnfinishedOffset,
      String problem,
      List<RecordStatus> dead) {}

  /**
   * The current number of records in each {@link RecordState}, followed by totals since the queue
   * was created.
   *
   * @param unindexed records whose state is not known, because the leader has yet to read them
   * @param oldestAge the age of the oldest unfinished record, or zero
   * @param redelivered deliveries after the first
   * @param expired records that expired without a dead letter
   * @param purged records that were discarded by {@link QueueAdmin#purge} or {@link
   *     QueueAdmin#cancel}
   * @param lost records that {@link Admin#deleteRecords} removed while they were unfinished
   */
  record Counts(
      long ready,
      long inFlight,
      long delayed,
      long blocked,
      long dead,
      long unindexed,
      Duration oldestAge,
      long acked,
      long redelivered,
      long deadLettered,
      long expired,
      long filtered,
      long duplicates,
      long purged,
      long lost) {

    /** Returns the number of records that the queue has not finished with. */
    public long unfinished() {
      return ready + inFlight + delayed + blocked + dead + unindexed;
    }
  }

  /**
   * The state of one record.
   *
   * @param key the first 256 bytes of an unfinished record's key as UTF-8, or empty
   * @param until when the lease or the delay ends
   * @param consumer the client id, process id and any {@code $HOSTNAME} of the lease's holder, or
   *     empty
   * @param reason why a dead record failed, or empty
   */
  record RecordStatus(
      long offset,
      RecordState state,
      String key,
      int attempts,
      Optional<Instant> until,
      String consumer,
      String reason) {}

  /** The changes of one record. */
  enum Action {
    /** See {@link QueueAdmin#retry}. */
    RETRY,
    /** See {@link QueueAdmin#skip}. */
    SKIP,
    /** See {@link QueueAdmin#cancel}. */
    CANCEL
  }

  /** The states of a record in a queue. */
  enum RecordState {
    /** The offset has not been written yet. */
    ABSENT,
    /** The record waits for a consumer, or the leader has yet to examine it. */
    READY,
    /** The record is leased to a consumer. */
    IN_FLIGHT,
    /** The record waits for its delivery time or for a retry. */
    DELAYED,
    /** The record waits for an earlier record with the same key. */
    BLOCKED,
    /** The record has failed. It blocks its key, or is not yet in the dead-letter topic. */
    DEAD,
    /** The record was acknowledged, dead-lettered, filtered out or discarded. */
    FINISHED
  }
}
