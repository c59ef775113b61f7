package io.millrace.queue.engine;

/**
 * Sizes the steps of a scan so that each takes a few milliseconds. Every receive and ack on the
 * thread waits for the current step, and a record of an ordered queue costs many times as much to
 * index as a plain one.
 *
 * <p>In the worst case the whole machine is slow, and the scan goes on in its smallest steps. Not
 * thread-safe.
 */
final class ScanPace {

  private static final long STEP_MILLIS = 4;
  private static final int MIN_RECORDS = 64;

  private int records = MIN_RECORDS;

  /** Returns the most records for the next step. */
  int records() {
    return records;
  }

  /** Notes a step. A short one at the end of the log says nothing about a larger one. */
  void stepEnded(int indexed, long millis) {
    if (millis > STEP_MILLIS) {
      records = (int) Math.max(MIN_RECORDS, Math.min(records, indexed) * STEP_MILLIS / millis);
    } else if (indexed >= records && millis <= STEP_MILLIS / 2) {
      records = Math.min(QueueEngine.STEP_RECORDS, 2 * records);
    }
  }
}
