package io.millrace.client.queue;

import io.millrace.client.consumer.ConsumerStats;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.Optional;

/** The thread-safe operations that {@link QueueConsumer} and {@link QueueSubscription} share. */
public interface QueueMember extends AutoCloseable {

  /** Returns the name of the queue. */
  String queue();

  /** Returns a snapshot of this consumer's counters. */
  ConsumerStats stats();

  /**
   * Describes the {@link #lastError}, or a stall: a dependency is unavailable, or the unfinished
   * work of a partition is older than 20 seconds or a longer handler timeout. The format may
   * change.
   */
  Optional<String> problem();

  /** Returns the error that currently prevents receiving from a leader and is being retried. */
  Optional<MillraceException> lastError();

  /** Calls {@link #close(Duration)} with a timeout of 30 seconds. */
  @Override
  default void close() {
    close(Duration.ofSeconds(30));
  }

  /**
   * Stops receiving and releases all unsettled records, so that other consumers get them at once.
   * Running handlers may finish first. A record that the application has taken but not settled may
   * be the reason for the close, so it is watched like one whose lease expired. When called from a
   * handler, this method returns immediately. A callback of a handler's stage does not count as a
   * handler, and would wait for its own record until the timeout.
   *
   * @param timeout how long to wait for handlers and for confirmations. Handlers that are still
   *     running are then interrupted, and releasing their records may take a few more seconds.
   */
  void close(Duration timeout);
}
