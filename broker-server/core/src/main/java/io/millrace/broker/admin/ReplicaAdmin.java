package io.millrace.broker.admin;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.Platform;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.replica.RaftGroupMembers;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.broker.replica.lifecycle.ReplicaManager;
import io.millrace.broker.replica.repair.RepairJob;
import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.broker.time.ClusterClock;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.PartitionSalvageRequest;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.protocol.message.RebuildReplicaRequest;
import io.millrace.protocol.message.RebuildReplicaResponse;
import io.millrace.protocol.message.RecoverGroupRequest;
import io.millrace.protocol.message.RecoverGroupResponse;
import io.millrace.protocol.message.ReplicaStateResponse;
import java.io.IOException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * Executes the operator commands that discard data: {@code replica rebuild}, {@code partition
 * salvage} and {@code partition recover}. Each throws a {@link MillraceException} if a safety check
 * rejects it.
 *
 * <p>Threading: thread-safe. Commands block while they wait for other brokers.
 */
public record ReplicaAdmin(
    String clusterId,
    int brokerId,
    MetadataRaftGroup metadataGroup,
    MetadataService metadata,
    ReplicaManager replicas,
    LocalRaftGroups raftGroups,
    ReplicaSource source,
    EventLog events,
    ClusterClock clock) {

  private static final long CATCH_UP_TIMEOUT_MILLIS = 10_000;
  private static final long TRANSFER_TIMEOUT_MILLIS = 10_000;
  private static final long COMMAND_TIMEOUT_MILLIS = 20_000;
  private static final long ELECTION_TIMEOUT_MILLIS = 30_000;
  private static final long POLL_MILLIS = 100;

  /** Quarantines the local replica and starts a resync, if the other replicas form a majority. */
  public RebuildReplicaResponse rebuild(RebuildReplicaRequest request) throws IOException {
    RaftGroupId id = resolve(request.getTopic(), request.getPartition());
    PartitionEntry assignment = metadata.state().raftGroup(id);
    if (assignment == null
        || assignment.onBroker(brokerId) == null
        || !replicas.has(id.raftGroupName())) {
      throw rejected("broker %d has no replica of %s", brokerId, nameOf(id));
    }
    transferIfLeader(id, awaitInSyncMajority(id, assignment));
    awaitInSyncMajority(id, assignment); // A replica may have failed during the transfer.
    replicas.rebuild(id.raftGroupName());
    events.add(EventLog.Kind.ADMIN, "Rebuilding %s on broker %s", nameOf(id), brokerId);
    return RebuildReplicaResponse.getDefaultInstance();
  }

  /**
   * Waits until a majority of voters, excluding this broker, has all committed entries.
   *
   * @return one of those brokers; the preferred leader if possible
   */
  private int awaitInSyncMajority(RaftGroupId id, PartitionEntry assignment) {
    List<Integer> voters = assignment.voterBrokers();
    long startNanos = Platform.current().nanoTime();
    while (true) {
      OptionalLong required = requiredIndex(id, assignment);
      Map<Integer, ReplicaStateResponse> states = queryPeers(id, assignment);
      List<Integer> inSync = new ArrayList<>();
      List<String> problems = new ArrayList<>();
      for (int voter : voters) {
        if (voter == brokerId) {
          continue;
        }
        ReplicaStateResponse state = states.get(voter);
        if (state == null) {
          problems.add("broker " + voter + " is unreachable");
        } else if (!state.getVotes() || !state.getIntact()) {
          problems.add("broker " + voter + " is being repaired");
        } else if (required.isEmpty()) {
          problems.add("broker " + voter + " has no leader");
        } else if (state.getLastIndex() < required.getAsLong()) {
          problems.add("broker " + voter + " lags at index " + state.getLastIndex());
        } else {
          inSync.add(voter);
        }
      }
      if (inSync.size() > voters.size() / 2) {
        return inSync.get(0);
      }
      if (problems.isEmpty() || !pause(startNanos, CATCH_UP_TIMEOUT_MILLIS)) {
        throw rejected(
            "without broker %d, only %d of %d replicas are in sync, but a majority is needed: %s",
            brokerId,
            inSync.size(),
            voters.size(),
            problems.isEmpty() ? "there are no others" : String.join(", ", problems));
      }
    }
  }

  /** Returns the local applied index or, if the replica is stopped, the leader's last index. */
  private OptionalLong requiredIndex(RaftGroupId id, PartitionEntry assignment) {
    Replica local = replicas.running(id.raftGroupName());
    if (local != null) {
      return OptionalLong.of(local.appliedIndex());
    }
    return queryPeers(id, assignment).values().stream()
        .filter(ReplicaStateResponse::getLeads)
        .mapToLong(ReplicaStateResponse::getLastIndex)
        .max();
  }

  private void transferIfLeader(RaftGroupId id, int successor) {
    Replica replica = replicas.running(id.raftGroupName());
    if (replica == null || !replica.isLeader()) {
      return;
    }
    Platform.current().join(raftGroups.moveLeader(id, successor));
    long startNanos = Platform.current().nanoTime();
    while (replica.isLeader() || replica.leader() == 0) {
      if (!pause(startNanos, TRANSFER_TIMEOUT_MILLIS)) {
        throw rejected("could not transfer leadership of %s to broker %d", nameOf(id), successor);
      }
    }
  }

  /** Reports which records a waiting repair could keep, and optionally accepts losing the rest. */
  public PartitionSalvageResponse salvage(PartitionSalvageRequest request) throws IOException {
    RepairJob repair = replicas.repair(request.getGroup());
    PartitionSalvageResponse plan;
    try {
      plan = repair == null ? null : repair.salvagePlan();
    } catch (InterruptedException e) {
      throw interrupted();
    }
    if (repair == null || plan == null) {
      Replica healthy = replicas.running(request.getGroup());
      return healthy == null
          ? PartitionSalvageResponse.getDefaultInstance()
          : PartitionSalvageResponse.newBuilder()
              .setKeptNextOffset(healthy.log().logEndOffset())
              .setKeptLastTerm(healthy.log().termAt(healthy.log().lastIndex()))
              .build();
    }
    if (request.getExecute()) {
      repair.permitLoss(request.getAcceptLossFrom());
      events.add(
          EventLog.Kind.ADMIN,
          "Allowed the salvage of %s to discard records from offset %s",
          request.getGroup(),
          request.getAcceptLossFrom());
    }
    return plan;
  }

  /**
   * Recovers a Raft group that has permanently lost a majority of its voters. The replica with the
   * most up-to-date log becomes the only member. All others are replaced, even live ones, so that
   * returning replicas cannot form a second quorum.
   *
   * <p>This can lose acknowledged records. The request must therefore name the cluster and every
   * unreachable broker. Without a cluster id, it is a dry run.
   */
  public RecoverGroupResponse recover(RecoverGroupRequest request) throws IOException {
    RaftGroupId id = resolve(request.getTopic(), request.getPartition());
    if (request.getSeen()) {
      submit(MetadataCommands.clearLoss(id));
      return RecoverGroupResponse.getDefaultInstance();
    }
    PartitionEntry assignment = metadata.state().raftGroup(id);
    if (assignment == null) {
      assignment = firstMetadataMembers();
    }
    Map<Integer, ReplicaStateResponse> states = queryPeers(id, assignment);
    ReplicaStateResponse local = source.state(id.raftGroupName());
    if (local != null) {
      states.put(brokerId, local);
    }
    SurvivingReplicas survivors = new SurvivingReplicas(nameOf(id), assignment, states);
    // An interrupted recovery can leave a sole leader whose assignment was never updated.
    boolean resuming = id.isMetadata() && leadsMetadataAlone() && assignment.voters().size() > 1;
    if (!resuming) {
      survivors.requireQuorumLost();
    }
    ReplicaStateResponse survivor = survivors.chooseSurvivor();
    RaftMember member = SurvivingReplicas.memberOf(survivor);
    Instant now = Instant.ofEpochMilli(clock.wallMillis()).truncatedTo(ChronoUnit.SECONDS);
    String notice = now + ": " + survivors.lossNotice(survivor, !id.isMetadata());

    if (!request.getClusterId().isEmpty()) {
      if (!request.getClusterId().equals(clusterId)) {
        throw rejected("this is cluster %s, not %s", clusterId, request.getClusterId());
      }
      survivors.requireDeclaredLost(request.getLostList());
      MetadataCommand command =
          MetadataCommands.lossAccepted(
              id, member, survivor.getTerm(), assignment.lastGeneration(), notice);
      if (id.isMetadata()) {
        recoverMetadata(member.broker(), command);
      } else {
        submit(command);
      }
    }
    return RecoverGroupResponse.newBuilder()
        .addAllHeld(assignment.replicas().stream().map(survivors::describe).toList())
        .setChosen(member.broker())
        .setText(notice)
        .build();
  }

  /** A damaged metadata replica cannot tell the members, because it has not loaded its state. */
  private PartitionEntry firstMetadataMembers() {
    ReplicaSpec spec =
        replicas.views().stream()
            .filter(view -> view.spec().name().equals(RaftGroupId.METADATA_NAME))
            .filter(view -> view.repair() != null)
            .map(ReplicaManager.View::spec)
            .findAny()
            .orElseThrow(
                () ->
                    rejected(
                        "broker %d does not know the members of the metadata group", brokerId));
    var anyDirectory = new UUID(0, 1);
    return new PartitionEntry(
        Stream.concat(
                Stream.of(spec.self()),
                spec.initialVoters().stream().filter(voter -> voter.broker() != brokerId))
            .map(each -> new ReplicaEntry(each.broker(), anyDirectory, each.generation(), true))
            .toList());
  }

  /** Forces local leadership first, because the metadata group must commit its own recovery. */
  private void recoverMetadata(int survivor, MetadataCommand command) {
    if (survivor != brokerId) {
      throw rejected("broker %d has the newest metadata; use --broker %d", survivor, survivor);
    }
    raftGroups.freezeMetadataMembers(true);
    try {
      long startNanos = Platform.current().nanoTime();
      while (!(leadsMetadataAlone() && metadataGroup.isReady())) {
        Replica replica = replicas.running(RaftGroupId.METADATA_NAME);
        if (replica == null) {
          replicas.forceStart(RaftGroupId.METADATA_NAME);
        } else {
          replica.becomeOnlyMember();
        }
        if (!pause(startNanos, ELECTION_TIMEOUT_MILLIS)) {
          throw rejected("broker %d did not become the metadata leader; see its log", brokerId);
        }
      }
      // Skip producer ids that lost entries may have allocated. If one were reused, the new
      // producer's first batch would be dropped as a duplicate.
      submit(MetadataCommands.allocateProducerIds(brokerId, Integer.MAX_VALUE));
      submit(command);
    } finally {
      raftGroups.freezeMetadataMembers(false);
    }
  }

  private boolean leadsMetadataAlone() {
    Replica replica = replicas.running(RaftGroupId.METADATA_NAME);
    RaftGroupMembers members = replica == null ? null : replica.groupMembers();
    return members != null && members.voters().size() == 1;
  }

  private void submit(MetadataCommand command) {
    MetadataResult result =
        Platform.current().join(metadata.submit(command, COMMAND_TIMEOUT_MILLIS));
    MetadataResults.status(result).throwIfFailed();
  }

  /** Returns the state of each reachable replica on another broker, ordered by broker id. */
  private Map<Integer, ReplicaStateResponse> queryPeers(RaftGroupId id, PartitionEntry assignment) {
    Set<Integer> brokers = new TreeSet<>();
    assignment.replicas().forEach(replica -> brokers.add(replica.broker()));
    brokers.remove(brokerId);
    return Platform.current().join(raftGroups.queryReplicas(id, brokers));
  }

  /** Resolves a partition, or the metadata group if the topic name is empty. */
  private RaftGroupId resolve(String topicName, int partition) {
    if (topicName.isEmpty()) {
      return RaftGroupId.METADATA;
    }
    TopicEntry topic = metadata.state().topic(topicName);
    if (topic == null) {
      throw new MillraceException(
          ErrorCode.UNKNOWN_TOPIC, "topic " + topicName + " does not exist; see `topic list`");
    }
    if (topic.partition(partition) == null) {
      int last = topic.partitions().size() - 1;
      throw new MillraceException(
          ErrorCode.UNKNOWN_PARTITION,
          "topic " + topicName + " has partitions 0 to " + last + ", not " + partition);
    }
    return new RaftGroupId(topic.id(), partition);
  }

  private String nameOf(RaftGroupId id) {
    return metadata.state().nameOf(id);
  }

  /** Sleeps for one poll interval, or returns false if the timeout has elapsed. */
  private static boolean pause(long startNanos, long timeoutMillis) {
    if (Platform.current().nanoTime() - startNanos > TimeUnit.MILLISECONDS.toNanos(timeoutMillis)) {
      return false;
    }
    try {
      Platform.current().sleep(TimeUnit.MILLISECONDS.toNanos(POLL_MILLIS));
      return true;
    } catch (InterruptedException e) {
      throw interrupted();
    }
  }

  private static MillraceException interrupted() {
    Thread.currentThread().interrupt();
    return new MillraceException(ErrorCode.SHUTTING_DOWN, "the broker is shutting down");
  }

  static MillraceException rejected(String format, Object... args) {
    return new MillraceException(ErrorCode.REJECTED, String.format(Locale.ROOT, format, args));
  }
}
