package io.millrace.broker.cluster;

import io.millrace.broker.cluster.message.AssignedReplica;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.PartitionAssignment;
import io.millrace.broker.cluster.message.RegisterBroker;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.ClientAddresses;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.raft.RaftMember;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.List;
import java.util.Objects;
import java.util.UUID;

/** Complete commands, as a leader proposes them. */
public final class Commands {

  private Commands() {}

  public static MetadataCommand register(int id) {
    return register(id, FakeCluster.incarnation(id));
  }

  public static MetadataCommand register(int id, UUID incarnation) {
    return register(broker(id, incarnation, "host" + id, 9000 + id, "1", 1));
  }

  /** Each list holds the brokers of one partition. */
  @SafeVarargs
  public static MetadataCommand create(String name, UUID id, List<Integer>... partitions) {
    return create(name, id, List.of(partitions));
  }

  public static MetadataCommand create(String name, UUID id, List<List<Integer>> partitions) {
    TopicSettings settings =
        TopicSettingsRules.withCounts(
            TopicSettings.newBuilder()
                .setPartitions(partitions.size())
                .setReplicas(partitions.isEmpty() ? 1 : partitions.get(0).size())
                .build(),
            3);
    MetadataCommand command = MetadataCommands.createTopic(name, id, settings);
    var create = command.getCreateTopic().toBuilder();
    for (List<Integer> brokers : partitions) {
      PartitionAssignment.Builder assignment = PartitionAssignment.newBuilder();
      for (int broker : brokers) {
        assignment.addReplicas(
            AssignedReplica.newBuilder()
                .setBroker(broker)
                .setIncarnation(Uuids.toBytes(FakeCluster.incarnation(broker))));
      }
      create.addAssignments(assignment);
    }
    return command.toBuilder().setCreateTopic(create).build();
  }

  public static MetadataCommand delete(String name, UUID id) {
    return MetadataCommands.deleteTopic(name, Uuids.toBytes(id));
  }

  public static MetadataCommand alter(String name, UUID id, TopicChanges changes) {
    return MetadataCommands.alterTopic(name, Uuids.toBytes(id), changes);
  }

  public static MetadataCommand started(int broker, ReplicaId... replicas) {
    return MetadataCommands.replicasStarted(
        broker, FakeCluster.incarnation(broker), List.of(replicas));
  }

  public static MetadataCommand removed(int broker, ReplicaId... replicas) {
    return MetadataCommands.replicasRemoved(
        broker, FakeCluster.incarnation(broker), List.of(replicas));
  }

  /** Registers a broker that is neither joining nor an initial voter. */
  public static MetadataCommand register(BrokerEntry broker) {
    return register(broker, false, List.of());
  }

  public static MetadataCommand register(
      BrokerEntry broker, boolean joins, List<Integer> bootstrapVoters) {
    var register =
        registration(broker).toBuilder().setJoins(joins).addAllBootstrapVoters(bootstrapVoters);
    return MetadataCommand.newBuilder().setRegisterBroker(register).build();
  }

  /** Returns what a broker says about itself. */
  public static RegisterBroker registration(BrokerEntry broker) {
    return RegisterBroker.newBuilder()
        .setId(broker.id())
        .setIncarnation(Uuids.toBytes(broker.incarnation()))
        .setHost(broker.host())
        .setPort(broker.port())
        .setKafkaAddress(Objects.toString(broker.kafkaAddress(), ""))
        .setForwardedAddress(Objects.toString(broker.addresses().forwarded(), ""))
        .setKafkaForwardedAddress(Objects.toString(broker.addresses().kafkaForwarded(), ""))
        .setRack(broker.rack())
        .setVersion(broker.version())
        .setMaxFeatureLevel(broker.maxFeatureLevel())
        .setMaxPartitions(broker.maxPartitions())
        .build();
  }

  /** Returns a broker without a Kafka listener or a partition limit. */
  public static BrokerEntry broker(
      int id, UUID incarnation, String host, int port, String version, int maxFeatureLevel) {
    int limit = BrokerEntry.UNKNOWN_LIMIT;
    return new BrokerEntry(
        id,
        incarnation,
        host,
        port,
        version,
        maxFeatureLevel,
        false,
        false,
        ClientAddresses.NONE,
        "",
        limit);
  }

  /** The report of a leader whose Raft configuration matches the target. */
  public static MetadataCommand reachedTarget(
      int broker, RaftGroupId key, long term, PartitionEntry target) {
    List<RaftMember> voters = target.voters().stream().map(ReplicaEntry::member).toList();
    return MetadataCommands.replicasLeft(broker, key, term, target.leaving(), voters);
  }
}
