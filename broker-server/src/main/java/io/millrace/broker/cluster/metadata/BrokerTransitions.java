package io.millrace.broker.cluster.metadata;

import io.millrace.broker.cluster.message.ForgetBroker;
import io.millrace.broker.cluster.message.LossAccepted;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.message.RegisterBroker;
import io.millrace.broker.cluster.message.SetDraining;
import io.millrace.broker.cluster.metadata.MetadataState.Draft;
import io.millrace.broker.cluster.metadata.MetadataState.Step;
import io.millrace.broker.cluster.metadata.ReplicaEntry.Role;
import io.millrace.common.ErrorCode;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/** What the coming and going of brokers does to a {@link MetadataState}. */
final class BrokerTransitions {

  /** More than the lost metadata can have been ahead. */
  static final long SKIPPED_BY_RECOVERY = 1_000_000_000;

  private BrokerTransitions() {}

  static Step register(MetadataState state, long index, RegisterBroker command) {
    if (command.getId() < 1 || !Uuids.isUuid(command.getIncarnation())) {
      return MetadataTransitions.refused(
          state,
          index,
          ErrorCode.REJECTED,
          "broker id " + command.getId() + " must be at least 1, with an incarnation of 16 bytes");
    }
    UUID incarnation = Uuids.of(command.getIncarnation());
    BrokerEntry known = state.broker(command.getId());
    boolean anew = known != null && !known.incarnation().equals(incarnation);
    if (anew && !command.getJoins()) {
      return MetadataTransitions.refused(
          state,
          index,
          ErrorCode.INCARNATION_MISMATCH,
          "broker "
              + command.getId()
              + " is registered with data directory "
              + known.incarnation()
              + ", not "
              + incarnation
              + ": a wiped or replaced directory cannot take its place; restore the old directory,"
              + " or use a broker id that was never used");
    }
    for (BrokerEntry other : state.brokers()) {
      if (other.id() != command.getId() && other.incarnation().equals(incarnation)) {
        return MetadataTransitions.refused(
            state,
            index,
            ErrorCode.INCARNATION_MISMATCH,
            "data directory "
                + incarnation
                + " belongs to broker "
                + other.id()
                + ", not to broker "
                + command.getId()
                + ": a copied directory cannot be a second broker");
      }
    }
    if (command.getMaxFeatureLevel() < state.featureLevel()) {
      return MetadataTransitions.refused(
          state,
          index,
          ErrorCode.UNSUPPORTED_VERSION,
          "broker "
              + command.getId()
              + " (version "
              + command.getVersion()
              + ") understands feature level "
              + command.getMaxFeatureLevel()
              + ", the cluster is at "
              + state.featureLevel()
              + ": upgrade the broker");
    }
    BrokerEntry entry =
        new BrokerEntry(
            command.getId(),
            incarnation,
            command.getHost(),
            command.getPort(),
            command.getVersion(),
            command.getMaxFeatureLevel(),
            known != null && known.draining());
    MetadataState changed =
        state.changed(
            index,
            draft -> {
              if (anew) {
                replaceAll(state, draft, known, entry);
              }
              draft.brokers.put(entry.id(), entry);
              draft.metadataGroup = inMetadataGroup(state, draft.metadataGroup, entry, command);
            });
    PartitionEntry group = changed.metadataGroup();
    ReplicaEntry own = group == null ? null : group.onBroker(entry.id());
    return new Step(
        changed,
        MetadataResult.newBuilder()
            .setIndex(index)
            .setMetadataIdx(own == null ? 0 : own.idx())
            .build());
  }

  /** Everything that the broker had in its earlier life is lost: it gets it anew. */
  private static void replaceAll(
      MetadataState state, Draft draft, BrokerEntry before, BrokerEntry now) {
    for (RaftGroupId key : state.groupKeys()) {
      draft.putGroup(key, replaced(state.group(key), before, now));
    }
    for (DeletedTopic topic : state.deleted()) {
      dropDeleted(draft, topic, before);
    }
  }

  private static void dropDeleted(Draft draft, DeletedTopic topic, BrokerEntry gone) {
    List<DeletedTopic.Remaining> left =
        topic.remaining().stream()
            .filter(r -> !r.replica().isOn(gone.id(), gone.incarnation()))
            .toList();
    if (left.isEmpty()) {
      draft.deleted.remove(topic.id());
    } else if (left.size() < topic.remaining().size()) {
      draft.deleted.put(topic.id(), new DeletedTopic(topic.id(), topic.name(), left));
    }
  }

  private static PartitionEntry replaced(
      PartitionEntry group, BrokerEntry before, BrokerEntry now) {
    List<ReplicaEntry> stay = new ArrayList<>();
    List<ReplicaEntry> leave = new ArrayList<>();
    int lastIdx = group.lastIdx();
    for (ReplicaEntry replica : group.replicas()) {
      if (replica.isLeaving() || !replica.isOn(before.id(), before.incarnation())) {
        (replica.isLeaving() ? leave : stay).add(replica);
      } else {
        stay.add(new ReplicaEntry(now.id(), now.incarnation(), ++lastIdx, false, replica.role()));
        leave.add(replica.withRole(Role.LEAVING));
      }
    }
    stay.addAll(leave);
    return group
        .withReplicas(stay)
        .withLastIdx(lastIdx)
        .withRemoved(
            group.removed().stream()
                .filter(r -> !r.isOn(before.id(), before.incarnation()))
                .toList());
  }

  /** Every broker has a replica of the metadata group: the founders vote, others learn. */
  private static PartitionEntry inMetadataGroup(
      MetadataState state, PartitionEntry group, BrokerEntry broker, RegisterBroker command) {
    if (group == null) {
      if (command.getBootstrapVotersCount() == 0) {
        return null;
      }
      group = founded(state, command.getBootstrapVotersList());
    }
    ReplicaEntry own = group.onBroker(broker.id());
    List<ReplicaEntry> replicas = new ArrayList<>(group.replicas());
    boolean founder = own != null && own.incarnation().equals(ReplicaEntry.NO_DIRECTORY);
    if (founder && !command.getJoins()) {
      return group.with(
          new ReplicaEntry(own.broker(), broker.incarnation(), own.idx(), true, own.role()));
    }
    if (founder) {
      // It was lost before the cluster ever heard of it.
      replicas.remove(own);
      replicas.add(own.withRole(Role.LEAVING));
    } else if (own != null && own.isOn(broker.id(), broker.incarnation()) && !own.isLeaving()) {
      return group;
    }
    int idx = group.lastIdx() + 1;
    replicas.add(
        0,
        new ReplicaEntry(
            broker.id(), broker.incarnation(), idx, false, founder ? Role.VOTER : Role.LEARNER));
    replicas.sort((a, b) -> Integer.compare(order(a), order(b)));
    return group.withReplicas(replicas).withLastIdx(idx);
  }

  private static int order(ReplicaEntry replica) {
    return switch (replica.role()) {
      case VOTER -> 0;
      case LEARNER -> 1;
      case LEAVING -> 2;
    };
  }

  private static PartitionEntry founded(MetadataState state, List<Integer> voters) {
    List<ReplicaEntry> founders = new ArrayList<>();
    for (int voter : voters.stream().distinct().sorted().toList()) {
      BrokerEntry known = state.broker(voter);
      founders.add(
          new ReplicaEntry(
              voter, known == null ? ReplicaEntry.NO_DIRECTORY : known.incarnation(), 0, true));
    }
    return new PartitionEntry(founders);
  }

  static Step setDraining(MetadataState state, long index, SetDraining command) {
    BrokerEntry broker = state.broker(command.getBroker());
    if (broker == null) {
      return MetadataTransitions.refused(
          state, index, ErrorCode.REJECTED, unknownText(command.getBroker()));
    }
    if (command.getDraining()) {
      String reason = whyNotWithout(state, broker.id());
      if (reason != null) {
        return MetadataTransitions.refused(state, index, ErrorCode.NOT_ENOUGH_BROKERS, reason);
      }
    }
    return new Step(
        state.changed(
            index, draft -> draft.brokers.put(broker.id(), broker.draining(command.getDraining()))),
        MetadataResults.done(index));
  }

  private static String unknownText(int broker) {
    return "there is no broker " + broker + " in this cluster; see `cluster status`";
  }

  /** Why the replicas of a broker would have no place elsewhere, or null. */
  static String whyNotWithout(MetadataState state, int leaving) {
    long stay = state.brokers().stream().filter(b -> b.id() != leaving && !b.draining()).count();
    for (TopicEntry topic : state.topics()) {
      if (topic.settings().getReplicas() > stay) {
        return "topic "
            + topic.name()
            + " has "
            + topic.settings().getReplicas()
            + " replicas, and without broker "
            + leaving
            + " only "
            + stay
            + (stay == 1 ? " broker takes" : " brokers take")
            + " replicas: add a broker first";
      }
    }
    if (stay == 0) {
      return "broker " + leaving + " is the last one of this cluster";
    }
    return null;
  }

  static Step forget(MetadataState state, long index, ForgetBroker command) {
    BrokerEntry broker = state.broker(command.getBroker());
    if (broker == null) {
      return MetadataTransitions.unchanged(state, index, MetadataResults.done(index));
    }
    if (!broker.draining()) {
      return MetadataTransitions.refused(
          state,
          index,
          ErrorCode.REJECTED,
          "broker "
              + broker.id()
              + " is a part of this cluster: `broker decommission "
              + broker.id()
              + "` moves away what it has");
    }
    if (hasReplicas(state, broker.id())) {
      return MetadataTransitions.refused(
          state,
          index,
          ErrorCode.REJECTED,
          "broker " + broker.id() + " still has replicas; see `broker decommission`");
    }
    return new Step(
        state.changed(
            index,
            draft -> {
              draft.brokers.remove(broker.id());
              for (RaftGroupId key : state.groupKeys()) {
                draft.putGroup(key, forgotten(state.group(key), broker));
              }
              state.deleted().forEach(topic -> dropDeleted(draft, topic, broker));
            }),
        MetadataResults.done(index));
  }

  private static PartitionEntry forgotten(PartitionEntry group, BrokerEntry broker) {
    List<ReplicaEntry> replicas = new ArrayList<>(group.replicas());
    replicas.replaceAll(r -> r.broker() == broker.id() ? r.withRole(Role.LEAVING) : r);
    return group
        .withReplicas(replicas)
        .withRemoved(group.removed().stream().filter(r -> r.broker() != broker.id()).toList());
  }

  /** A learner of the metadata group is none that keeps a broker. */
  static boolean hasReplicas(MetadataState state, int broker) {
    for (RaftGroupId key : state.groupKeys()) {
      for (ReplicaEntry replica : state.group(key).replicas()) {
        if (replica.broker() == broker && !(key.isMetadata() && replica.role() == Role.LEARNER)) {
          return true;
        }
      }
    }
    return false;
  }

  static Step lossAccepted(MetadataState state, long index, LossAccepted command) {
    RaftGroupId key = RaftGroupId.of(command.getTopicId(), command.getPartition());
    if (key == null || state.group(key) == null) {
      return MetadataTransitions.refused(
          state, index, ErrorCode.UNKNOWN_PARTITION, "there is no such partition any more");
    }
    AcceptedLoss loss = new AcceptedLoss(index, key.groupName(), command.getText());
    if (command.getClear()) {
      return new Step(
          state.changed(
              index, draft -> draft.losses.removeIf(each -> each.group().equals(loss.group()))),
          MetadataResults.done(index));
    }
    ReplicaEntry survivor =
        state.group(key).replica(command.getSurvivor().getBroker(), command.getSurvivor().getIdx());
    if (survivor == null) {
      return MetadataTransitions.refused(
          state,
          index,
          ErrorCode.REJECTED,
          key
              + " has no such replica on broker "
              + command.getSurvivor().getBroker()
              + " any more");
    }
    if (!key.isMetadata() && state.group(key).lastIdx() != command.getLastIdx()) {
      // Perhaps it was recovered already: once more, and its new members would be cut off.
      return MetadataTransitions.refused(
          state,
          index,
          ErrorCode.REJECTED,
          key + " has got other replicas since that was decided: look at it again");
    }
    // The metadata group leads again before this can be committed, and is not to do it once more.
    RaftMember alone = key.isMetadata() ? null : RaftMember.of(survivor);
    long skipped = key.isMetadata() ? SKIPPED_BY_RECOVERY : 0;
    return new Step(
        state.changed(
            index + skipped,
            draft -> {
              draft.skipped += skipped;
              // A leader of before that has not noticed yet changes nothing any more; and the
              // survivor begins with the term that it has seen, whatever the lost ones had claimed.
              draft.putGroup(
                  key,
                  aloneWith(state, state.group(key), survivor)
                      .withSoleSurvivor(alone)
                      .withChangeTerm(command.getTerm()));
              draft.losses.add(loss);
            }),
        MetadataResults.done(index + skipped));
  }

  /**
   * One replica stays; in the place of each other one comes a new one, on the same broker. An old
   * one that comes back has no name any more: it is set aside, and never a vote in the old group.
   */
  private static PartitionEntry aloneWith(
      MetadataState state, PartitionEntry group, ReplicaEntry survivor) {
    List<ReplicaEntry> replicas = new ArrayList<>();
    replicas.add(survivor.withRole(Role.VOTER));
    boolean replacesVoter = survivor.role() == Role.LEARNER;
    int lastIdx = group.lastIdx();
    boolean survivorWanted = !survivor.isLeaving();
    for (ReplicaEntry other : group.replicas()) {
      BrokerEntry broker = state.broker(other.broker());
      boolean place = !other.isLeaving() && other.broker() != survivor.broker();
      if (place && broker != null && (survivorWanted || replicas.size() < group.voters().size())) {
        boolean replaced = replacesVoter && other.role() == Role.VOTER;
        replacesVoter &= !replaced;
        Role in = replaced ? Role.LEARNER : other.role();
        replicas.add(new ReplicaEntry(broker.id(), broker.incarnation(), ++lastIdx, false, in));
      }
    }
    replicas.sort((a, b) -> Integer.compare(order(a), order(b)));
    return group.withReplicas(replicas).withLastIdx(lastIdx).withPreviousBrokers(List.of());
  }
}
