package io.millrace.broker.api;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.LongAdder;
import org.slf4j.Logger;

/**
 * Logs each distinct error once and only counts repetitions, so that clients cannot flood the log.
 * Thread-safe.
 */
public final class DeduplicatingErrorLog {

  static final int MAX_DISTINCT = 256;

  private final Logger log;
  private final Set<String> logged = ConcurrentHashMap.newKeySet();
  private final LongAdder total = new LongAdder();

  public DeduplicatingErrorLog(Logger log) {
    this.log = log;
  }

  /** Records an exception. Repetitions have the same operation, class and throw site. */
  public void record(String operation, Throwable error) {
    total.increment();
    StackTraceElement[] trace = error.getStackTrace();
    String site = trace.length == 0 ? "" : trace[0].toString();
    if (isFirst(operation + '|' + error.getClass().getName() + '|' + site)) {
      log.error("{} failed (repetitions are not logged)", operation, error);
    }
  }

  /** Records a warning. Repetitions have the same key. */
  public void recordEvent(String key, String text) {
    total.increment();
    if (isFirst(key)) {
      log.warn("{} (repetitions are not logged)", text);
    }
  }

  public long total() {
    return total.sum();
  }

  private boolean isFirst(String key) {
    return logged.size() < MAX_DISTINCT && logged.add(key);
  }
}
