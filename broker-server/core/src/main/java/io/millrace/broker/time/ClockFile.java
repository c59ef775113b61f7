package io.millrace.broker.time;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Failure;
import io.millrace.broker.datadir.ChecksummedProperties;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.broker.time.ClusterClock.Reading;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Saves a reading of the {@link ClusterClock}, so that the cluster time continues after a restart.
 * Without it, the next start would take every step of the wall clock so far for downtime.
 *
 * <p>Thread-safe. Saving blocks on the disk.
 */
public final class ClockFile {

  /** Limits how much cluster time is forgotten if a power loss also sets the wall clock back. */
  static final long SAVE_INTERVAL_MILLIS = 10_000;

  private static final Logger LOG = LoggerFactory.getLogger(ClockFile.class);

  /** Stands in for a missing file. The estimated cluster time is then the wall time. */
  private static final Reading EPOCH = new Reading(0, 0, 0, false);

  private final ChecksummedProperties file;
  private final String bootId;
  private final ClusterClock clock;
  private final boolean showedLongDowntime;

  /** The reading at startup or at the last attempt to save. */
  @GuardedBy("this")
  private Reading last;

  @GuardedBy("this")
  private boolean isSaved;

  @GuardedBy("this")
  private boolean isFailing;

  @GuardedBy("this")
  private boolean closed;

  /** Resumes a new clock from the file in a data directory. */
  public ClockFile(Disk disk, Path dataDir, ClusterClock clock) throws IOException {
    this.clock = clock;
    file = new ChecksummedProperties(disk, DataLayout.clock(dataDir));
    bootId = disk.bootId();
    ChecksummedProperties.Content content = file.load();
    if (content.status() instanceof Failure error) {
      if (file.exists()) {
        String message = "Ignoring {}: {}. The time will come from a peer or the wall clock";
        LOG.warn(message, file.path(), error.message());
      }
      clock.resume(EPOCH, -1);
    } else {
      resume(content.values());
    }
    last = clock.read();
    showedLongDowntime =
        content.status().isOk() && last.pendingDowntimeMillis() > ClusterClock.MAX_SKEW_MILLIS;
  }

  /** Returns whether the broker was down for over a minute, with only the wall clock to say so. */
  public boolean showedLongDowntime() {
    return showedLongDowntime;
  }

  private void resume(Map<String, String> values) {
    var saved =
        new Reading(
            Long.parseLong(values.get("wall")),
            Long.parseLong(values.get("elapsed")),
            Long.parseLong(values.get("pending")),
            Boolean.parseBoolean(values.get("synchronized")));
    long downtime = clock.monotonicMillis() - Long.parseLong(values.get("monotonic"));
    clock.resume(saved, bootId.equals(values.get("boot")) ? downtime : -1);
    if (!clock.isSynchronized()) {
      LOG.info(
          "By its wall clock, this broker was down for {}. That counts towards retention and other"
              + " durations, unless a peer knows better",
          Duration.ofMillis(clock.localWallMillis() - saved.localWallMillis()));
    }
  }

  /** Saves a reading if the last one is old or a clock has stepped. Call it frequently. */
  public synchronized void saveIfDue() {
    Reading now = clock.read();
    long age = now.clusterMillis() - last.clusterMillis();
    long step = now.localWallMillis() - last.localWallMillis() - age;
    boolean stepped = Math.abs(step) > ClusterClock.TOLERANCE_MILLIS;
    if (stepped && last.isSynchronized()) {
      LOG.warn(
          "The wall clock moved by {} s, because it was set or the machine slept. That does not"
              + " count towards timeouts, deduplication windows, TTLs or retention",
          Math.round(step / 1e3));
    }
    boolean justSynchronized = now.isSynchronized() && !last.isSynchronized();
    if (!isSaved || stepped || justSynchronized || age >= SAVE_INTERVAL_MILLIS) {
      save();
    }
  }

  /** Saves a reading. A failure is logged and retried, because a full disk must stay usable. */
  public synchronized void save() {
    if (closed) {
      return;
    }
    last = clock.read();
    try {
      file.write(
          Map.of(
              "monotonic", Long.toString(clock.monotonicMillis()),
              "boot", bootId,
              "wall", Long.toString(last.localWallMillis()),
              "elapsed", Long.toString(last.clusterMillis()),
              "pending", Long.toString(last.pendingDowntimeMillis()),
              "synchronized", Boolean.toString(last.isSynchronized())));
      isFailing = false;
    } catch (IOException e) {
      if (!isFailing) {
        LOG.warn("Failed to save the time in {}; will retry: {}", file.path(), e.toString());
      }
      isFailing = true;
    }
    isSaved = !isFailing;
  }

  /** Waits for a save in progress and prevents later ones, so that the directory can be reused. */
  public synchronized void close() {
    closed = true;
  }
}
