package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.LocalReplicas;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Platform;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.common.PartitionEnvironment;
import io.millrace.broker.partition.common.PartitionExtension;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.TopicSettings;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Creates and removes this broker's partition replicas for the reconciler, and looks up the {@link
 * Partition} that serves a request. A restarted replica gets a new {@code Partition}.
 *
 * <p>Threading: the {@link LocalReplicas} methods run on the reconciler thread. Lookups are
 * thread-safe.
 */
public final class LocalPartitions implements LocalReplicas, PartitionLookup {

  /** Directories are created in parallel so that the file system can combine their fsyncs. */
  private static final int CREATE_THREADS = 8;

  private final BrokerExecutors executors;
  private final int brokerId;
  private final String clusterId;
  private final ReplicaDirectories directories;
  private final ReplicaManager replicas;
  private final HardStateStore hardState;
  private final PartitionEnvironment environment;
  private final Function<Partition, Map<ControlType, PartitionExtension>> modules;
  private final LeaderDirectory leaders;
  private final ClusterMetadata metadata;
  private final Predicate<MetadataState> caughtUp;
  private final Map<RaftGroupId, Partition> serving = new ConcurrentHashMap<>();
  private final Map<String, ReplicaId> started = new ConcurrentHashMap<>();
  private final Map<String, String> topicNames = new ConcurrentHashMap<>();
  private volatile Consumer<String> changed = raftGroup -> {};

  /**
   * @param caughtUp whether a state includes everything committed before this broker started
   */
  public LocalPartitions(
      BrokerExecutors executors,
      String clusterId,
      ReplicaDirectories directories,
      ReplicaManager replicas,
      HardStateStore hardState,
      PartitionEnvironment environment,
      Function<Partition, Map<ControlType, PartitionExtension>> modules,
      LeaderDirectory leaders,
      ClusterMetadata metadata,
      Predicate<MetadataState> caughtUp) {
    this.caughtUp = caughtUp;
    this.executors = executors;
    this.brokerId = executors.brokerId();
    this.clusterId = clusterId;
    this.directories = directories;
    this.replicas = replicas;
    this.hardState = hardState;
    this.environment = environment;
    this.modules = modules;
    this.leaders = leaders;
    this.metadata = metadata;
  }

  @Override
  public @Nullable Partition find(UUID topicId, int partition) {
    return serving.get(new RaftGroupId(topicId, partition));
  }

  /**
   * Builds the error for a partition that is not served here, with a leader hint if one is known.
   */
  @Override
  public Failure explainMissing(UUID topicId, int partition) {
    TopicEntry topic = metadata.state().topic(topicId);
    if (topic == null) {
      return new Failure(
          ErrorCode.UNKNOWN_TOPIC,
          "topic id " + topicId + " is unknown: the topic was deleted or never existed");
    }
    if (topic.partition(partition) == null) {
      return new Failure(
          ErrorCode.UNKNOWN_PARTITION,
          "topic %s has partitions 0 to %s, not %s"
              .formatted(topic.name(), topic.partitions().size() - 1, partition));
    }
    LeaderDirectory.Leader leader = leaders.leader(topicId, partition);
    if (topic.existingPartition(partition).onBroker(brokerId) != null && leader.broker() == 0) {
      return new Failure(
          ErrorCode.NOT_READY,
          "%s-%s has no known leader and is offline on broker %s; see `cluster status`"
              .formatted(topic.name(), partition, brokerId));
    }
    return new Failure(
        ErrorCode.NOT_LEADER,
        topic.name() + "-" + partition + " is not led by broker " + brokerId,
        leader.broker(),
        leader.term());
  }

  /** Returns the topic name of a Raft group, or null if the group is not a local partition. */
  public @Nullable String topicOf(String raftGroupName) {
    return topicNames.get(raftGroupName);
  }

  @Override
  public Collection<Partition> all() {
    return List.copyOf(serving.values());
  }

  /** Returns the partition of a Raft group, or null if its replica is not running. */
  public @Nullable Partition byRaftGroup(String raftGroupName) {
    ReplicaId id = idOf(raftGroupName);
    return id == null ? null : find(id.topicId(), id.partition());
  }

  @Override
  public Set<ReplicaId> running() {
    return new TreeSet<>(started.values());
  }

  @Override
  public Set<ReplicaId> directories() {
    try {
      return directories.all(started.values());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Override
  public DirectoryState directory(ReplicaId id) {
    try {
      return directories.state(id);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void createDirectory(ReplicaId id) throws IOException {
    if (id.generation() > 0) {
      // Persist this first. Otherwise the empty directory would look like an initial voter's.
      hardState
          .damage(id.raftGroupName())
          .joining("joining the partition; the log has not been copied yet");
    }
    directories.create(id);
  }

  @Override
  public Map<ReplicaId, Exception> createDirectories(Collection<ReplicaId> ids) {
    Map<ReplicaId, Exception> failures = new ConcurrentHashMap<>();
    ExecutorService threads = executors.newPool("create-replicas", CREATE_THREADS);
    try {
      ids.stream()
          .map(id -> CompletableFuture.runAsync(() -> createOne(id, failures), threads))
          .toList()
          .forEach(Platform.current()::join);
    } finally {
      threads.shutdown();
    }
    return failures;
  }

  private void createOne(ReplicaId id, Map<ReplicaId, Exception> failures) {
    try {
      createDirectory(id);
    } catch (IOException | RuntimeException e) {
      failures.put(id, e);
    }
  }

  @Override
  public void start(Start replica) {
    ReplicaId id = replica.id();
    started.put(id.raftGroupName(), id);
    topicNames.put(id.raftGroupName(), replica.topic());
    TopicSettings topic = replica.settings();
    var partitionId = new PartitionId(id.topicId(), id.partition(), replica.topic());
    var settings = PartitionSettings.of(topic.getMaxRecordBytes(), topic.getMaxPartitionBytes());
    replicas.start(
        specOf(id, replica.topic(), logConfig(topic), replica.initialVoters()),
        new PartitionFactory(
            new RaftGroupId(id.topicId(), id.partition()),
            (raftGroup, log) -> {
              var partition =
                  new Partition(partitionId, settings, environment, raftGroup, log, modules);
              MetadataState state = metadata.state();
              TopicEntry current = state.topic(id.topicId());
              TopicSettings latest = current == null ? topic : current.settings();
              applyLimits(partition, latest);
              partition.rules().setLiftedSeal(current == null ? 0 : current.liftedSeal());
              // An old checkpoint may have a weaker policy than the topic has by now.
              if (!caughtUp.test(state) || logConfig(latest).fsync() == FsyncPolicy.ALWAYS) {
                log.setFsync(FsyncPolicy.ALWAYS, 0);
              }
              return partition;
            },
            leaders,
            serving,
            () -> changed.accept(id.raftGroupName())),
        new PartitionMetadata(id.raftGroup(), metadata, environment.clock()));
  }

  /** Applies the settings that decide which records a partition accepts. */
  static void applyLimits(Partition partition, TopicSettings settings) {
    partition.rules().setTopicSettings(settings);
    partition.setMaxBytes(settings.getMaxPartitionBytes());
  }

  /**
   * Sets a listener that receives the Raft group name when a log start offset advances or a segment
   * rolls. It runs on Raft threads.
   */
  void onChange(Consumer<String> listener) {
    changed = listener;
  }

  /** Returns the local replica of a Raft group, or null if none was started. */
  public @Nullable ReplicaId idOf(String raftGroupName) {
    return started.get(raftGroupName);
  }

  private ReplicaSpec specOf(ReplicaId id, String topic, LogConfig config, List<Integer> voters) {
    return new ReplicaSpec(
        id.raftGroupName(),
        id.raftGroupName(),
        topic + "-" + id.partition(),
        directories.of(id),
        new LogIdentity(clusterId, id.topicId(), id.partition()),
        config,
        new RaftMember(brokerId, id.generation()),
        voters.stream().map(voter -> new RaftMember(voter, 0)).toList(),
        voters.stream().filter(voter -> !isDemoted(voter)).findFirst().orElse(0));
  }

  private boolean isDemoted(int broker) {
    var known = metadata.state().broker(broker);
    return known != null && known.demoted();
  }

  static LogConfig logConfig(TopicSettings settings) {
    FsyncPolicy policy =
        switch (settings.getFsync()) {
          case FSYNC_INTERVAL -> FsyncPolicy.INTERVAL;
          case FSYNC_OS -> FsyncPolicy.OS;
          default -> FsyncPolicy.ALWAYS;
        };
    return new LogConfig(
        policy,
        settings.getFsyncIntervalMillis(),
        TopicSettingsRules.rollBytes(settings),
        TopicSettingsRules.rollMillis(settings));
  }

  @Override
  public void stopAndQuarantine(ReplicaId id) throws IOException {
    rejectRequests(id);
    replicas.stop(id.raftGroupName());
    directories.quarantine(id);
    forget(List.of(id));
  }

  @Override
  public void stopAndDelete(Collection<ReplicaId> ids) throws IOException {
    ids.forEach(this::rejectRequests);
    replicas.stopForDeletion(ids.stream().map(ReplicaId::raftGroupName).toList());
    directories.deleteAll(ids);
    forget(ids);
  }

  private void rejectRequests(ReplicaId id) {
    Partition partition = find(id.topicId(), id.partition());
    if (partition != null && metadata.state().topic(id.topicId()) == null) {
      partition.removed();
    } else if (partition != null) {
      partition.shutDown(); // The topic still exists, so redirect clients to other replicas.
    }
  }

  /**
   * Deletes the hard state. This comes last because, on a full disk, the update may succeed only
   * after the log files are deleted.
   */
  private void forget(Collection<ReplicaId> ids) throws IOException {
    List<String> groups = ids.stream().map(ReplicaId::raftGroupName).toList();
    hardState.remove(groups.toArray(String[]::new));
    groups.forEach(started::remove);
    groups.forEach(topicNames::remove);
  }

  @Override
  public void discard(ReplicaId id) throws IOException {
    if (directories.state(id) == DirectoryState.FOREIGN) {
      // A newer replica owns the directory. Only finish any interrupted deletion.
      directories.deleteMarked(id);
      return;
    }
    rejectRequests(id);
    replicas.stop(id.raftGroupName());
    directories.markForDeletion(id);
    directories.deleteMarked(id);
    forget(List.of(id));
  }

  @Override
  public boolean recreateLost(ReplicaId id) throws IOException {
    if (!hardState.contains(id.raftGroupName())) {
      return false;
    }
    hardState
        .damage(id.raftGroupName())
        .lostEntries("the replica directory or its identity file was missing or corrupt");
    directories.create(id);
    return true;
  }

  @Override
  public boolean adoptRestored(ReplicaId id) throws IOException {
    return id.generation() == 0 && directories.adoptRestored(id, hardState);
  }

  @Override
  public boolean isLedElsewhere(ReplicaId id) {
    int leader = leaders.leader(id.topicId(), id.partition()).broker();
    return leader != 0 && leader != brokerId;
  }

  @Override
  public void markNotStarted(ReplicaId id, String topic, String reason) {
    topicNames.put(id.raftGroupName(), topic);
    LogConfig config = new LogConfig(FsyncPolicy.ALWAYS, 0, LogConfig.DEFAULT_SEGMENT_BYTES);
    replicas.markNotStarted(specOf(id, topic, config, List.of()), reason);
  }

  @Override
  public void forgetNotStarted(ReplicaId id) {
    if (replicas.forgetNotStarted(id.raftGroupName())) {
      topicNames.remove(id.raftGroupName());
    }
  }
}
