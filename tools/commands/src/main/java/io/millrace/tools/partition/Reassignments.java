package io.millrace.tools.partition;

import io.millrace.client.admin.Admin;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Calls;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.PartitionMove;
import io.millrace.protocol.message.ReplicaInfo;
import io.millrace.protocol.message.ReplicaMembership;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.tools.cli.Output.Rows;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Queries the partition reassignments that are in progress. */
final class Reassignments {

  /** A partition being reassigned, with its target brokers and the brokers it is leaving. */
  record Partition(
      String topic, int partition, int leader, List<Integer> wanted, List<Integer> leaving) {
    boolean isMovedBy(PartitionMove move) {
      return move.getTopic().equals(topic) && move.getPartition() == partition;
    }
  }

  private Reassignments() {}

  static List<Partition> partitions(MetadataResponse metadata) {
    List<Partition> changing = new ArrayList<>();
    for (TopicInfo topic : metadata.getTopicsList()) {
      for (PartitionInfo partition : topic.getPartitionsList()) {
        if (partition.getReassigning()) {
          changing.add(
              new Partition(
                  topic.getName(),
                  partition.getPartition(),
                  partition.getLeader(),
                  brokers(partition, ReplicaMembership.REPLICA_VOTER),
                  brokers(partition, ReplicaMembership.REPLICA_LEAVING)));
        }
      }
    }
    return changing;
  }

  /** Returns the partition's target brokers, or an empty list if it does not exist. */
  static List<Integer> wanted(MetadataResponse metadata, String topic, int partition) {
    return metadata.getTopicsList().stream()
        .filter(each -> each.getName().equals(topic))
        .flatMap(each -> each.getPartitionsList().stream())
        .filter(each -> each.getPartition() == partition)
        .flatMap(each -> brokers(each, ReplicaMembership.REPLICA_VOTER).stream())
        .toList();
  }

  private static List<Integer> brokers(PartitionInfo partition, ReplicaMembership place) {
    return partition.getReplicasList().stream()
        .filter(replica -> replica.getPlace() == place)
        .map(ReplicaInfo::getBroker)
        .toList();
  }

  /** Builds a table with the progress reported by each partition's leader. */
  static Rows rows(Admin admin, List<Partition> changing, Duration timeout)
      throws InterruptedException {
    Map<Integer, Map<String, String>> progressByLeader = new HashMap<>();
    var rows = Rows.of("topic", "partition", "leader", "brokers", "leaving", "state");
    for (Partition each : changing) {
      Map<String, String> texts = progressByLeader.get(each.leader());
      if (texts == null) {
        texts = each.leader() == 0 ? Map.of() : progressOf(admin, each.leader(), timeout);
        progressByLeader.put(each.leader(), texts);
      }
      String text = texts.get(each.topic() + "/" + each.partition());
      rows.add(
          each.topic(),
          each.partition(),
          each.leader() == 0 ? null : each.leader(),
          each.wanted(),
          each.leaving(),
          text == null || text.isEmpty() ? each.leader() == 0 ? "no leader" : "pending" : text);
    }
    return rows;
  }

  private static Map<String, String> progressOf(Admin admin, int broker, Duration timeout)
      throws InterruptedException {
    Map<String, String> texts = new HashMap<>();
    BrokerStatusResponse status;
    try {
      status = Calls.await(ClusterOperations.of(admin).brokerStatus(broker), timeout);
    } catch (MillraceException e) {
      return Map.of(); // The leader just failed; its partitions are shown as pending.
    }
    for (ReplicaStatus replica : status.getReplicasList()) {
      texts.put(replica.getTopic() + "/" + replica.getPartition(), replica.getChange());
    }
    return texts;
  }
}
