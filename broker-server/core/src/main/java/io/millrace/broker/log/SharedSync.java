package io.millrace.broker.log;

import java.util.concurrent.CompletableFuture;

/** A sync of a log that waits for the disk's journal without occupying a thread. */
public interface SharedSync {

  /**
   * Completes, on any thread, with true if the journal has the entries, or false if it has given
   * up.
   */
  CompletableFuture<Boolean> ready();

  /**
   * Returns once the entries are durable. Call it once, after {@link #ready}. If the journal has
   * given up, this blocks for the log's own fsync.
   */
  void finish() throws LogFailedException;
}
