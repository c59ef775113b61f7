package io.millrace.broker.cluster.metadata.state;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.cluster.message.BrokerImage;
import io.millrace.broker.cluster.message.DeletedTopicImage;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.PartitionImage;
import io.millrace.broker.cluster.message.RemainingReplica;
import io.millrace.broker.cluster.message.ReplicaImage;
import io.millrace.broker.cluster.message.ReplicaName;
import io.millrace.broker.cluster.message.TargetRole;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry.Role;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.raft.RaftMember;
import java.util.List;
import java.util.Objects;

/** Converts a {@link MetadataState} to and from its checkpoint image. Lists are sorted by key. */
public final class MetadataImages {

  private MetadataImages() {}

  public static MetadataImage toImage(MetadataState state) {
    MetadataImage.Builder image =
        MetadataImage.newBuilder()
            .setIndex(state.index())
            .setSkipped(state.skipped())
            .setFeatureLevel(state.featureLevel())
            .setNextProducerId(state.nextProducerId());
    state.brokers().forEach(broker -> image.addBrokers(toImage(broker)));
    state.topics().forEach(topic -> image.addTopics(toImage(topic)));
    state.deleted().forEach(topic -> image.addDeleted(toImage(topic)));
    state.groups().values().forEach(group -> image.addGroups(group.toImage()));
    state.parts().addTo(image);
    if (state.metadataGroup() != null) {
      image.setMetadataGroup(toImage(state.metadataGroup()));
    }
    for (AcceptedLoss loss : state.losses()) {
      image.addLossesBuilder().setIndex(loss.index()).setGroup(loss.group()).setText(loss.text());
    }
    return image.build();
  }

  public static MetadataImage parse(ByteString image) {
    try {
      return MetadataImage.parseFrom(image);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalArgumentException(
          "metadata image of " + image.size() + " bytes is not readable", e);
    }
  }

  static MetadataState toState(MetadataImage image, MetadataParts parts)
      throws InvalidProtocolBufferException {
    MetadataState.Draft draft = new MetadataState.Draft();
    draft.index = image.getIndex();
    draft.skipped = image.getSkipped();
    draft.featureLevel = image.getFeatureLevel();
    draft.nextProducerId = image.getNextProducerId();
    image.getBrokersList().forEach(b -> draft.brokers.put(b.getId(), of(b)));
    image.getTopicsList().forEach(t -> draft.putTopic(of(t)));
    image.getDeletedList().forEach(d -> draft.deleted.put(Uuids.of(d.getId()), of(d)));
    image.getGroupsList().forEach(g -> draft.groups.put(g.getGroup(), ConsumerGroupEntry.of(g)));
    draft.parts = parts.restore(image);
    if (image.hasMetadataGroup()) {
      draft.metadataGroup = of(image.getMetadataGroup());
    }
    image
        .getLossesList()
        .forEach(l -> draft.losses.add(new AcceptedLoss(l.getIndex(), l.getGroup(), l.getText())));
    return draft.build();
  }

  private static BrokerImage toImage(BrokerEntry broker) {
    return BrokerImage.newBuilder()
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
        .setDraining(broker.draining())
        .setDemoted(broker.demoted())
        .setMaxPartitions(broker.maxPartitions())
        .build();
  }

  private static BrokerEntry of(BrokerImage image) {
    return new BrokerEntry(
        image.getId(),
        Uuids.of(image.getIncarnation()),
        image.getHost(),
        image.getPort(),
        image.getVersion(),
        image.getMaxFeatureLevel(),
        image.getDraining(),
        image.getDemoted(),
        ClientAddresses.parse(
            image.getKafkaAddress(), image.getForwardedAddress(), image.getKafkaForwardedAddress()),
        image.getRack(),
        image.getMaxPartitions());
  }

  private static TopicImage toImage(TopicEntry topic) {
    TopicImage.Builder image =
        TopicImage.newBuilder()
            .setName(topic.name())
            .setId(Uuids.toBytes(topic.id()))
            .setOverrides(topic.overrides())
            .setCreatedIndex(topic.createdIndex())
            .addAllPreviousCounts(topic.previousCounts())
            .setLiftedSeal(topic.liftedSeal())
            .setRestoredMillis(topic.restoredMillis());
    for (PartitionEntry partition : topic.partitions()) {
      image.addPartitions(toImage(partition));
    }
    return image.build();
  }

  private static PartitionImage toImage(PartitionEntry partition) {
    PartitionImage.Builder image = PartitionImage.newBuilder();
    partition.replicas().forEach(replica -> image.addReplicas(toImage(replica)));
    if (!partition.initialVoters().equals(brokersOf(partition.replicas()))) {
      image.addAllInitialVoters(partition.initialVoters());
    }
    partition.removed().forEach(replica -> image.addRemoved(toImage(replica)));
    if (partition.soleSurvivor() != null) {
      image.setSoleSurvivor(nameOf(partition.soleSurvivor()));
    }
    return image
        .setLastGeneration(partition.lastGeneration())
        .setChangeTerm(partition.changeTerm())
        .addAllPreviousBrokers(partition.previousBrokers())
        .build();
  }

  private static PartitionEntry of(PartitionImage image) {
    List<ReplicaEntry> replicas = replicas(image.getReplicasList());
    return new PartitionEntry(
        replicas,
        image.getInitialVotersCount() == 0 ? brokersOf(replicas) : image.getInitialVotersList(),
        image.getLastGeneration(),
        image.getChangeTerm(),
        image.getPreviousBrokersList(),
        replicas(image.getRemovedList()),
        image.hasSoleSurvivor()
            ? new RaftMember(
                image.getSoleSurvivor().getBroker(), image.getSoleSurvivor().getGeneration())
            : null);
  }

  private static List<Integer> brokersOf(List<ReplicaEntry> replicas) {
    return replicas.stream().map(ReplicaEntry::broker).toList();
  }

  private static List<ReplicaEntry> replicas(List<ReplicaImage> images) {
    return images.stream().map(MetadataImages::of).toList();
  }

  public static TopicEntry of(TopicImage image) {
    List<PartitionEntry> partitions =
        image.getPartitionsList().stream().map(MetadataImages::of).toList();
    return TopicEntry.of(
        image.getName(),
        Uuids.of(image.getId()),
        image.hasOldSettings()
            ? OldTopicSettings.toOverrides(image.getOldSettings())
            : image.getOverrides(),
        partitions,
        image.getCreatedIndex(),
        image.getPreviousCountsList(),
        image.getLiftedSeal(),
        image.getRestoredMillis());
  }

  private static ReplicaImage toImage(ReplicaEntry replica) {
    return ReplicaImage.newBuilder()
        .setBroker(replica.broker())
        .setIncarnation(Uuids.toBytes(replica.incarnation()))
        .setGeneration(replica.generation())
        .setStarted(replica.started())
        .setRole(
            switch (replica.role()) {
              case VOTER -> TargetRole.ROLE_VOTER;
              case LEAVING -> TargetRole.ROLE_LEAVING;
              case LEARNER -> TargetRole.ROLE_LEARNER;
            })
        .build();
  }

  private static ReplicaEntry of(ReplicaImage image) {
    return new ReplicaEntry(
        image.getBroker(),
        Uuids.of(image.getIncarnation()),
        image.getGeneration(),
        image.getStarted(),
        switch (image.getRole()) {
          case ROLE_VOTER -> Role.VOTER;
          case ROLE_LEAVING -> Role.LEAVING;
          case ROLE_LEARNER -> Role.LEARNER;
          case UNRECOGNIZED ->
              throw new IllegalArgumentException(
                  "the metadata was written by a newer broker: upgrade this one");
        });
  }

  private static DeletedTopicImage toImage(DeletedTopic topic) {
    DeletedTopicImage.Builder image =
        DeletedTopicImage.newBuilder().setId(Uuids.toBytes(topic.id())).setName(topic.name());
    for (DeletedTopic.Remaining remaining : topic.remaining()) {
      image.addRemaining(
          RemainingReplica.newBuilder()
              .setPartition(remaining.partition())
              .setReplica(toImage(remaining.replica())));
    }
    return image.build();
  }

  private static DeletedTopic of(DeletedTopicImage image) {
    return new DeletedTopic(
        Uuids.of(image.getId()),
        image.getName(),
        image.getRemainingList().stream()
            .map(r -> new DeletedTopic.Remaining(r.getPartition(), of(r.getReplica())))
            .toList());
  }

  public static ReplicaName nameOf(RaftMember member) {
    return ReplicaName.newBuilder()
        .setBroker(member.broker())
        .setGeneration(member.generation())
        .build();
  }
}
