package io.millrace.inspect;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.ClusterDescription;
import io.millrace.client.internal.util.Futures;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.DiskStatus;
import io.millrace.protocol.message.FlowFaults;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.PeerFaults;
import io.millrace.protocol.message.PossibleLoss;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.protocol.topic.Racks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The state of a cluster, assembled from one round of responses. Immutable. */
public final class ClusterHealth {
  /** The metadata group is listed as a partition with this name, which no topic can have. */
  public static final String METADATA = "(metadata)";

  /** A healthy group makes progress within this time, even on a slow machine. */
  public static final Duration PROGRESS_TIME = Duration.ofSeconds(5);

  /** A broker to query. Brokers on other machines are assumed to be running. */
  public record Broker(int id, String address, ProcessState state) {}

  /** A network fault that {@code broker} injects in one direction of a link. */
  public record Fault(int broker, int from, int to, FlowFaults flow) {}

  private final List<Broker> brokers;
  private final Map<Integer, BrokerStatusResponse> statuses;
  private final Map<Integer, MetadataResponse> metadataByBroker;
  private final Map<Integer, String> errors;
  private final Map<String, Map<Integer, RaftGroupView>> baselineGroups;
  private final MetadataResponse metadata;
  private final Map<String, Map<Integer, RaftGroupView>> groups = new TreeMap<>();

  /**
   * Creates a view. All maps are keyed by broker id.
   *
   * @param errors why a broker's status or metadata is missing
   * @param baseline an earlier view for {@link RaftGroupView#missingProgress}, or null
   */
  public ClusterHealth(
      List<Broker> brokers,
      Map<Integer, BrokerStatusResponse> statuses,
      Map<Integer, MetadataResponse> metadataByBroker,
      Map<Integer, String> errors,
      @Nullable ClusterHealth baseline) {
    this.brokers = brokers;
    this.statuses = statuses;
    this.metadataByBroker = metadataByBroker;
    this.errors = errors;
    this.baselineGroups = baseline == null ? groups : baseline.groups;
    // An isolated broker keeps serving stale metadata, so only the newest version is trusted.
    this.metadata =
        metadataByBroker.values().stream()
            .max(Comparator.comparingLong(response -> response.getContext().getMetadataIndex()))
            .orElse(MetadataResponse.getDefaultInstance());

    group(METADATA, 0).assign(metadata.getMetadataReplicasList());
    for (TopicInfo topic : metadata.getTopicsList()) {
      for (PartitionInfo partition : topic.getPartitionsList()) {
        group(topic.getName(), partition.getPartition()).assign(partition.getReplicasList());
      }
    }
    statuses.forEach(this::addReplicas);
  }

  /** Queries all running brokers at once. A failed request becomes that broker's problem. */
  public static CompletableFuture<ClusterHealth> probe(
      Admin admin, List<Broker> brokers, @Nullable ClusterHealth baseline) {
    var statusCalls = new HashMap<Integer, CompletableFuture<BrokerStatusResponse>>();
    var metadataCalls = new HashMap<Integer, CompletableFuture<MetadataResponse>>();
    for (Broker broker : brokers) {
      if (broker.state() == ProcessState.RUNNING) {
        statusCalls.put(broker.id(), ClusterOperations.of(admin).brokerStatus(broker.id()));
        metadataCalls.put(broker.id(), ClusterOperations.of(admin).brokerMetadata(broker.id()));
      }
    }
    var errors = new HashMap<Integer, String>();
    return CompletableFuture.allOf(Futures.all(statusCalls), Futures.all(metadataCalls))
        .handle(
            (done, collectedBelow) ->
                new ClusterHealth(
                    brokers,
                    collect(statusCalls, errors),
                    collect(metadataCalls, errors),
                    errors,
                    baseline));
  }

  private static <T> Map<Integer, T> collect(
      Map<Integer, CompletableFuture<T>> completed, Map<Integer, String> errors) {
    var responses = new TreeMap<Integer, T>();
    for (var call : completed.entrySet()) {
      try {
        responses.put(call.getKey(), call.getValue().join());
      } catch (CompletionException e) {
        errors.putIfAbsent(call.getKey(), requireNonNull(e.getCause()).getMessage());
      }
    }
    return responses;
  }

  /** Lists the registered brokers of a cluster whose processes cannot be observed. */
  public static List<Broker> brokersOf(ClusterDescription cluster) {
    if (cluster.brokers().isEmpty()) {
      throw new MillraceException(
          ErrorCode.NOT_READY,
          "the broker has no cluster metadata yet; start a majority of the brokers");
    }
    return cluster.brokers().stream()
        .map(each -> new Broker(each.id(), each.host() + ":" + each.port(), ProcessState.RUNNING))
        .toList();
  }

  private void addReplicas(int broker, BrokerStatusResponse status) {
    for (ReplicaStatus replica : status.getReplicasList()) {
      String topic = replica.getGroup().equals("meta") ? METADATA : replica.getTopic();
      // The replicas of a topic that is being deleted have no topic name.
      if (!topic.isEmpty()) {
        group(topic, replica.getPartition()).add(broker, replica);
      }
    }
  }

  private RaftGroupView group(String topic, int partition) {
    return groups
        .computeIfAbsent(topic, name -> new TreeMap<>())
        .computeIfAbsent(partition, number -> new RaftGroupView(topic, partition));
  }

  public List<Broker> brokers() {
    return brokers;
  }

  public Optional<BrokerStatusResponse> status(int broker) {
    return Optional.ofNullable(statuses.get(broker));
  }

  public Optional<BrokerInfo> registration(int broker) {
    return metadata.getBrokersList().stream().filter(info -> info.getId() == broker).findFirst();
  }

  public static boolean isDrained(BrokerInfo broker) {
    return broker.getDraining() && broker.getReplicas() == 0 && !broker.getMetadataVoter();
  }

  /** Returns the metadata group, followed by the partitions in order. */
  public List<RaftGroupView> groups() {
    return groups.values().stream().flatMap(topic -> topic.values().stream()).toList();
  }

  public List<TopicInfo> topics() {
    return metadata.getTopicsList();
  }

  /** Returns the groups that the loss of one rack would stop, with that rack. */
  public Map<RaftGroupView, String> rackMajorities() {
    var racks =
        new Racks(
            metadata.getBrokersList().stream()
                .collect(Collectors.toMap(BrokerInfo::getId, BrokerInfo::getRack)));
    Map<RaftGroupView, String> found = new LinkedHashMap<>();
    for (RaftGroupView group : groups()) {
      racks.withMajorityOf(group.voters()).ifPresent(rack -> found.put(group, rack));
    }
    return found;
  }

  /** Returns the version that a broker runs or has last run, or null if that is unknown. */
  public @Nullable String version(int broker) {
    return status(broker)
        .map(BrokerStatusResponse::getVersion)
        .or(() -> registration(broker).map(BrokerInfo::getVersion))
        .orElse(null);
  }

  /** Returns a broker's rack, or null. */
  public @Nullable String rack(int broker) {
    return registration(broker)
        .map(BrokerInfo::getRack)
        .filter(rack -> !rack.isEmpty())
        .orElse(null);
  }

  /** Returns a broker's address for Kafka clients, or null. */
  public @Nullable String kafkaAddress(int broker) {
    return registration(broker)
        .map(BrokerInfo::getKafkaAddress)
        .filter(address -> !address.isEmpty())
        .orElse(null);
  }

  /** Says what users cannot do because leaders are missing, and which brokers that needs. */
  public Optional<String> outage() {
    List<RaftGroupView> leaderless =
        groups().stream().filter(group -> group.leaderId() == null).toList();
    long partitions = leaderless.stream().filter(group -> !group.isMetadata()).count();
    List<String> losses = new ArrayList<>();
    if (statuses.isEmpty()) {
      losses.add("No record can be read or written.");
    } else if (partitions > 0) {
      losses.add(
          "%s of %s cannot be read or written."
              .formatted(
                  Formats.count(partitions), Formats.count(groups().size() - 1, "partition")));
    }
    if (partitions < leaderless.size() && !statuses.isEmpty()) {
      losses.add("Topics and group members cannot change.");
    }
    List<Integer> missing =
        brokers.stream()
            .map(Broker::id)
            .filter(id -> !statuses.containsKey(id))
            .filter(
                id ->
                    leaderless.stream()
                        .anyMatch(group -> group.voters().isEmpty() || group.voters().contains(id)))
            .toList();
    if (!missing.isEmpty()) {
      losses.add("Bring back " + Formats.brokers(missing) + ".");
    }
    return leaderless.isEmpty() ? Optional.empty() : Optional.of(String.join(" ", losses));
  }

  public List<PossibleLoss> acceptedLosses() {
    return metadata.getLossesList();
  }

  public List<Fault> faults() {
    var faults = new ArrayList<Fault>();
    for (int broker : statuses.keySet()) {
      for (PeerFaults link : requireNonNull(statuses.get(broker)).getNetworkFaultsList()) {
        faults.add(new Fault(broker, broker, link.getBrokerId(), link.getTo()));
        faults.add(new Fault(broker, link.getBrokerId(), broker, link.getFrom()));
      }
    }
    faults.removeIf(fault -> fault.flow().equals(FlowFaults.getDefaultInstance()));
    return faults;
  }

  public boolean allResponded() {
    return statuses.size() == brokers.size();
  }

  /**
   * Returns all problems. If there are none, every replica is present, voting and in sync, and
   * every group commits.
   */
  public List<String> problems() {
    var problems = new ArrayList<String>();
    for (Broker broker : brokers) {
      problem(broker).ifPresent(problem -> problems.add("broker " + broker.id() + ": " + problem));
    }
    for (RaftGroupView group : groups()) {
      problems(group).forEach(problem -> problems.add(group + ": " + problem));
    }
    return problems;
  }

  /** Returns a group's {@link #faults(RaftGroupView)} and its missing progress. */
  public List<String> problems(RaftGroupView group) {
    return Stream.concat(faults(group).stream(), missingProgress(group).stream()).toList();
  }

  /** Returns those problems of a group that need no baseline. */
  public List<String> faults(RaftGroupView group) {
    var faults = new ArrayList<>(group.faults(statuses.keySet()));
    Optional.ofNullable(group.leaderId())
        .filter(leader -> linkProblem(requireNonNull(statuses.get(leader))).isPresent())
        .ifPresent(leader -> faults.add("broker " + leader + " leads, but is slow to acknowledge"));
    return faults;
  }

  /**
   * Returns whether some group has not made progress since the baseline. That is normal under load
   * until the baseline is {@link #PROGRESS_TIME} old.
   */
  public boolean awaitsProgress() {
    return groups().stream().anyMatch(group -> !missingProgress(group).isEmpty());
  }

  private List<String> missingProgress(RaftGroupView group) {
    var earlier = baselineGroups.getOrDefault(group.topic(), Map.of());
    return group.missingProgress(earlier.getOrDefault(group.partition(), group));
  }

  /** Returns whether a group has a leader here but none in the baseline, which sets it no goal. */
  public boolean needsNewBaseline() {
    return groups().stream().anyMatch(group -> group.leaderId() != null && !hasBaselineFor(group));
  }

  /** Returns whether the group had a leader in the baseline. */
  public boolean hasBaselineFor(RaftGroupView group) {
    var earlier = baselineGroups.getOrDefault(group.topic(), Map.of()).get(group.partition());
    return earlier != null && earlier.leaderId() != null;
  }

  /** Returns the most serious problem of a broker, if it has any. */
  public Optional<String> problem(Broker broker) {
    int id = broker.id();
    return switch (broker.state()) {
      case DOWN -> Optional.of("start it with: bin/millrace cluster start " + id);
      case PAUSED -> Optional.of("resume it with: bin/millrace cluster resume " + id);
      case RUNNING ->
          Optional.ofNullable(errors.get(id))
              .or(() -> connectivityProblem(id))
              .or(() -> diskProblem(requireNonNull(statuses.get(id)).getDisk()))
              .or(() -> registrationProblem(id))
              .or(() -> speedProblem(requireNonNull(statuses.get(id))));
    };
  }

  private Optional<String> connectivityProblem(int broker) {
    List<Integer> peers = peersThatCannotReach(broker);
    if (!isIsolated(broker)) {
      // An isolated peer cannot reach anyone. That is its own problem, not this broker's.
      peers = peers.stream().filter(peer -> !isIsolated(peer)).toList();
    }
    return peers.isEmpty()
        ? Optional.empty()
        : Optional.of("unreachable from " + Formats.brokers(peers));
  }

  /** With only two brokers, there is no telling which one is isolated. */
  private boolean isIsolated(int broker) {
    return statuses.size() > 2 && peersThatCannotReach(broker).size() == statuses.size() - 1;
  }

  private List<Integer> peersThatCannotReach(int broker) {
    return statuses.keySet().stream()
        .filter(
            peer -> requireNonNull(statuses.get(peer)).getUnreachablePeersList().contains(broker))
        .toList();
  }

  private static Optional<String> diskProblem(DiskStatus disk) {
    if (disk.getHangs()) {
      return Optional.of("disk stalled: writes have been blocked for several seconds");
    }
    String free = Formats.bytes(disk.getFreeBytes()) + " free";
    return switch (disk.getLevel()) {
      case DISK_LOW -> Optional.of("disk low (" + free + "): rejecting records and new topics");
      case DISK_CRITICAL -> Optional.of("disk full (" + free + "): accepting only deletions");
      default -> Optional.empty();
    };
  }

  private static Optional<String> speedProblem(BrokerStatusResponse status) {
    if (status.getDisk().getSlow()) {
      return Optional.of("disk slow: writes take more than 250 ms; check its load and health");
    }
    return linkProblem(status);
  }

  private static Optional<String> linkProblem(BrokerStatusResponse status) {
    if (status.getLagsBehindSeveral()) {
      return Optional.of("lags behind several leaders; if that lasts, check its incoming link");
    }
    return status.getUplinkSaturated()
        ? Optional.of("outgoing link saturated: it cannot replicate its share; use a faster link")
        : Optional.empty();
  }

  private Optional<String> registrationProblem(int broker) {
    BrokerInfo info = registration(broker).orElse(null);
    if (info == null
        || !info.getIncarnation().equals(requireNonNull(statuses.get(broker)).getIncarnation())) {
      return Optional.of("has not registered with the cluster; check its log");
    }
    return info.getDraining() && !isDrained(info)
        ? Optional.of("decommission in progress")
        : Optional.empty();
  }

  public List<String> metadataProblems() {
    return metadata.getBrokersCount() == 0 ? List.of("no broker has the metadata") : List.of();
  }

  /**
   * Returns the reasons why the running brokers do not form a cluster yet. Returns none while
   * injected faults drop traffic, because waiting would not help.
   */
  public List<String> startupProblems() {
    if (faults().stream().anyMatch(fault -> fault.flow().getDropped())) {
      return List.of();
    }
    var problems = new ArrayList<String>();
    errors.forEach((id, error) -> problems.add("broker " + id + ": " + error));
    for (int id : metadataByBroker.keySet()) {
      MetadataResponse known = metadataByBroker.get(id);
      var missing = new TreeSet<>(statuses.keySet());
      requireNonNull(known).getBrokersList().stream()
          .filter(peer -> peer.getReachable() || peer.getId() == id)
          .forEach(peer -> missing.remove(peer.getId()));
      if (known.getMetadataLeader() == 0) {
        problems.add("broker " + id + " knows no metadata leader");
      } else if (!missing.isEmpty()) {
        problems.add("broker " + id + " is waiting for " + Formats.brokers(missing));
      }
    }
    return problems;
  }
}
