package io.millrace.broker.replica.compaction;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Backoff;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Meters;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.log.LogFailedException;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.SegmentSummary;
import io.millrace.broker.log.compacted.CompactedPrefix;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.message.CleanPoint;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.time.ClusterClock;
import io.millrace.protocol.message.CompactedInfo;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.SegmentDefaults;
import io.millrace.protocol.topic.TopicSetting;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Schedules the compaction of this broker's replicas, and decides when their compacted segments may
 * be deleted.
 *
 * <p>Threading: the retention thread calls {@link #check}, which does no I/O. Passes run one at a
 * time on a thread that starts with the first pass.
 */
public final class CompactionManager implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(CompactionManager.class);

  private static final long MAP_BYTES =
      Math.min(Platform.current().maxHeapBytes() / 16, 256L << 20);
  private static final long MAX_RELEASE_DELAY_MILLIS = 10_000;
  private static final long MIN_RETRY_MILLIS = 1000;
  private static final long MAX_RETRY_MILLIS = 60_000;

  /** The progress of one running replica. */
  private static final class Progress {
    final Backoff backoff = new Backoff(MIN_RETRY_MILLIS, MAX_RETRY_MILLIS);

    /** Whether a pass is queued, running or backing off. */
    volatile boolean busy;

    long releasedOffset;
    long pendingOffset;
    long pendingSinceNanos;

    /** Returns an offset that has been compacted for at least the given time. */
    long release(long compactedOffset, long delayNanos) {
      if (pendingOffset == releasedOffset) {
        pendingOffset = compactedOffset;
        pendingSinceNanos = Platform.current().nanoTime();
      }
      if (Platform.current().nanoTime() - pendingSinceNanos >= delayNanos) {
        releasedOffset = pendingOffset;
      }
      return Math.min(releasedOffset, compactedOffset);
    }
  }

  private final ClusterClock clock;
  private final DiskSpace diskSpace;
  private final Counter writtenBytes;
  private final Counter failures;
  private final ScheduledExecutorService thread;
  private final Map<Replica, Progress> replicas = new WeakHashMap<>();

  /** Compacted segments stay this long, so that a slightly lagging follower needs no resync. */
  private final long releaseDelayNanos;

  public CompactionManager(
      BrokerExecutors executors,
      ClusterClock clock,
      DiskSpace diskSpace,
      MeterRegistry meters,
      long deleteDelayMillis) {
    this.clock = clock;
    this.diskSpace = diskSpace;
    this.writtenBytes =
        Meters.counter(meters, "millrace.compaction.bytes", "Bytes that compaction wrote");
    this.failures =
        Meters.counter(meters, "millrace.compaction.failures", "Failed compaction passes");
    this.releaseDelayNanos =
        TimeUnit.MILLISECONDS.toNanos(Math.min(deleteDelayMillis, MAX_RELEASE_DELAY_MILLIS));
    this.thread = executors.newBackgroundScheduler("compaction", 1);
  }

  /**
   * Starts a pass if one is needed, or else lets a leader advance the clean point.
   *
   * @param settingsAreCurrent false while the settings may be out of date. The clean point then
   *     stays where it is, because the topic may no longer be compacted.
   * @return the offset below which the replica's segments may be deleted
   */
  public long check(
      Replica replica, Partition partition, TopicEntry topic, boolean settingsAreCurrent) {
    TopicSettings settings = topic.settings();
    boolean enabled = TopicSetting.isCompacted(settings);
    boolean diskLow = diskSpace.level() != DiskSpace.Level.NORMAL;
    CleanPoint point = partition.maintenance().cleanPoint();
    // A resync could never finish if its source kept replacing the file and deleting segments.
    if (!settings.getEverCompacted()
        || point == null
        || (replica.log().compacted().isBeingCopied() && !diskLow)) {
      return 0;
    }
    Progress progress = replicas.computeIfAbsent(replica, key -> new Progress());
    CompactedPrefix prefix = replica.log().compacted();
    if (Compactor.isNeeded(prefix, point, partition.logStartOffset())) {
      if (!progress.busy) {
        progress.busy = true;
        thread.execute(() -> runPass(replica, partition, settings, progress));
      }
    } else if (enabled && settingsAreCurrent && replica.activeLeaderTerm() != 0) {
      rollIfIdle(replica.log(), partition);
      advanceCleanPoint(replica, partition, topic, point);
    }
    return progress.release(prefix.info().getEndOffset(), diskLow ? 0 : releaseDelayNanos);
  }

  /** Segments roll by log time, which advances only with new entries. */
  private void rollIfIdle(PartitionLog log, Partition partition) {
    List<SegmentSummary> segments = log.segments();
    SegmentSummary active = segments.get(segments.size() - 1);
    long maxAge = log.config().segmentMillis();
    if (maxAge > 0
        && active.nextOffset() > active.baseOffset()
        && clock.clusterMillis() - active.firstLogTime() >= maxAge) {
      partition.maintenance().appendNoOp();
    }
  }

  private void advanceCleanPoint(
      Replica replica, Partition partition, TopicEntry topic, CleanPoint point) {
    TopicSettings settings = topic.settings();
    PartitionLog log = replica.log();
    long maxBytes = settings.getMaxPartitionBytes();
    boolean lowOnSpace =
        diskSpace.level() != DiskSpace.Level.NORMAL
            || !replica.votersLowOnSpace().isEmpty()
            || (maxBytes > 0 && log.prefix().recordBytes() > maxBytes - maxBytes / 4);
    CompactedInfo file = log.compacted().info();
    CompactionPolicy policy =
        new CompactionPolicy(settings, clock.clusterMillis(), topic.restoredMillis());
    long endOffset =
        policy.endOffset(file, log.segments(), partition.lastStableOffset(), lowOnSpace);
    CleanPoint next =
        policy.advanceHorizon(point, file).toBuilder().setEndOffset(endOffset).build();
    if (!next.equals(point)) {
      partition.maintenance().proposeCleanPoint(next);
    }
  }

  private void runPass(
      Replica replica, Partition partition, TopicSettings settings, Progress progress) {
    try {
      compact(replica, partition, settings);
      progress.backoff.reset();
      progress.busy = false;
    } catch (IOException | RuntimeException e) {
      if (replica.log().isClosed()) {
        return;
      }
      failures.increment();
      if (e instanceof CorruptLogException || e instanceof LogFailedException) {
        replica.storageFailed(e);
      } else {
        LOG.warn("{}: compaction failed and will be retried", replica.name(), e);
        thread.schedule(
            () -> progress.busy = false, progress.backoff.nextMillis(), TimeUnit.MILLISECONDS);
      }
    }
  }

  private void compact(Replica replica, Partition partition, TopicSettings settings)
      throws IOException {
    CleanPoint point = partition.maintenance().cleanPoint();
    long logStartOffset = partition.logStartOffset();
    // An invalid log start offset means that records are missing and await repair.
    if (point == null || !partition.isValidLogStart(logStartOffset)) {
      return;
    }
    // Compaction frees space, so it may use half of the disk's reserve.
    var limits =
        new Compactor.Limits(
            (int) (MAP_BYTES / OffsetMap.BYTES_PER_KEY),
            diskSpace.limits().reserveBytes() / 2,
            SegmentDefaults.millisFor(settings.getRetentionMillis()));
    long startNanos = Platform.current().nanoTime();
    new Compactor(
            replica.log(),
            partition.transactions().aborted(),
            point,
            logStartOffset,
            partition.logTime(),
            limits)
        .run();
    CompactedInfo file = replica.log().compacted().info();
    writtenBytes.increment((double) file.getBytes());
    Probe.mark(Mark.COMPACTION);
    LOG.info(
        "{}: compacted the offsets below {} to {} records ({} bytes) in {} ms",
        replica.name(),
        file.getEndOffset(),
        file.getRecords(),
        file.getBytes(),
        TimeUnit.NANOSECONDS.toMillis(Platform.current().nanoTime() - startNanos));
  }

  /** Accepts no further passes. A running one ends when its log is closed. */
  @Override
  public void close() {
    thread.shutdown();
  }
}
