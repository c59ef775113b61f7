package io.millrace.client.internal.engine;

import io.millrace.common.TopicPartition;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Supplies the {@link Engine} with records and stores their outcomes. This is where groups and
 * queues differ: a group keeps a failed record in memory, and a queue returns it to its leader.
 *
 * <p>A batch may have several records of one key. An outcome other than success is reported only
 * for the first unfinished one, and the others wait behind it. All methods require the session
 * lock.
 *
 * @param <T> how the source tracks a record
 */
public interface RecordSource<T extends HeldRecord> {

  /**
   * Work that has begun and is not finished.
   *
   * @param failure describes the last failure, or is null if the application has the record
   */
  record Unfinished(
      TopicPartition partition, long offset, long sinceNanos, @Nullable String failure) {}

  /**
   * Removes and returns up to {@code max} records, or none if no batch is due. The lanes take
   * turns, each from its {@link Engine#startNanos}.
   */
  List<T> take(int max);

  /** Returns when {@link #take} will have records, unless something changes before that. */
  long nextTakeNanos(int max);

  /** Returns false if a record that was taken must no longer be passed to the handler. */
  boolean mayRun(T record);

  /** Returns how many attempts a record has, including the first. */
  int maxAttempts();

  /** Finishes records. Those of one key are in order. */
  void succeeded(List<T> records);

  /** Has records that have used an attempt return together, after a backoff. */
  void retry(List<T> records, Failure failure);

  /** Has records return together after a delay, without using an attempt. */
  void defer(List<T> records, Failure failure, long delayNanos);

  /** Dead-letters a record, or takes the final action that is configured instead. */
  void giveUp(T record, Failure failure);

  /** Takes back records that have had no outcome. */
  void release(List<T> records);

  /** Notes that a worker has ended its work on the result of one {@link #take}. */
  default void workerFinished(List<T> taken, long elapsedNanos) {}

  /** Returns the work by whose age the {@link StallMonitor} judges the partitions. */
  Stream<Unfinished> unfinished();
}
