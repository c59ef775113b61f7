package io.millrace.inspect;

import static java.util.Objects.requireNonNull;

import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaInfo;
import io.millrace.protocol.message.ReplicaMembership;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.ResyncStatus;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Compares the replicas of a partition, or of the metadata group, with their assignment. */
public final class RaftGroupView {
  /** The incarnation that the metadata holds for an initial voter until it registers. */
  private static final String UNREGISTERED = new UUID(0, 0).toString();

  private static final String CATCHING_UP = "is catching up";

  private final String topic;
  private final int partition;
  private final List<ReplicaInfo> assignment = new ArrayList<>();
  private final Map<Integer, ReplicaStatus> replicas = new TreeMap<>();
  private @Nullable Integer leaderId;

  RaftGroupView(String topic, int partition) {
    this.topic = topic;
    this.partition = partition;
  }

  void assign(List<ReplicaInfo> assigned) {
    assignment.addAll(assigned);
    // The cluster stops waiting for a missing initial voter once an operator has demoted it.
    assignment.removeIf(
        info -> neverJoined(info) && info.getPlace() == ReplicaMembership.REPLICA_LEARNER);
  }

  void add(int broker, ReplicaStatus replica) {
    replicas.put(broker, replica);
    // A deposed leader may not have noticed yet, so the highest term wins.
    if (replica.getRole() == ReplicaRole.ROLE_LEADER
        && replica.getTerm() > leader().map(ReplicaStatus::getTerm).orElse(0L)) {
      leaderId = broker;
    }
  }

  public String topic() {
    return topic;
  }

  public int partition() {
    return partition;
  }

  public boolean isMetadata() {
    return topic.equals(ClusterHealth.METADATA);
  }

  /** Returns the leader's broker id, or null if there is no leader. */
  public @Nullable Integer leaderId() {
    return leaderId;
  }

  public Optional<ReplicaStatus> leader() {
    return Optional.ofNullable(leaderId).map(replicas::get);
  }

  /** Returns the state of a broker's replica, if the broker has reported it. */
  public Optional<ReplicaStatus> replica(int broker) {
    return Optional.ofNullable(replicas.get(broker));
  }

  public long term() {
    return replicas.values().stream().mapToLong(ReplicaStatus::getTerm).max().orElse(0);
  }

  /** Returns the brokers that are assigned a vote. */
  List<Integer> voters() {
    return assignment.stream()
        .filter(info -> info.getPlace() == ReplicaMembership.REPLICA_VOTER)
        .map(ReplicaInfo::getBroker)
        .toList();
  }

  /** Returns the brokers that have a replica or should have one, in ascending order. */
  public List<Integer> brokers() {
    var brokers = new TreeSet<>(replicas.keySet());
    assignment.forEach(info -> brokers.add(info.getBroker()));
    return List.copyOf(brokers);
  }

  /**
   * Returns the lag of each of {@link #brokers} in records (metadata: entries); null if unknown.
   */
  public List<Long> lags() {
    return brokers().stream().map(replicas::get).map(this::lag).toList();
  }

  private @Nullable Long lag(ReplicaStatus replica) {
    if (replica == null || leaderId == null) {
      return null;
    }
    ToLongFunction<ReplicaStatus> end =
        isMetadata() ? ReplicaStatus::getLastIndex : ReplicaStatus::getLogEndOffset;
    // A follower can appear to be ahead, because the brokers respond at different moments.
    return Math.max(0, end.applyAsLong(replicas.get(leaderId)) - end.applyAsLong(replica));
  }

  /**
   * Estimates how many bytes of the leader's log a broker has yet to copy. If both logs start at
   * the same entry, that is the difference of their sizes. Otherwise, the missing entries are
   * assumed to have the average size. Returns 0 if either log is unknown.
   */
  public long missingBytes(int broker) {
    ReplicaStatus replica = replicas.get(broker);
    ReplicaStatus leader = leader().orElse(null);
    // A corrupt replica copies only its damaged entries.
    if (replica == null || leader == null || replica.getHealth() == ReplicaHealth.HEALTH_CORRUPT) {
      return 0;
    }
    if (!replica.hasResync() && replica.getFirstIndex() == 0) {
      return 0; // Its log is not open.
    }
    long next =
        replica.hasResync() ? replica.getResync().getNextIndex() : replica.getLastIndex() + 1;
    long entries = leader.getLastIndex() + 1 - leader.getFirstIndex();
    long missing = Math.min(entries, leader.getLastIndex() + 1 - next);
    if (missing <= 0) {
      return 0;
    }
    long estimate = Math.round((double) leader.getBytes() * missing / entries);
    if (replica.hasResync()) {
      return estimate;
    }
    long difference = leader.getBytes() - replica.getBytes();
    boolean sameStart = replica.getFirstIndex() == leader.getFirstIndex();
    return sameStart && difference > 0 ? difference : Math.max(estimate, difference);
  }

  /**
   * Returns the problems that one round of responses can show.
   *
   * @param responding the brokers that reported their status
   */
  List<String> faults(Set<Integer> responding) {
    var problems = new ArrayList<String>();
    ReplicaStatus leader = leader().orElse(null);
    if (leader == null) {
      problems.add("no leader");
    } else if (isReconfiguring(leader)) {
      String step = leader.getChange().isEmpty() ? "" : " (" + leader.getChange() + ")";
      problems.add("membership change in progress" + step);
    }
    for (int broker : brokers()) {
      String problem =
          replicas.containsKey(broker)
              ? replicaProblem(replicas.get(broker), leader)
              : whyMissing(broker, responding);
      if (problem != null) {
        problems.add("broker " + broker + " " + problem);
      }
    }
    return problems;
  }

  /**
   * Returns the progress that the group has not made since an earlier view.
   *
   * <p>One view cannot tell a busy group from a stuck one, because under load the followers always
   * trail the leader, and the leader always has uncommitted entries. So the earlier view sets fixed
   * goals, which a healthy group soon reaches however much it appends meanwhile:
   *
   * <pre>
   *           last  committed  follower   result
   * earlier    100     98         96
   * busy       140    137        131      none, although the lag has grown
   * lagging    140    137         97      the follower is catching up, since it still lacks 98
   * stuck      140     98         98      the group is not committing
   * </pre>
   *
   * @param baseline this group at the same or an earlier time
   */
  List<String> missingProgress(RaftGroupView baseline) {
    var missing = new ArrayList<String>();
    ReplicaStatus leader = leader().orElse(null);
    if (leader == null) {
      return missing;
    }
    ReplicaStatus earlier = baseline.leader().orElse(leader);
    long committed = earlier.getCommitIndex();
    if (earlier.getLastIndex() > committed && leader.getCommitIndex() <= committed) {
      missing.add(
          String.format(
              "not committing: the leader has %d entries, of which %d are committed",
              leader.getLastIndex(), leader.getCommitIndex()));
    }
    replicas.forEach(
        (broker, replica) -> {
          boolean follows = !broker.equals(leaderId) && replicaProblem(replica, leader) == null;
          if (follows && Math.min(replica.getLastIndex(), replica.getCommitIndex()) < committed) {
            missing.add("broker " + broker + " " + CATCHING_UP);
          }
        });
    return missing;
  }

  /** Returns whether a problem concerns the replica on the given broker. */
  public static boolean isAbout(int broker, String problem) {
    return problem.startsWith("broker " + broker + " ");
  }

  /** Returns whether the leader's Raft configuration differs from the assignment. */
  private boolean isReconfiguring(ReplicaStatus leader) {
    return !leader.getChange().isEmpty()
        || !memberNames(ReplicaMembership.REPLICA_LEAVING).isEmpty()
        || !memberNames(ReplicaMembership.REPLICA_VOTER).equals(Set.copyOf(leader.getMembersList()))
        || !memberNames(ReplicaMembership.REPLICA_LEARNER)
            .equals(Set.copyOf(leader.getLearnersList()));
  }

  private Set<String> memberNames(ReplicaMembership place) {
    return assignment.stream()
        .filter(info -> info.getPlace() == place)
        .map(
            info ->
                "b"
                    + info.getBroker()
                    + ":0"
                    + (info.getGeneration() == 0 ? "" : ":" + info.getGeneration()))
        .collect(Collectors.toSet());
  }

  private String whyMissing(int broker, Set<Integer> responding) {
    if (assignment.stream().anyMatch(info -> info.getBroker() == broker && neverJoined(info))) {
      return "has never joined the cluster";
    }
    return responding.contains(broker) ? "has not started its replica" : "does not respond";
  }

  private static boolean neverJoined(ReplicaInfo replica) {
    return replica.getIncarnation().equals(UNREGISTERED);
  }

  /** Returns null if the replica is healthy. */
  private @Nullable String replicaProblem(ReplicaStatus replica, @Nullable ReplicaStatus leader) {
    String reason = replica.getReason().isEmpty() ? "" : " (" + replica.getReason() + ")";
    if (replica.getHealth() != ReplicaHealth.HEALTH_OK) {
      String resync = replica.hasResync() ? ", resync: " + describe(replica.getResync()) : "";
      return replica.getHealth().name().replace("HEALTH_", "") + reason + resync;
    }
    if (replica.getRole() == ReplicaRole.ROLE_ERROR) {
      return "has failed" + reason;
    }
    if (replica.getRole() == ReplicaRole.ROLE_NONE) {
      return "is not running" + reason;
    }
    if (leader == null || replica.equals(leader)) {
      return null;
    }
    if (replica.getTerm() != leader.getTerm() || replica.getLeader() != requireNonNull(leaderId)) {
      return "does not follow the leader";
    }
    boolean knowsVoters =
        Set.copyOf(replica.getMembersList()).equals(Set.copyOf(leader.getMembersList()));
    return knowsVoters ? null : CATCHING_UP;
  }

  private static String describe(ResyncStatus resync) {
    if (resync.getFromBroker() == 0 || resync.getTargetIndex() == 0) {
      return resync.getStep();
    }
    return String.format(
        "%s from broker %d, entry %d of %d",
        resync.getStep(), resync.getFromBroker(), resync.getNextIndex(), resync.getTargetIndex());
  }

  @Override
  public String toString() {
    return isMetadata() ? topic : topic + "/" + partition;
  }
}
