package io.millrace.broker.replica.lifecycle;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.millrace.broker.common.Meters;
import io.millrace.broker.common.Platform;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.peer.PeerSymptoms;
import io.millrace.broker.replica.RaftContext;
import io.millrace.broker.replica.Replica;
import io.millrace.protocol.message.PeerPingRequest.Symptom;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** Tells whether the broker's disk is hung, slow or full, and tells the peers too. Thread-safe. */
public final class DiskMonitor {

  /** A disk operation that takes longer than this counts as hung. */
  private static final long DISK_HUNG_NANOS = TimeUnit.SECONDS.toNanos(5);

  private static final long DISK_STALL_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

  private final Supplier<List<Replica>> running;
  private final Timer fsyncs;
  private final FsyncMonitor fsyncMonitor = new FsyncMonitor(Platform.current()::nanoTime);

  DiskMonitor(RaftContext context, Supplier<List<Replica>> running, MeterRegistry meters) {
    this.running = running;
    fsyncs = Meters.timer(meters, "millrace.fsync.duration", "Time to fsync a log");

    // Pings carry the disk status. Send one as soon as it changes, so that leaders react quickly.
    DiskSpace space = context.diskSpace();
    PeerSymptoms symptoms = context.network().symptoms();
    symptoms.reportWhile(Symptom.LOW_DISK, () -> space.level() != DiskSpace.Level.NORMAL);
    symptoms.reportWhile(Symptom.HUNG_DISK, this::isHung);
    symptoms.reportWhile(Symptom.SLOW_DISK, this::isSlow);
    space.onChange(context.network()::pingNow);
  }

  /**
   * Returns whether any replica has been blocked on the disk for several seconds, or {@link
   * #isAboutToStallWrites}.
   */
  public boolean isHung() {
    return anyStalled(
        replica ->
            replica.hasWriteBacklog()
                || replica.log().pendingIo().longestNanos() > DISK_HUNG_NANOS);
  }

  /** Records how long an fsync of a log has taken. */
  void synced(long nanos) {
    fsyncs.record(nanos, TimeUnit.NANOSECONDS);
    fsyncMonitor.record(nanos);
  }

  /** See {@link FsyncMonitor}. */
  public boolean isSlow() {
    return fsyncMonitor.isSlow();
  }

  /** Returns whether a busy leader is blocked on the disk while its followers keep committing. */
  boolean isAboutToStallWrites() {
    return anyStalled(Replica::hasWriteBacklog);
  }

  private boolean anyStalled(Predicate<Replica> condition) {
    return running.get().stream()
        .filter(replica -> replica.log().pendingIo().longestNanos() > DISK_STALL_NANOS)
        .anyMatch(condition);
  }
}
