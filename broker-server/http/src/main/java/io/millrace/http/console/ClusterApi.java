package io.millrace.http.console;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.time.ClusterClock;
import io.millrace.client.admin.Admin;
import io.millrace.client.internal.admin.Conversions;
import io.millrace.client.internal.util.Deadline;
import io.millrace.http.server.HttpException;
import io.millrace.inspect.ClusterHealth;
import io.millrace.inspect.ClusterOperations;
import io.millrace.inspect.RaftGroupView;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.CleanupPolicy;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.protocol.message.TopicSettings;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Describes all brokers and replicas, like {@code millrace cluster status}. Each broker reports its
 * own replicas, so no quorum is needed. In the results, null means unknown or none. Thread-safe.
 */
final class ClusterApi {

  /** All open pages of a user share a result for this long. */
  private static final long CACHE_MILLIS = 500;

  /** An older probe says too little about whether a follower keeps up. */
  private static final long BASELINE_MILLIS = 10_000;

  record Cluster(
      long timeMillis,
      int servedBy,
      List<Broker> brokers,
      Partition metadata,
      List<Topic> topics,
      @Nullable String outage,
      List<String> warnings) {}

  record Broker(
      int id,
      String address,
      @Nullable String kafkaAddress,
      @Nullable String version,
      @Nullable String rack,
      @Nullable String problem,
      @Nullable Status status) {}

  record Status(long uptimeMillis, long freeBytes) {}

  record Topic(
      String name, String id, Settings settings, String durability, List<Partition> partitions) {}

  record Settings(
      int replicas,
      FsyncPolicy fsync,
      CleanupPolicy cleanupPolicy,
      long retentionMillis,
      long retentionBytes,
      long segmentBytes,
      int maxRecordBytes) {}

  record Partition(
      int partition,
      @Nullable Integer leader,
      long term,
      @Nullable Long highWatermark,
      List<Replica> replicas,
      List<String> problems,
      @Nullable String whyNoLeader) {}

  record Replica(int broker, Long lag, boolean healthy, @Nullable Log log) {}

  /** A running replica. Its positions are offsets, or Raft indexes in the metadata group. */
  record Log(
      ReplicaRole role,
      long term,
      long start,
      long committed,
      long end,
      long lastIndex,
      long bytes) {}

  private final Admin admin;
  private final int localBroker;
  private final ClusterClock clock;

  @SuppressWarnings("NullAway.Init") // Set by the first probe.
  private volatile ClusterHealth health;

  /** A probe that is old enough for judging progress, or null just after a page was opened. */
  @GuardedBy("this")
  private @Nullable ClusterHealth baseline;

  @GuardedBy("this")
  private @Nullable ClusterHealth nextBaseline;

  @SuppressWarnings("NullAway.Init") // Set by the first probe.
  @GuardedBy("this")
  private Deadline nextBaselineDue;

  @GuardedBy("this")
  private @Nullable Cluster cached;

  @GuardedBy("this")
  private Deadline cacheExpiry = Deadline.after(0);

  @GuardedBy("this")
  private Deadline baselineExpiry = Deadline.after(0);

  ClusterApi(Admin admin, int localBroker, ClusterClock clock) {
    this.clock = clock;
    this.admin = admin;
    this.localBroker = localBroker;
  }

  Cluster describe() throws InterruptedException {
    // Without a quorum, no surviving broker may be as up to date as describeCluster demands.
    var cluster =
        ClusterOperations.of(admin)
            .brokerMetadata(localBroker)
            .thenApply(Conversions::cluster)
            .exceptionallyCompose(unregistered -> admin.describeCluster());
    return describe(ClusterHealth.brokersOf(Calls.await(cluster)));
  }

  private synchronized Cluster describe(List<ClusterHealth.Broker> brokers)
      throws InterruptedException {
    if (baselineExpiry.remainingMillis() == 0) {
      baseline = null;
      nextBaseline = null;
    }
    if (cacheExpiry.remainingMillis() == 0) {
      long now = clock.wallMillis();
      if (nextBaseline != null && nextBaselineDue.remainingMillis() == 0) {
        baseline = nextBaseline;
        nextBaseline = null;
      }
      health = Calls.await(ClusterHealth.probe(admin, brokers, baseline));
      if (nextBaseline == null) {
        nextBaseline = health;
        nextBaselineDue = Deadline.after(ClusterHealth.PROGRESS_TIME.toMillis());
      }
      cached = cluster(now);
      cacheExpiry = Deadline.after(CACHE_MILLIS);
      baselineExpiry = Deadline.after(BASELINE_MILLIS);
    }
    return requireNonNull(cached);
  }

  /**
   * Asks the replicas of a Raft group for their history. Those that fail to respond are omitted.
   */
  List<Elections.History> history(String topic, int partition) throws InterruptedException {
    RaftGroupView group = find(topic, partition);
    Map<Integer, CompletableFuture<BrokerStatusResponse>> calls = new TreeMap<>();
    for (int broker : group.brokers()) {
      Optional<ReplicaStatus> replica = group.replica(broker);
      if (replica.isPresent()) {
        var call = ClusterOperations.of(admin).replicaHistory(broker, replica.get().getGroup());
        calls.put(broker, call.exceptionally(down -> BrokerStatusResponse.getDefaultInstance()));
      }
    }
    List<Elections.History> histories = new ArrayList<>();
    for (var call : calls.entrySet()) {
      for (ReplicaStatus replica : Calls.await(call.getValue()).getReplicasList()) {
        histories.add(Elections.history(call.getKey(), replica, group.isMetadata()));
      }
    }
    return histories;
  }

  private RaftGroupView find(String topic, int partition) throws InterruptedException {
    describe();
    return health.groups().stream()
        .filter(group -> group.topic().equals(topic) && group.partition() == partition)
        .findAny()
        .orElseThrow(
            () -> new HttpException(404, "The partition does not exist, or you may not see it"));
  }

  @GuardedBy("this")
  private Cluster cluster(long timeMillis) {
    Map<String, List<Partition>> partitions = new HashMap<>();
    for (RaftGroupView group : health.groups()) {
      partitions.computeIfAbsent(group.topic(), name -> new ArrayList<>()).add(partition(group));
    }
    List<Topic> topics =
        health.topics().stream()
            .map(topic -> topic(topic, requireNonNull(partitions.get(topic.getName()))))
            .sorted(Comparator.comparing(Topic::name))
            .toList();
    List<Broker> brokers = health.brokers().stream().map(this::broker).toList();
    return new Cluster(
        timeMillis,
        localBroker,
        brokers,
        requireNonNull(partitions.get(ClusterHealth.METADATA)).get(0),
        topics,
        health.outage().orElse(null),
        warnings());
  }

  private List<String> warnings() {
    List<String> warnings = new ArrayList<>(health.metadataProblems());
    if (!health.faults().isEmpty()) {
      warnings.add("Network faults are being injected. See: millrace cluster status");
    }
    if (!health.acceptedLosses().isEmpty()) {
      warnings.add("A forced recovery may have lost data. See: millrace cluster status");
    }
    if (!health.rackMajorities().isEmpty()) {
      warnings.add("Some partitions have a majority in one rack. See: millrace cluster status");
    }
    return warnings;
  }

  private Broker broker(ClusterHealth.Broker broker) {
    Optional<Status> status =
        health
            .status(broker.id())
            .map(each -> new Status(each.getUptimeMillis(), each.getDisk().getFreeBytes()));
    return new Broker(
        broker.id(),
        broker.address(),
        health.kafkaAddress(broker.id()),
        health.version(broker.id()),
        health.rack(broker.id()),
        health.problem(broker).orElse(null),
        status.orElse(null));
  }

  private static Topic topic(TopicInfo topic, List<Partition> partitions) {
    TopicSettings all = topic.getSettings();
    var settings =
        new Settings(
            all.getReplicas(),
            all.getFsync(),
            all.getCleanupPolicy(),
            all.getRetentionMillis(),
            all.getRetentionBytes(),
            all.getSegmentBytes(),
            all.getMaxRecordBytes());
    String id = HexFormat.of().formatHex(topic.getId().toByteArray());
    return new Topic(topic.getName(), id, settings, topic.getDurability(), partitions);
  }

  @GuardedBy("this")
  private Partition partition(RaftGroupView group) {
    boolean canJudgeProgress = baseline != null && health.hasBaselineFor(group);
    List<String> problems = canJudgeProgress ? health.problems(group) : health.faults(group);
    Iterator<Long> lags = group.lags().iterator();
    List<Replica> replicas = new ArrayList<>();
    for (int broker : group.brokers()) {
      boolean healthy = problems.stream().noneMatch(text -> RaftGroupView.isAbout(broker, text));
      Optional<Log> log =
          group
              .replica(broker)
              .filter(replica -> replica.getRole() != ReplicaRole.ROLE_NONE)
              .map(replica -> log(group, replica));
      replicas.add(new Replica(broker, lags.next(), healthy, log.orElse(null)));
    }
    Long highWatermark = group.leader().map(leader -> log(group, leader).committed()).orElse(null);
    String whyNoLeader = group.leaderId() == null ? Elections.whyNoLeader(group, health) : null;
    return new Partition(
        group.partition(),
        group.leaderId(),
        group.term(),
        highWatermark,
        replicas,
        problems,
        whyNoLeader);
  }

  private static Log log(RaftGroupView group, ReplicaStatus replica) {
    boolean indexes = group.isMetadata();
    return new Log(
        replica.getRole(),
        replica.getTerm(),
        indexes ? replica.getFirstIndex() : replica.getLogStartOffset(),
        indexes ? replica.getAppliedIndex() : replica.getHighWatermark(),
        indexes ? replica.getLastIndex() : replica.getLogEndOffset(),
        replica.getLastIndex(),
        replica.getBytes());
  }
}
