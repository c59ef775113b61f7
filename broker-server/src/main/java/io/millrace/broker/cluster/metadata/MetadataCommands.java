package io.millrace.broker.cluster.metadata;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.message.AllocateProducerIds;
import io.millrace.broker.cluster.message.AlterTopic;
import io.millrace.broker.cluster.message.AssignedReplica;
import io.millrace.broker.cluster.message.ClaimChanges;
import io.millrace.broker.cluster.message.CreateTopic;
import io.millrace.broker.cluster.message.DeleteTopic;
import io.millrace.broker.cluster.message.ForgetBroker;
import io.millrace.broker.cluster.message.GroupTerm;
import io.millrace.broker.cluster.message.LossAccepted;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.PartitionTarget;
import io.millrace.broker.cluster.message.RegisterBroker;
import io.millrace.broker.cluster.message.ReplicaName;
import io.millrace.broker.cluster.message.ReplicasLeft;
import io.millrace.broker.cluster.message.ReplicasLost;
import io.millrace.broker.cluster.message.ReplicasRemoved;
import io.millrace.broker.cluster.message.ReplicasStarted;
import io.millrace.broker.cluster.message.SetDraining;
import io.millrace.broker.cluster.message.SetFeatureLevel;
import io.millrace.broker.cluster.message.SetTargets;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/** Builds metadata commands and puts them into the control batches that are the log's entries. */
public final class MetadataCommands {

  private MetadataCommands() {}

  /** The entry of a command: one control batch of type METADATA. */
  static ByteBuffer toBatch(MetadataCommand command) {
    return ControlBatch.encode(ControlType.METADATA, command);
  }

  public static MetadataCommand registerBroker(BrokerEntry broker) {
    return registerBroker(broker, false, List.of());
  }

  /**
   * @param joins its directory was made for a cluster that exists, and was never registered
   * @param bootstrapVoters of a broker that founded the cluster, else empty
   */
  public static MetadataCommand registerBroker(
      BrokerEntry broker, boolean joins, Collection<Integer> bootstrapVoters) {
    return MetadataCommand.newBuilder()
        .setRegisterBroker(
            RegisterBroker.newBuilder()
                .setId(broker.id())
                .setIncarnation(Uuids.toBytes(broker.incarnation()))
                .setHost(broker.host())
                .setPort(broker.port())
                .setVersion(broker.version())
                .setMaxFeatureLevel(broker.maxFeatureLevel())
                .setJoins(joins)
                .addAllBootstrapVoters(bootstrapVoters))
        .build();
  }

  /**
   * The replicas of groups on these brokers, the preferred leader first.
   *
   * @throws IllegalArgumentException if a broker is not registered in this state
   */
  public static MetadataCommand setTargets(
      MetadataState state, Map<RaftGroupId, List<Integer>> brokersByGroup) {
    SetTargets.Builder targets = SetTargets.newBuilder();
    brokersByGroup.forEach(
        (key, brokers) -> {
          PartitionTarget.Builder target =
              PartitionTarget.newBuilder()
                  .setTopicId(key.topicBytes())
                  .setPartition(key.partition());
          for (int id : brokers) {
            BrokerEntry broker = state.broker(id);
            if (broker == null) {
              throw new IllegalArgumentException("there is no broker " + id + " in this cluster");
            }
            target.addReplicas(
                AssignedReplica.newBuilder()
                    .setBroker(id)
                    .setIncarnation(Uuids.toBytes(broker.incarnation())));
          }
          targets.addTargets(target);
        });
    return MetadataCommand.newBuilder().setSetTargets(targets).build();
  }

  /** What these groups had before their last change; no group = all that change. */
  public static MetadataCommand cancelTargets(Collection<RaftGroupId> groups) {
    SetTargets.Builder targets = SetTargets.newBuilder().setCancel(true);
    groups.forEach(
        key ->
            targets.addTargets(
                PartitionTarget.newBuilder()
                    .setTopicId(key.topicBytes())
                    .setPartition(key.partition())));
    return MetadataCommand.newBuilder().setSetTargets(targets).build();
  }

  public static MetadataCommand claimChanges(int broker, Map<RaftGroupId, Long> terms) {
    ClaimChanges.Builder claims = ClaimChanges.newBuilder().setBroker(broker);
    terms.forEach((key, term) -> claims.addGroups(groupTerm(key, term)));
    return MetadataCommand.newBuilder().setClaimChanges(claims).build();
  }

  public static MetadataCommand replicasLeft(
      int broker, RaftGroupId key, long term, Collection<ReplicaEntry> replicas) {
    ReplicasLeft.Builder left =
        ReplicasLeft.newBuilder().setBroker(broker).setGroup(groupTerm(key, term));
    replicas.forEach(
        r -> left.addReplicas(ReplicaName.newBuilder().setBroker(r.broker()).setIdx(r.idx())));
    return MetadataCommand.newBuilder().setReplicasLeft(left).build();
  }

  private static GroupTerm groupTerm(RaftGroupId key, long term) {
    return GroupTerm.newBuilder()
        .setTopicId(key.topicBytes())
        .setPartition(key.partition())
        .setTerm(term)
        .build();
  }

  public static MetadataCommand setDraining(int broker, boolean draining) {
    return MetadataCommand.newBuilder()
        .setSetDraining(SetDraining.newBuilder().setBroker(broker).setDraining(draining))
        .build();
  }

  public static MetadataCommand forgetBroker(int broker) {
    return MetadataCommand.newBuilder()
        .setForgetBroker(ForgetBroker.newBuilder().setBroker(broker))
        .build();
  }

  /**
   * A group goes on with the log of one replica alone.
   *
   * @param term newest one that it has seen
   * @param lastIdx of the group as it was when that was decided
   */
  public static MetadataCommand lossAccepted(
      RaftGroupId key, RaftMember survivor, long term, int lastIdx, String text) {
    return loss(
        key,
        LossAccepted.newBuilder()
            .setText(text)
            .setTerm(term)
            .setLastIdx(lastIdx)
            .setSurvivor(
                ReplicaName.newBuilder().setBroker(survivor.broker()).setIdx(survivor.idx())));
  }

  public static MetadataCommand clearLoss(RaftGroupId key) {
    return loss(key, LossAccepted.newBuilder().setClear(true));
  }

  private static MetadataCommand loss(RaftGroupId key, LossAccepted.Builder loss) {
    return MetadataCommand.newBuilder()
        .setLossAccepted(loss.setTopicId(key.topicBytes()).setPartition(key.partition()))
        .build();
  }

  /** Without assignments: the leader of the metadata group chooses them. */
  public static MetadataCommand createTopic(String name, UUID id, TopicSettings settings) {
    return MetadataCommand.newBuilder()
        .setCreateTopic(
            CreateTopic.newBuilder().setName(name).setId(Uuids.toBytes(id)).setSettings(settings))
        .build();
  }

  /** With an empty id the leader of the metadata group fills in that of the present topic. */
  public static MetadataCommand deleteTopic(String name, ByteString id) {
    return MetadataCommand.newBuilder()
        .setDeleteTopic(DeleteTopic.newBuilder().setName(name).setId(id))
        .build();
  }

  /** With an empty id the leader of the metadata group fills in that of the present topic. */
  public static MetadataCommand alterTopic(String name, ByteString id, TopicChanges changes) {
    return MetadataCommand.newBuilder()
        .setAlterTopic(AlterTopic.newBuilder().setName(name).setId(id).setChanges(changes))
        .build();
  }

  public static MetadataCommand replicasStarted(
      int broker, UUID incarnation, Collection<ReplicaId> replicas) {
    ReplicasStarted.Builder started =
        ReplicasStarted.newBuilder().setBroker(broker).setIncarnation(Uuids.toBytes(incarnation));
    replicas.forEach(replica -> started.addReplicas(replica.toKey()));
    return MetadataCommand.newBuilder().setReplicasStarted(started).build();
  }

  public static MetadataCommand replicasRemoved(
      int broker, UUID incarnation, Collection<ReplicaId> replicas) {
    ReplicasRemoved.Builder removed =
        ReplicasRemoved.newBuilder().setBroker(broker).setIncarnation(Uuids.toBytes(incarnation));
    replicas.forEach(replica -> removed.addReplicas(replica.toKey()));
    return MetadataCommand.newBuilder().setReplicasRemoved(removed).build();
  }

  public static MetadataCommand replicasLost(
      int broker, UUID incarnation, Collection<ReplicaId> replicas) {
    ReplicasLost.Builder lost =
        ReplicasLost.newBuilder().setBroker(broker).setIncarnation(Uuids.toBytes(incarnation));
    replicas.forEach(replica -> lost.addReplicas(replica.toKey()));
    return MetadataCommand.newBuilder().setReplicasLost(lost).build();
  }

  public static MetadataCommand allocateProducerIds(int broker, int count) {
    return MetadataCommand.newBuilder()
        .setAllocateProducerIds(AllocateProducerIds.newBuilder().setBroker(broker).setCount(count))
        .build();
  }

  public static MetadataCommand setFeatureLevel(int level) {
    return MetadataCommand.newBuilder()
        .setSetFeatureLevel(SetFeatureLevel.newBuilder().setLevel(level))
        .build();
  }
}
