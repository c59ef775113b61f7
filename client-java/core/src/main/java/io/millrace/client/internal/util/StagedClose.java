package io.millrace.client.internal.util;

import java.time.Duration;

/**
 * A consumer that can close together with others. The client takes each step for all consumers
 * before the next step. If it closed them one by one, the later ones would keep taking records, and
 * without a quorum each would add two seconds for its last request.
 *
 * <p>Every step may be repeated.
 */
public interface StagedClose {

  /** Returns whether the caller is one of this consumer's handlers, for which a close waits. */
  default boolean isInHandler() {
    return false;
  }

  /** Stops taking records. Does not block. */
  void beginClose();

  /** Waits for the records in flight and gives up the rest. Does not wait for the last requests. */
  void drain(long timeoutMillis);

  /** Takes the other steps if necessary, and waits for the last requests. */
  void close(Duration timeout);
}
