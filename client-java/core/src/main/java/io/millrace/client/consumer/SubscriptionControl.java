package io.millrace.client.consumer;

import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.Optional;

/** The thread-safe operations of anything that calls a handler, for a group or for a queue. */
public interface SubscriptionControl {

  /**
   * Starts no more records or retries until {@link #resume}. Running handlers finish, and this
   * method does not wait for them.
   *
   * <p>A group member keeps its partitions, so their records wait. The pause also covers partitions
   * that are assigned later. A queue's consumer returns its prefetched records, so other consumers
   * get them.
   */
  void pause();

  /** Reverses {@link #pause}. */
  void resume();

  /**
   * Describes why records currently cannot be received or make no progress, if that is so. The
   * format may change.
   */
  Optional<String> problem();

  /** Returns a snapshot of the counters. */
  ConsumerStats stats();

  /**
   * Blocks until the subscription has been closed or has failed. A failure interrupts the running
   * handlers.
   *
   * @throws MillraceException after a fatal error, such as WRONG_GROUP_TYPE
   */
  void awaitTermination() throws InterruptedException;

  /** Like {@link #awaitTermination()}, but returns false after the timeout. */
  boolean awaitTermination(Duration timeout) throws InterruptedException;

  /**
   * Ends the subscription. Handlers that are still running after the timeout are interrupted, and
   * their records are delivered again even if they then return normally.
   */
  void close(Duration timeout);
}
