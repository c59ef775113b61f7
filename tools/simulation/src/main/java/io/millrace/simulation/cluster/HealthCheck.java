package io.millrace.simulation.cluster;

import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.RejectedException;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BrokerStatusRequest;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.EntriesDigest;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionDigestsRequest;
import io.millrace.protocol.message.PartitionDigestsResponse;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.tools.fault.Violation;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Waits until a cluster without faults has repaired itself, and compares its replicas. */
final class HealthCheck {

  private static final double MAX_RECOVERY_SECONDS = 120;

  private final Run run;
  private final Client client;

  /** The index that each Raft group had committed at the first look. All replicas must reach it. */
  private final Map<String, Long> targets = new HashMap<>();

  HealthCheck(Run run, Client client) {
    this.run = run;
    this.client = client;
  }

  void await() {
    retry(this::healthyGroups);
    // A resync alone can reach the first targets. Only working replication reaches the second ones.
    client.sleep(500);
    targets.clear();
    retry(() -> healthyGroups().forEach(this::compareEntries));
  }

  private void retry(Runnable check) {
    double start = run.history.seconds();
    while (true) {
      try {
        check.run();
        return;
      } catch (MillraceException problem) {
        run.checker.check(
            run.history.seconds() - start < MAX_RECOVERY_SECONDS,
            Violation.UNAVAILABLE,
            "the cluster has not recovered since %.3f s: %s",
            start,
            problem.text());
        client.sleep(500);
      }
    }
  }

  /** Returns the replicas of each Raft group by broker, or throws if one is not healthy. */
  private Collection<Map<Integer, ReplicaStatus>> healthyGroups() {
    Map<String, Map<Integer, ReplicaStatus>> groups = new TreeMap<>();
    int partitions = 0;
    for (SimulatedBroker broker : run.brokers) {
      MetadataResponse metadata =
          client.call(broker.id(), ApiKind.METADATA, MetadataRequest.newBuilder());
      var all =
          metadata.getTopicsList().stream()
              .flatMap(topic -> topic.getPartitionsList().stream())
              .toList();
      require(
          metadata.getBrokersCount() == run.brokers.size(), "%s does not know all brokers", broker);
      require(all.stream().noneMatch(PartitionInfo::getReassigning), "replicas are still moving");
      partitions = Math.max(partitions, all.size());
      BrokerStatusResponse status =
          client.call(broker.id(), ApiKind.BROKER_STATUS, BrokerStatusRequest.newBuilder());
      for (ReplicaStatus replica : status.getReplicasList()) {
        groups
            .computeIfAbsent(replica.getGroup(), name -> new TreeMap<>())
            .put(broker.id(), replica);
      }
    }
    require(groups.size() > partitions, "some partitions have no replica");
    groups.forEach(this::checkMembers);
    return groups.values();
  }

  private void checkMembers(String group, Map<Integer, ReplicaStatus> replicas) {
    Set<String> members =
        replicas.values().stream().map(ReplicaStatus::getReplica).collect(Collectors.toSet());
    String topic = replicas.values().iterator().next().getTopic();
    int expected =
        group.equals(RaftGroupId.METADATA_NAME) ? run.brokers.size() : run.replicasOf(topic);
    targets.putIfAbsent(
        group,
        replicas.values().stream().mapToLong(ReplicaStatus::getCommitIndex).max().orElseThrow());
    replicas.forEach(
        (broker, replica) -> {
          String name = nameOf(replica) + " on broker " + broker;
          require(
              replica.getReason().isEmpty(),
              "%s: %s; %s",
              name,
              replica.getReason(),
              replica.getResync().getStep());
          require(
              members.size() == expected && members.equals(Set.copyOf(replica.getMembersList())),
              "%s has the members %s",
              name,
              replica.getMembersList());
          require(replica.getLeader() != 0, "%s has no leader", name);
          require(
              replica.getCommitIndex() >= targets.get(group),
              "%s stays at entry %s",
              name,
              replica.getCommitIndex());
        });
  }

  /** Each replica also reads all that it has, which makes it notice a flipped bit. */
  private void compareEntries(Map<Integer, ReplicaStatus> replicas) {
    long first =
        replicas.values().stream().mapToLong(ReplicaStatus::getFirstIndex).max().orElseThrow();
    long last =
        replicas.values().stream()
            .mapToLong(each -> Math.min(each.getCommitIndex(), each.getLastIndex()))
            .min()
            .orElseThrow();
    Set<List<EntriesDigest>> digests = new HashSet<>();
    replicas.forEach(
        (broker, replica) -> {
          digest(broker, replica, replica.getFirstIndex(), first);
          digests.add(digest(broker, replica, first, last + 1));
          if (replica.getCompacted().getBytes() > 0) {
            client.call(
                broker,
                ApiKind.PARTITION_DIGESTS,
                PartitionDigestsRequest.newBuilder()
                    .setGroup(replica.getGroup())
                    .setCompactedOffset(0));
          }
          run.checker.check(
              digests.size() == 1,
              Violation.DIVERGED,
              "the replicas of %s differ between entries %d and %d",
              nameOf(replica),
              first,
              last);
        });
  }

  private List<EntriesDigest> digest(int broker, ReplicaStatus replica, long from, long end) {
    if (from >= end) {
      return List.of();
    }
    var request =
        PartitionDigestsRequest.newBuilder()
            .setGroup(replica.getGroup())
            .setFromIndex(from)
            .setNextIndex(end)
            .setEntriesEach(Integer.MAX_VALUE);
    PartitionDigestsResponse response = client.call(broker, ApiKind.PARTITION_DIGESTS, request);
    require(
        response.getNextIndex() == end
            && response.getDigestsCount() == 1
            && response.getDigests(0).getFirstIndex() == from,
        "retention has deleted entries of %s",
        nameOf(replica));
    return response.getDigestsList();
  }

  private static String nameOf(ReplicaStatus replica) {
    return replica.getTopic().isEmpty()
        ? "the metadata"
        : replica.getTopic() + "-" + replica.getPartition();
  }

  private static void require(boolean condition, String problem, Object... arguments) {
    if (!condition) {
      throw new RejectedException(problem, arguments);
    }
  }
}
