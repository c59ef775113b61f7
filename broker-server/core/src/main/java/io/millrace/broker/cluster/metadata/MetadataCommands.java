package io.millrace.broker.cluster.metadata;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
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
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.PartitionTarget;
import io.millrace.broker.cluster.message.PublishPartitions;
import io.millrace.broker.cluster.message.ReplicaReport;
import io.millrace.broker.cluster.message.ReplicasLeft;
import io.millrace.broker.cluster.message.SetDemoted;
import io.millrace.broker.cluster.message.SetDraining;
import io.millrace.broker.cluster.message.SetFeatureLevel;
import io.millrace.broker.cluster.message.SetTargets;
import io.millrace.broker.cluster.metadata.state.MetadataImages;
import io.millrace.broker.cluster.metadata.state.MetadataPart;
import io.millrace.broker.cluster.metadata.state.MetadataParts;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.raft.RaftMember;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/** Factory methods for {@link MetadataCommand}. */
public final class MetadataCommands {

  private MetadataCommands() {}

  /** Encodes a command as a log entry. */
  static ByteBuffer toBatch(MetadataCommand command) {
    return ControlBatch.encode(ControlType.METADATA, command);
  }

  /** Wraps the command of a module's {@link MetadataPart}. */
  public static MetadataCommand ofPart(Message command) {
    return MetadataCommand.newBuilder().setUnknownFields(MetadataParts.asFields(command)).build();
  }

  /**
   * Unwraps a module's part of a {@link MetadataCommand} or a {@link MetadataImage}. No field of
   * the result is set if the message has no such part.
   *
   * @throws RejectedException if the part is malformed
   */
  public static <M extends Message> M toPart(Message message, Parser<M> parser) {
    try {
      return parser.parseFrom(message.getUnknownFields().toByteString());
    } catch (InvalidProtocolBufferException e) {
      throw new RejectedException("the command is malformed: %s", e.getMessage());
    }
  }

  /** Replaces a module's part of an image. */
  public static void setPart(MetadataImage.Builder image, Message part) {
    var fields = image.getUnknownFields().toBuilder();
    part.getDescriptorForType().getFields().forEach(field -> fields.clearField(field.getNumber()));
    image.setUnknownFields(fields.mergeFrom(MetadataParts.asFields(part)).build());
  }

  /**
   * Assigns Raft groups to brokers, listed with the preferred leader first.
   *
   * @throws IllegalArgumentException if a broker is not registered
   */
  public static MetadataCommand setTargets(
      MetadataState state, Map<RaftGroupId, List<Integer>> brokersByGroup) {
    SetTargets.Builder targets = SetTargets.newBuilder();
    for (var entry : brokersByGroup.entrySet()) {
      targets.addTargets(target(entry.getKey()).addAllReplicas(assign(state, entry.getValue())));
    }
    return MetadataCommand.newBuilder().setSetTargets(targets).build();
  }

  /** Like {@link #setTargets}, but a partition may also get another odd number of replicas. */
  public static MetadataCommand resize(
      MetadataState state, Map<RaftGroupId, List<Integer>> brokersByGroup) {
    MetadataCommand.Builder command = setTargets(state, brokersByGroup).toBuilder();
    command.getSetTargetsBuilder().setResize(true);
    return command.build();
  }

  /** Pairs each broker id with its registered data directory. */
  public static List<AssignedReplica> assign(MetadataState state, List<Integer> brokers) {
    List<AssignedReplica> replicas = new ArrayList<>();
    for (int id : brokers) {
      if (state.broker(id) == null) {
        throw new IllegalArgumentException("there is no broker " + id + " in this cluster");
      }
      ByteString incarnation = Uuids.toBytes(state.existingBroker(id).incarnation());
      replicas.add(AssignedReplica.newBuilder().setBroker(id).setIncarnation(incarnation).build());
    }
    return replicas;
  }

  private static PartitionTarget.Builder target(RaftGroupId key) {
    return PartitionTarget.newBuilder().setTopicId(key.topicBytes()).setPartition(key.partition());
  }

  /** Cancels the reassignment of the given groups, or of all groups if none is given. */
  public static MetadataCommand cancelTargets(Collection<RaftGroupId> groups) {
    SetTargets.Builder targets = SetTargets.newBuilder().setCancel(true);
    groups.forEach(key -> targets.addTargets(target(key)));
    return MetadataCommand.newBuilder().setSetTargets(targets).build();
  }

  public static MetadataCommand claimChanges(int broker, Map<RaftGroupId, Long> terms) {
    ClaimChanges.Builder claims = ClaimChanges.newBuilder().setBroker(broker);
    terms.forEach((key, term) -> claims.addGroups(groupTerm(key, term)));
    return MetadataCommand.newBuilder().setClaimChanges(claims).build();
  }

  /** Reports the replicas that have left a Raft configuration, and the voters that it has now. */
  public static MetadataCommand replicasLeft(
      int broker,
      RaftGroupId key,
      long term,
      Collection<ReplicaEntry> replicas,
      Collection<RaftMember> voters) {
    ReplicasLeft.Builder left =
        ReplicasLeft.newBuilder().setBroker(broker).setGroup(groupTerm(key, term));
    replicas.forEach(replica -> left.addReplicas(MetadataImages.nameOf(replica.member())));
    voters.forEach(voter -> left.addVoters(MetadataImages.nameOf(voter)));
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
    var change = SetDraining.newBuilder().setBroker(broker).setDraining(draining);
    return MetadataCommand.newBuilder().setSetDraining(change).build();
  }

  public static MetadataCommand setDemoted(int broker, boolean demoted) {
    var change = SetDemoted.newBuilder().setBroker(broker).setDemoted(demoted);
    return MetadataCommand.newBuilder().setSetDemoted(change).build();
  }

  public static MetadataCommand forgetBroker(int broker) {
    var forget = ForgetBroker.newBuilder().setBroker(broker);
    return MetadataCommand.newBuilder().setForgetBroker(forget).build();
  }

  /**
   * Recovers a Raft group from a single replica.
   *
   * @param term highest term that the survivor has seen
   * @param lastGeneration the group's {@link PartitionEntry#lastGeneration} when the survivor was
   *     chosen
   */
  public static MetadataCommand lossAccepted(
      RaftGroupId key, RaftMember survivor, long term, int lastGeneration, String text) {
    return loss(
        key,
        LossAccepted.newBuilder()
            .setText(text)
            .setTerm(term)
            .setLastGeneration(lastGeneration)
            .setSurvivor(MetadataImages.nameOf(survivor)));
  }

  public static MetadataCommand clearLoss(RaftGroupId key) {
    return loss(key, LossAccepted.newBuilder().setClear(true));
  }

  private static MetadataCommand loss(RaftGroupId key, LossAccepted.Builder loss) {
    return MetadataCommand.newBuilder()
        .setLossAccepted(loss.setTopicId(key.topicBytes()).setPartition(key.partition()))
        .build();
  }

  /** Creates a topic. The metadata leader adds the replica placement. */
  public static MetadataCommand createTopic(String name, UUID id, TopicSettings settings) {
    return MetadataCommand.newBuilder()
        .setCreateTopic(
            CreateTopic.newBuilder().setName(name).setId(Uuids.toBytes(id)).setSettings(settings))
        .build();
  }

  /** Deletes a topic. If {@code id} is empty, the metadata leader looks it up by name. */
  public static MetadataCommand deleteTopic(String name, ByteString id) {
    var delete = DeleteTopic.newBuilder().setName(name).setId(id);
    return MetadataCommand.newBuilder().setDeleteTopic(delete).build();
  }

  /** Alters a topic. If {@code id} is empty, the metadata leader looks it up by name. */
  public static MetadataCommand alterTopic(String name, ByteString id, TopicChanges changes) {
    var alter = AlterTopic.newBuilder().setName(name).setId(id).setChanges(changes);
    return MetadataCommand.newBuilder().setAlterTopic(alter).build();
  }

  public static MetadataCommand publishPartitions(UUID topicId, int count, long liftedSeal) {
    var publish =
        PublishPartitions.newBuilder()
            .setTopicId(Uuids.toBytes(topicId))
            .setPartitionCount(count)
            .setLiftedSeal(liftedSeal);
    return MetadataCommand.newBuilder().setPublishPartitions(publish).build();
  }

  public static MetadataCommand replicasStarted(
      int broker, UUID incarnation, Collection<ReplicaId> replicas) {
    var started = report(broker, incarnation, replicas);
    return MetadataCommand.newBuilder().setReplicasStarted(started).build();
  }

  public static MetadataCommand replicasRemoved(
      int broker, UUID incarnation, Collection<ReplicaId> replicas) {
    var removed = report(broker, incarnation, replicas);
    return MetadataCommand.newBuilder().setReplicasRemoved(removed).build();
  }

  public static MetadataCommand replicasLost(
      int broker, UUID incarnation, Collection<ReplicaId> replicas) {
    var lost = report(broker, incarnation, replicas);
    return MetadataCommand.newBuilder().setReplicasLost(lost).build();
  }

  public static MetadataCommand allocateProducerIds(int broker, int count) {
    var allocate = AllocateProducerIds.newBuilder().setBroker(broker).setCount(count);
    return MetadataCommand.newBuilder().setAllocateProducerIds(allocate).build();
  }

  public static MetadataCommand setFeatureLevel(int level) {
    var change = SetFeatureLevel.newBuilder().setLevel(level);
    return MetadataCommand.newBuilder().setSetFeatureLevel(change).build();
  }

  private static ReplicaReport.Builder report(
      int broker, UUID incarnation, Collection<ReplicaId> replicas) {
    return ReplicaReport.newBuilder()
        .setBroker(broker)
        .setIncarnation(Uuids.toBytes(incarnation))
        .addAllReplicas(replicas.stream().map(ReplicaId::toKey).toList());
  }
}
