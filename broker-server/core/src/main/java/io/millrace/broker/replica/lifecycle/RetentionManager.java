package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.Platform;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.RetentionPolicy;
import io.millrace.broker.raft.checkpoint.DeleteDelay;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.replica.compaction.CompactionManager;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.io.IOException;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Enforces retention, periodically and whenever a log changes. Leaders advance the replicated log
 * start offset according to the topic's limits. Every replica then deletes its segments below that
 * offset, and those that it has compacted. Each check also applies the current topic settings. A
 * failed check is retried at the next interval.
 *
 * <p>A restarted broker begins with its last metadata checkpoint, whose settings may be out of
 * date. Until the metadata has caught up, its leaders therefore neither expire nor compact records:
 *
 * <pre>
 * set the retention to 1 s, to purge the topic    the checkpoint says 1 s
 * set it back to 7 days, produce records          acknowledged
 * power loss, restart                             the partition elects its leader first,
 *                                                 which would delete them after 1 s
 * </pre>
 *
 * <p>Threading: checks run on one dedicated thread. {@link #wake} is thread-safe and non-blocking.
 */
public final class RetentionManager implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(RetentionManager.class);

  /** Files awaiting deletion may occupy 1/20 of a partition's size limit. */
  private static final int PENDING_DELETE_DIVISOR = 20;

  /** Metadata log retained for lagging brokers. Brokers that are further behind must resync. */
  private static final long METADATA_BYTES = 64L << 20;

  private static final long METADATA_BYTES_WHEN_LOW = 1;

  /** A broker may have this many segments for each partition of {@code max.partitions}. */
  private static final int SEGMENTS_PER_PARTITION = 32;

  private static final long CLOSE_MILLIS = 10_000;

  private final LocalPartitions partitions;
  private final ReplicaManager replicas;
  private final MetadataService metadata;
  private final Predicate<MetadataState> caughtUp;
  private final CompactionManager compaction;
  private final int checkMillis;
  private final long maxSegments;
  private final int deleteDelayMillis;
  private final Supplier<DiskSpace.Level> diskLevel;
  private final ScheduledExecutorService thread;
  private final StalledLeaderDetector stalledLeaders = new StalledLeaderDetector();
  private final Set<String> woken = ConcurrentHashMap.newKeySet();

  /** Raft groups with a file deletion due before the next periodic check. */
  private final Set<String> due = ConcurrentHashMap.newKeySet();

  /** The last error per replica, to avoid logging it repeatedly. */
  private final Map<String, String> failures = new ConcurrentHashMap<>();

  private final AtomicBoolean metadataChanged = new AtomicBoolean();

  /** The metadata whose settings have been applied, or null. */
  private @Nullable MetadataState applied;

  private boolean tooManySegments;
  private volatile BooleanSupplier backupNeedsFiles = () -> false;

  /**
   * @param caughtUp whether a state includes everything committed before this broker started
   */
  public RetentionManager(
      BrokerExecutors executors,
      LocalPartitions partitions,
      ReplicaManager replicas,
      MetadataService metadata,
      Predicate<MetadataState> caughtUp,
      CompactionManager compaction,
      BrokerConfig config,
      Supplier<DiskSpace.Level> diskLevel) {
    this.partitions = partitions;
    this.replicas = replicas;
    this.metadata = metadata;
    this.caughtUp = caughtUp;
    this.compaction = compaction;
    this.checkMillis = config.get(BrokerConfig.RETENTION_CHECK_INTERVAL_MILLIS);
    this.deleteDelayMillis = config.get(BrokerConfig.SEGMENT_DELETE_DELAY_MILLIS);
    this.diskLevel = diskLevel;
    this.maxSegments = (long) SEGMENTS_PER_PARTITION * config.get(BrokerConfig.MAX_PARTITIONS);
    this.thread = executors.newBackgroundScheduler("retention", 1);
  }

  public void start() {
    partitions.onChange(this::wake);
    thread.scheduleWithFixedDelay(this::checkAll, checkMillis, checkMillis, TimeUnit.MILLISECONDS);
  }

  /** Schedules a check of the partitions whose settings have changed. Does not block. */
  public void metadataChanged() {
    if (metadataChanged.compareAndSet(false, true)) {
      thread.execute(this::checkChangedTopics);
    }
  }

  private void checkChangedTopics() {
    metadataChanged.set(false);
    MetadataState previous = applied;
    applied = metadata.state();
    if (!caughtUp.test(applied)) {
      return;
    }
    if (previous == null || !caughtUp.test(previous)) {
      checkAll();
      return;
    }
    for (TopicEntry topic : applied.topics()) {
      TopicEntry before = previous.topic(topic.id());
      if (before != null
          && (!before.overrides().equals(topic.overrides())
              || before.liftedSeal() != topic.liftedSeal())) {
        for (int partition = 0; partition < topic.partitions().size(); partition++) {
          check(ReplicaId.raftGroupName(topic.id(), partition));
        }
      }
    }
  }

  private void checkAll() {
    int segments = replicas.allRunning().stream().mapToInt(each -> each.log().segmentCount()).sum();
    if (segments > maxSegments && !tooManySegments) {
      LOG.warn(
          "The broker has {} segments, and the limit is {}. Partitions with over {} now roll only at"
              + " 1 GiB. Use larger segments or a shorter retention, or raise max.partitions",
          segments,
          maxSegments,
          SEGMENTS_PER_PARTITION);
    }
    tooManySegments = segments > maxSegments;
    replicas.views().forEach(view -> check(view.spec().name()));
  }

  private void check(String raftGroup) {
    Replica replica = replicas.running(raftGroup);
    if (replica == null) {
      return;
    }
    try {
      if (raftGroup.equals(RaftGroupId.METADATA_NAME)) {
        checkMetadata(replica);
      } else {
        checkPartition(raftGroup, replica);
      }
      failures.remove(raftGroup);
    } catch (IOException | RuntimeException e) {
      if (!e.toString().equals(failures.put(raftGroup, e.toString()))) {
        LOG.warn("{}: retention check failed and will be retried", replica.name(), e);
      }
    }
  }

  /** Trims the metadata log, whose entire state is also in its checkpoints. */
  private void checkMetadata(Replica replica) throws IOException {
    boolean hasSpace = diskLevel.get() == DiskSpace.Level.NORMAL;
    replica
        .retention()
        .retainNewest(
            hasSpace ? METADATA_BYTES : METADATA_BYTES_WHEN_LOW,
            new DeleteDelay(deleteDelayMillis, hasSpace ? METADATA_BYTES / 4 : 0),
            () -> wake(RaftGroupId.METADATA_NAME));
  }

  /** Schedules an immediate check of one Raft group. */
  void wake(String raftGroup) {
    scheduleCheck(woken, raftGroup, 0);
  }

  /** Schedules a check unless the group is already in {@code waiting}. */
  private void scheduleCheck(Set<String> waiting, String raftGroup, long delayMillis) {
    if (waiting.add(raftGroup)) {
      thread.schedule(
          () -> {
            waiting.remove(raftGroup);
            check(raftGroup);
          },
          delayMillis,
          TimeUnit.MILLISECONDS);
    }
  }

  private void checkPartition(String raftGroup, Replica replica) throws IOException {
    Partition partition = partitions.byRaftGroup(raftGroup);
    MetadataState state = metadata.state();
    TopicEntry topic = state.topic(replica.spec().identity().topicId());
    if (partition == null || topic == null) {
      return;
    }
    if (stalledLeaders.shouldStepDown(
        raftGroup,
        partition.isBlockedByFullDisks(),
        replica.appliedIndex(),
        Platform.current().nanoTime())) {
      replica.stepDownAndRestart(
          "a majority of the replicas has no disk space for the uncommitted records");
      return;
    }
    if (!replica.retention().verifyLogStart()) {
      partition.maintenance().replicateLocalLogStart();
    }
    TopicSettings settings = topic.settings();
    setSegmentLimits(raftGroup, replica.log(), settings);
    LocalPartitions.applyLimits(partition, settings);
    partition.rules().setLiftedSeal(topic.liftedSeal());
    partition.maintenance().reclaimProducerMemory();
    boolean settingsAreCurrent = caughtUp.test(state);
    if (!keepsFiles(replica.log(), settings)) {
      long compactedOffset = compaction.check(replica, partition, topic, settingsAreCurrent);
      deleteBelow(Math.max(partition.logStartOffset(), compactedOffset), replica, settings);
    }
    // These come last, because they may write to the disk, which the deletions have to free first.
    if (settingsAreCurrent) {
      partition.maintenance().applyRetention(RetentionPolicy.of(settings, topic.restoredMillis()));
      replicas.setFsync(replica, LocalPartitions.logConfig(settings));
    }
  }

  private void deleteBelow(long offset, Replica replica, TopicSettings settings)
      throws IOException {
    String raftGroup = replica.spec().name();
    DeleteDelay delay = delayFor(settings, deleteDelayMillis, diskLevel.get());
    long dueMillis = replica.retention().deleteBelow(offset, delay, () -> wake(raftGroup));
    if (dueMillis < checkMillis) {
      scheduleCheck(due, raftGroup, dueMillis);
    }
  }

  /**
   * Postpones compaction and the deletion of segments while a condition holds and there is room.
   */
  public void keepFilesWhile(BooleanSupplier condition) {
    backupNeedsFiles = condition;
  }

  private boolean keepsFiles(PartitionLog log, TopicSettings settings) {
    long maxBytes = settings.getMaxPartitionBytes();
    return backupNeedsFiles.getAsBoolean()
        && diskLevel.get() == DiskSpace.Level.NORMAL
        && (maxBytes == 0 || log.prefix().recordBytes() < maxBytes - maxBytes / 4);
  }

  /**
   * Applies the topic's segment size and age, unless the log has more than its share of too many
   * segments. Each takes about a kilobyte of heap, so 500 partitions that roll every second would
   * fill a small heap within minutes. Larger segments only make retention delete later.
   */
  private void setSegmentLimits(String raftGroup, PartitionLog log, TopicSettings settings) {
    if (tooManySegments && log.segmentCount() > SEGMENTS_PER_PARTITION) {
      log.prefix().segmentLimits(TopicSetting.SEGMENT_BYTES.range().max(), 0);
    } else {
      log.prefix()
          .segmentLimits(
              TopicSettingsRules.rollBytes(settings),
              withJitter(TopicSettingsRules.rollMillis(settings), raftGroup));
    }
  }

  /**
   * Shortens a segment's age limit by up to a quarter, like Kafka's {@code segment.jitter.ms}. The
   * ack after a roll waits for three fsyncs, so the partitions of a topic must not all roll in the
   * same second. The replicas of a partition get the same result.
   */
  static long withJitter(long rollMillis, String raftGroup) {
    return rollMillis - new SplittableRandom(raftGroup.hashCode()).nextLong(rollMillis / 4 + 1);
  }

  static DeleteDelay delayFor(
      TopicSettings settings, long deleteDelayMillis, DiskSpace.Level level) {
    if (level != DiskSpace.Level.NORMAL) {
      return new DeleteDelay(deleteDelayMillis, 0); // Free the space as soon as possible.
    }
    // Use the smaller limit. Validation ensures that this is the retention size if both are set.
    long limit =
        settings.getRetentionBytes() == 0
            ? settings.getMaxPartitionBytes()
            : settings.getRetentionBytes();
    return new DeleteDelay(
        deleteDelayMillis, limit == 0 ? Long.MAX_VALUE : limit / PENDING_DELETE_DIVISOR);
  }

  /** Stops the thread, waiting up to ten seconds for a running check. */
  @Override
  public void close() {
    compaction.close();
    thread.shutdown();
    try {
      if (!thread.awaitTermination(CLOSE_MILLIS, TimeUnit.MILLISECONDS)) {
        LOG.warn(
            "Retention is still deleting files after {} ms; continuing shutdown", CLOSE_MILLIS);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
