package io.millrace.broker.replica.lifecycle;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Tells whether the disk works, but has been slow for every log for seconds. Thread-safe. */
final class FsyncMonitor {

  private static final Logger LOG = LoggerFactory.getLogger(FsyncMonitor.class);

  private static final long SLOW_NANOS = TimeUnit.MILLISECONDS.toNanos(250);
  private static final long REPORT_AFTER_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** An idle disk gives no sign of its recovery. */
  private static final long FORGET_AFTER_NANOS = TimeUnit.SECONDS.toNanos(15);

  private final LongSupplier nanoClock;

  @GuardedBy("this")
  private boolean lastWasSlow;

  /** When the first and the last of the slow fsyncs in a row have ended. */
  @GuardedBy("this")
  private long firstNanos;

  @GuardedBy("this")
  private long lastNanos;

  FsyncMonitor(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
  }

  /** Records how long it has taken to make a log durable. */
  synchronized void record(long nanos) {
    boolean wasSlow = isSlow();
    long now = nanoClock.getAsLong();
    if (!lastWasSlow || now - lastNanos > FORGET_AFTER_NANOS) {
      firstNanos = now;
    }
    lastWasSlow = nanos >= SLOW_NANOS;
    lastNanos = now;
    if (isSlow() && !wasSlow) {
      LOG.warn(
          "The disk is slow: a log takes {} ms to fsync", TimeUnit.NANOSECONDS.toMillis(nanos));
    }
  }

  synchronized boolean isSlow() {
    return lastWasSlow
        && lastNanos - firstNanos >= REPORT_AFTER_NANOS
        && nanoClock.getAsLong() - lastNanos <= FORGET_AFTER_NANOS;
  }
}
