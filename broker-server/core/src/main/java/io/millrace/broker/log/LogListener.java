package io.millrace.broker.log;

import java.io.IOException;

/** Callbacks from a log to the replica that owns it. */
public interface LogListener {

  /** Called once, on the failing thread, when an I/O error makes the log read-only. */
  void failed(String reason, Throwable cause);

  /**
   * Called on the writer's thread before entries after {@code point} are removed. The owner must
   * durably lower its stored recovery point, or recovery would report those entries as corruption.
   */
  void lowerRecoveryPoint(RecoveryPoint point) throws IOException;

  /** Called on the writer's thread after a segment was closed. */
  default void rolled() {}

  /** Called after a successful fsync of the log, with its duration. */
  default void synced(long nanos) {}
}
