package io.millrace.broker.cluster.metadata.transition;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.message.AllocateProducerIds;
import io.millrace.broker.cluster.message.AlterTopic;
import io.millrace.broker.cluster.message.AssignedReplica;
import io.millrace.broker.cluster.message.CreateTopic;
import io.millrace.broker.cluster.message.DeleteTopic;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.message.PartitionAssignment;
import io.millrace.broker.cluster.message.ProducerIdBlock;
import io.millrace.broker.cluster.message.PublishPartitions;
import io.millrace.broker.cluster.metadata.message.RegisterOffsets;
import io.millrace.broker.cluster.metadata.message.RemoveGroup;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.DeletedTopic;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.MetadataState.Draft;
import io.millrace.broker.cluster.metadata.state.OldTopicSettings;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.cluster.metadata.state.UsedPartitions;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/**
 * Applies metadata commands. Each transition reads the previous state and changes a draft of the
 * next one, or throws {@link RejectedException}.
 *
 * <p>All replicas must decide alike, so no transition uses a clock, a setting or chance. Limits
 * that may differ between versions are checked before proposing instead. See {@link
 * TopicSettingsRules}.
 */
public final class MetadataTransitions {

  private MetadataTransitions() {}

  /**
   * Applies the command of one log entry. The command is validated again, because the state may
   * have changed since it was proposed. A rejected command only advances the index.
   *
   * @throws IllegalArgumentException if the entry was already applied or the command is unknown
   */
  public static MetadataState.Step apply(
      MetadataState state, long entryIndex, MetadataCommand command) {
    long next = entryIndex + state.skipped();
    if (next <= state.index()) {
      throw new IllegalArgumentException(
          "cannot apply metadata entry "
              + entryIndex
              + " after entry "
              + (state.index() - state.skipped()));
    }
    try {
      Draft draft = state.draft(next);
      MetadataResult.Builder result = transition(state, draft, command);
      draft.parts = state.parts().apply(command, draft.build(), result);
      return new MetadataState.Step(draft.build(), result.setIndex(draft.index).build());
    } catch (RejectedException e) {
      return new MetadataState.Step(
          state.draft(next).build(), MetadataResults.error(next, e.code(), e.text()));
    }
  }

  private static MetadataResult.Builder transition(
      MetadataState state, Draft draft, MetadataCommand command) {
    MetadataResult.Builder result = MetadataResult.newBuilder();
    switch (command.getCommandCase()) {
      case CREATE_TOPIC -> result.setTopicId(createTopic(state, draft, command.getCreateTopic()));
      case ALTER_TOPIC -> result.setTopicId(alterTopic(state, draft, command.getAlterTopic()));
      case DELETE_TOPIC -> result.setTopicId(deleteTopic(state, draft, command.getDeleteTopic()));
      case PUBLISH_PARTITIONS -> publishPartitions(state, draft, command.getPublishPartitions());
      case ALLOCATE_PRODUCER_IDS ->
          result.setProducerIds(allocateProducerIds(draft, command.getAllocateProducerIds()));
      case SET_FEATURE_LEVEL -> setFeatureLevel(draft, command.getSetFeatureLevel().getLevel());
      case UPDATE_GROUP -> updateConsumerGroup(draft, command.getUpdateGroup());
      case REGISTER_OFFSETS -> registerOffsets(draft, command.getRegisterOffsets());
      case REMOVE_GROUP -> removeConsumerGroup(draft, command.getRemoveGroup());
      case REGISTER_BROKER ->
          result.setMetadataGeneration(
              BrokerTransitions.register(state, draft, command.getRegisterBroker()));
      case SET_DRAINING -> BrokerTransitions.setDraining(state, draft, command.getSetDraining());
      case SET_DEMOTED -> BrokerTransitions.setDemoted(state, draft, command.getSetDemoted());
      case FORGET_BROKER -> BrokerTransitions.forget(state, draft, command.getForgetBroker());
      case REPLICAS_STARTED ->
          ReplicaTransitions.started(state, draft, command.getReplicasStarted());
      case REPLICAS_REMOVED ->
          ReplicaTransitions.removed(state, draft, command.getReplicasRemoved());
      case REPLICAS_LOST -> ReplicaTransitions.lost(state, draft, command.getReplicasLost());
      case SET_TARGETS -> ReassignmentTransitions.setTargets(state, draft, command.getSetTargets());
      case CLAIM_CHANGES ->
          ReassignmentTransitions.claimChanges(state, draft, command.getClaimChanges());
      case REPLICAS_LEFT ->
          ReassignmentTransitions.replicasLeft(state, draft, command.getReplicasLeft());
      case LOSS_ACCEPTED ->
          ReassignmentTransitions.lossAccepted(state, draft, command.getLossAccepted());
      case LOWER_FLOOR ->
          result.setBestLog(ReplicaTransitions.lowerFloor(state, draft, command.getLowerFloor()));
      case IMPORT_IMAGE -> ImportTransition.apply(state, draft, command.getImportImage());
      case COMMAND_NOT_SET -> state.parts().requireKnown(command); // A module applies it.
    }
    return result;
  }

  private static ByteString createTopic(MetadataState state, Draft draft, CreateTopic command) {
    String name = command.getName();
    if (name.isEmpty() || !Uuids.isUuid(command.getId())) {
      throw new RejectedException("a topic needs a name and an id of 16 bytes");
    }
    UUID id = Uuids.of(command.getId());
    TopicEntry existing = state.topic(name);
    if (existing != null) {
      if (!existing.id().equals(id)) {
        throw existing.alreadyExists();
      }
      return command.getId(); // A duplicate of an applied command.
    }
    state.parts().checkNewTopic(name);
    if (state.topic(id) != null || state.deleted(id) != null) {
      throw new RejectedException("topic id %s was used before; choose a new one", id);
    }
    TopicSettings settings =
        command.hasOldSettings()
            ? OldTopicSettings.toOverrides(command.getOldSettings())
            : command.getSettings();
    List<PartitionEntry> partitions =
        command.getAssignmentsList().stream()
            .map(assignment -> newPartition(state, assignment, settings.getReplicas()))
            .toList();
    if (partitions.isEmpty() || partitions.size() != settings.getPartitions()) {
      throw new RejectedException(
          "topic %s has %d partitions but assignments for %d",
          name, settings.getPartitions(), partitions.size());
    }
    draft.putTopic(TopicEntry.of(name, id, settings, partitions, draft.index, List.of(), 0, 0));
    return command.getId();
  }

  /** Rejections are retriable, because the brokers may have changed since the placement. */
  private static PartitionEntry newPartition(
      MetadataState state, PartitionAssignment assignment, int replicationFactor) {
    int count = assignment.getReplicasCount();
    if (count == 0 || count != replicationFactor) {
      throw new RejectedException(
          ErrorCode.NOT_READY, "placed on %d brokers instead of %d", count, replicationFactor);
    }
    return new PartitionEntry(
        resolve(state, assignment.getReplicasList(), ErrorCode.NOT_READY).stream()
            .map(broker -> new ReplicaEntry(broker.id(), broker.incarnation(), 0, false))
            .toList());
  }

  /** Looks up the brokers of an assignment, which must be distinct and registered. */
  static List<BrokerEntry> resolve(
      MetadataState state, List<AssignedReplica> replicas, ErrorCode errorCode) {
    List<BrokerEntry> brokers = new ArrayList<>();
    for (AssignedReplica replica : replicas) {
      int id = replica.getBroker();
      if (!state.isRegistered(id, replica.getIncarnation())) {
        throw new RejectedException(
            errorCode, "broker %d is not registered with the assigned data directory; retry", id);
      }
      if (brokers.contains(state.existingBroker(id))) {
        throw new RejectedException(errorCode, "broker %d is named twice", id);
      }
      brokers.add(state.existingBroker(id));
    }
    return brokers;
  }

  private static ByteString alterTopic(MetadataState state, Draft draft, AlterTopic command) {
    TopicEntry topic = state.topic(command.getName());
    if (topic == null || !Uuids.toBytes(topic.id()).equals(command.getId())) {
      throw RejectedException.unknownTopic(command.getName());
    }
    TopicChanges changes =
        command.hasOldChanges()
            ? OldTopicSettings.toChanges(topic, command.getOldChanges())
            : command.getChanges();
    boolean checked =
        command.getCheckedSeal() == topic.nextSeal() && topic.pendingPartitions() == 0;
    if (!checked && topic.needsKeyCheck(changes)) {
      throw new RejectedException(
          ErrorCode.INVALID_SETTING,
          "topic %s is being written to or is still growing, so compaction could keep old values of"
              + " moved keys; stop its producers and retry",
          topic.name());
    }
    if (changes.hasPartitions()) {
      topic = grow(state, topic, changes.getPartitions(), command);
    }
    TopicSettings settings = TopicSettingsRules.changed(topic.overrides(), changes);
    draft.putTopic(topic.with(settings));
    if (command.hasResized()) {
      ReassignmentTransitions.setTargets(state, draft, command.getResized());
    }
    if (changes.hasReplicas()) {
      checkResized(requireNonNull(draft.topic(topic.id())), changes.getReplicas());
    }
    return command.getId();
  }

  /**
   * Rejects a change of the replication factor that leaves a partition with another factor. The
   * leader places the replicas before it proposes the change, so its plan omits a partition that
   * was added or resized in between. The client retries, and the leader makes a new plan.
   */
  private static void checkResized(TopicEntry topic, int replicas) {
    if (topic.replicaCounts().anyMatch(count -> count != replicas)) {
      throw new RejectedException(
          ErrorCode.NOT_READY, "topic %s has changed since the placement", topic.name());
    }
  }

  private static TopicEntry grow(
      MetadataState state, TopicEntry topic, int requested, AlterTopic command) {
    int current = topic.partitions().size();
    if (requested == current) {
      return topic;
    }
    if (topic.pendingPartitions() > 0) {
      throw new RejectedException(
          "topic %s is still growing to %d partitions; retry when it has finished",
          topic.name(), current);
    }
    if (requested != current + command.getAddedCount()) {
      throw new RejectedException(
          ErrorCode.NOT_READY, "topic %s has grown since the placement", topic.name());
    }
    int replicas = topic.settings().getReplicas();
    return topic.withAdded(
        command.getAddedList().stream().map(each -> newPartition(state, each, replicas)).toList());
  }

  private static void publishPartitions(
      MetadataState state, Draft draft, PublishPartitions command) {
    TopicEntry topic = state.topic(Uuids.of(command.getTopicId()));
    int count = command.getPartitionCount();
    // A delayed duplicate must not finish a later growth.
    if (topic != null && topic.partitions().size() == count) {
      draft.putTopic(topic.published(command.getLiftedSeal()));
    }
  }

  private static ByteString deleteTopic(MetadataState state, Draft draft, DeleteTopic command) {
    TopicEntry topic = state.topic(command.getName());
    boolean idGiven = Uuids.isUuid(command.getId());
    if (topic == null && !idGiven) {
      throw RejectedException.unknownTopic(command.getName());
    }
    if (topic == null || (idGiven && !topic.id().equals(Uuids.of(command.getId())))) {
      return command.getId(); // Already deleted. A newer topic with the same name is kept.
    }
    delete(state, draft, topic);
    return Uuids.toBytes(topic.id());
  }

  /** Replaces a topic with a tombstone. */
  static void delete(MetadataState state, Draft draft, TopicEntry topic) {
    List<DeletedTopic.Remaining> remaining = new ArrayList<>();
    for (int p = 0; p < topic.partitions().size(); p++) {
      for (ReplicaEntry replica : topic.existingPartition(p).replicas()) {
        remaining.add(new DeletedTopic.Remaining(p, replica));
      }
      for (ReplicaEntry replica : topic.existingPartition(p).removed()) {
        remaining.add(new DeletedTopic.Remaining(p, replica));
      }
      String group = ReplicaId.raftGroupName(topic.id(), p);
      draft.losses.removeIf(loss -> loss.group().equals(group));
    }
    draft.removeTopic(topic);
    draft.deleted.put(topic.id(), new DeletedTopic(topic.id(), topic.name(), remaining));
    // Replicas in a lost data directory would never be reported as removed.
    draft.removeDeleted(topic.id(), r -> !state.isRegistered(r.replica()));
  }

  private static ProducerIdBlock allocateProducerIds(Draft draft, AllocateProducerIds command) {
    boolean isFirstBlock = draft.nextProducerId == MetadataState.FIRST_PRODUCER_ID;
    long first = Math.max(draft.nextProducerId, isFirstBlock ? command.getStart() : 0);
    int count = command.getCount();
    if (count < 1 || first > Long.MAX_VALUE - count) {
      throw new RejectedException("cannot allocate %d producer ids from %d", count, first);
    }
    draft.nextProducerId = first + count;
    return ProducerIdBlock.newBuilder().setFirst(first).setCount(count).build();
  }

  private static void setFeatureLevel(Draft draft, int level) {
    if (level < draft.featureLevel) {
      throw new RejectedException(
          "cannot lower the feature level from %d to %d", draft.featureLevel, level);
    }
    for (BrokerEntry broker : draft.brokers.values()) {
      BrokerTransitions.requireFeatureLevel(broker, level, ErrorCode.REJECTED);
    }
    draft.featureLevel = level;
  }

  private static void updateConsumerGroup(Draft draft, UpdateGroup command) {
    String name = command.getGroup();
    requireEpoch(draft, name, command.getExpectedEpoch());
    var group =
        requireNonNull(ConsumerGroupEntry.apply(draft.groups.get(name), draft.index, command));
    // An entry without a list must give the same state as a checkpoint from its own time.
    if (command.hasUsed()) {
      group = group.withUsed(group.used().retain(draft.namesById::containsKey));
    }
    draft.groups.put(name, group);
  }

  private static void registerOffsets(Draft draft, RegisterOffsets command) {
    ConsumerGroupEntry group = draft.groups.get(command.getGroup());
    if (group == null) {
      updateConsumerGroup(
          draft,
          UpdateGroup.newBuilder()
              .setGroup(command.getGroup())
              .setOwner(command.getOwner())
              .setTimeMillis(command.getTimeMillis())
              .setUsed(command.getUsed())
              .build());
    } else {
      UsedPartitions used = group.used().plus(UsedPartitions.of(command.getUsed()));
      draft.groups.put(group.name(), group.withUsed(used.retain(draft.namesById::containsKey)));
    }
  }

  private static void removeConsumerGroup(Draft draft, RemoveGroup command) {
    requireEpoch(draft, command.getGroup(), command.getExpectedEpoch());
    draft.groups.remove(command.getGroup());
  }

  private static void requireEpoch(Draft draft, String name, long expected) {
    ConsumerGroupEntry group = draft.groups.get(name);
    long epoch = group == null ? 0 : group.epoch();
    if (epoch != expected) {
      throw new RejectedException("group %s is at epoch %d, not %d", name, epoch, expected);
    }
  }
}
