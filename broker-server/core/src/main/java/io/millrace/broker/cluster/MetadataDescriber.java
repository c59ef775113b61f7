package io.millrace.broker.cluster;

import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.AcceptedLoss;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.PossibleLoss;
import io.millrace.protocol.message.ReplicaInfo;
import io.millrace.protocol.message.ReplicaMembership;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.protocol.message.TopicInfo;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;

/** Serves metadata requests from the local state. Thread-safe. */
final class MetadataDescriber {
  /** The number of partition replicas on each broker, in one state. */
  private record Counts(MetadataState state, Map<Integer, Long> replicas) {}

  private final LocalBroker self;
  private final MetadataRaftGroup metadataGroup;
  private final LeaderDirectory leaders;
  private final BrokerLiveness liveness;

  /** Every response has these, so counting anew would make each cost as much as all topics. */
  private volatile Counts counts = new Counts(MetadataState.EMPTY, Map.of());

  MetadataDescriber(
      LocalBroker self,
      MetadataRaftGroup metadataGroup,
      LeaderDirectory leaders,
      BrokerLiveness liveness) {
    this.self = self;
    this.metadataGroup = metadataGroup;
    this.leaders = leaders;
    this.liveness = liveness;
  }

  /**
   * Returns whether this broker is receiving metadata updates. An isolated broker must not tell
   * clients that a topic does not exist.
   */
  boolean hasLeaderContact() {
    int leader = metadataGroup.leader();
    return metadataGroup.isFresh()
        || leader != 0
            && leader != self.id()
            && liveness.isReachable(leader)
            && !liveness.isSuspected(leader);
  }

  MetadataResponse describe(MetadataRequest request) {
    MetadataState state = metadataGroup.state();
    MetadataResponse.Builder response =
        MetadataResponse.newBuilder()
            .setClusterId(self.clusterId())
            .setRespondingBroker(self.id())
            .setMetadataLeader(metadataGroup.isReady() ? self.id() : metadataGroup.leader());
    ResponseContext.Builder context = ResponseContext.newBuilder().setMetadataIndex(state.index());
    long seen = request.getContext().getMetadataIndex();
    if (seen > state.index()) {
      context.setError(
          Errors.info(
              ErrorCode.NOT_READY,
              "broker %s is at metadata index %s, but the client has seen %s; retry"
                  .formatted(self.id(), state.index(), seen)));
      return response.setContext(context).build();
    }
    response.setContext(context);
    state.brokers().forEach(broker -> response.addBrokers(describe(state, broker)));
    if (state.metadataGroup() != null) {
      state.metadataGroup().replicas().forEach(r -> response.addMetadataReplicas(describe(r)));
    }
    state.losses().forEach(loss -> response.addLosses(describe(state, loss)));
    if (request.getBrokersOnly()) {
      return response.build();
    }
    if (request.getTopicsCount() == 0) {
      state.topics().forEach(topic -> response.addTopics(describe(topic)));
    }
    // A request that repeats a large topic 1,000 times must not get a million partitions back.
    for (String name : new LinkedHashSet<>(request.getTopicsList())) {
      TopicEntry topic = state.topic(name);
      response.addTopics(topic == null ? unknown(name) : describe(topic));
    }
    return response.build();
  }

  private Map<Integer, Long> replicaCounts(MetadataState state) {
    Counts known = counts;
    if (known.state != state) {
      var replicas =
          state.topics().stream()
              .flatMap(topic -> topic.partitions().stream())
              .flatMap(partition -> partition.replicas().stream())
              .collect(Collectors.groupingBy(ReplicaEntry::broker, Collectors.counting()));
      known = new Counts(state, replicas);
      counts = known;
    }
    return known.replicas;
  }

  private BrokerInfo describe(MetadataState state, BrokerEntry broker) {
    // The Raft configuration may still contain a voter that the target has dropped.
    boolean voter = metadataGroup.memberBrokers().contains(broker.id());
    if (state.metadataGroup() != null) {
      for (ReplicaEntry replica : state.metadataGroup().replicas()) {
        voter |= replica.broker() == broker.id() && replica.role() != ReplicaEntry.Role.LEARNER;
      }
    }
    return BrokerInfo.newBuilder()
        .setId(broker.id())
        .setHost(broker.host())
        .setPort(broker.port())
        .setIncarnation(broker.incarnation().toString())
        .setReachable(liveness.isReachable(broker.id()))
        .setDraining(broker.draining())
        .setReplicas(replicaCounts(state).getOrDefault(broker.id(), 0L).intValue())
        .setMetadataVoter(voter)
        .setRack(broker.rack())
        .setVersion(broker.version())
        .setKafkaAddress(Objects.toString(broker.kafkaAddress(), ""))
        .build();
  }

  private static PossibleLoss describe(MetadataState state, AcceptedLoss loss) {
    PossibleLoss.Builder described =
        PossibleLoss.newBuilder().setGroup(loss.group()).setText(loss.text());
    for (RaftGroupId key : state.raftGroupIds()) {
      if (!key.isMetadata() && key.raftGroupName().equals(loss.group())) {
        described.setTopic(state.existingTopic(key.topicId()).name()).setPartition(key.partition());
      }
    }
    return described.build();
  }

  private TopicInfo unknown(String name) {
    return TopicInfo.newBuilder()
        .setName(name)
        .setError(
            hasLeaderContact()
                ? Errors.info(ErrorCode.UNKNOWN_TOPIC, RejectedException.unknownTopic(name).text())
                : Errors.info(
                    ErrorCode.NOT_READY,
                    "broker %s cannot look up topic '%s' without a metadata leader; retry"
                        .formatted(self.id(), name)))
        .build();
  }

  TopicInfo describe(TopicEntry topic) {
    TopicInfo.Builder info =
        TopicInfo.newBuilder()
            .setName(topic.name())
            .setId(Uuids.toBytes(topic.id()))
            .setSettings(topic.settings())
            .setOverrides(topic.overrides().toBuilder().clearKafkaConfigs())
            .setPendingPartitions(topic.pendingPartitions())
            .setDurability(Durability.describe(topic));
    for (int p = 0; p < topic.settings().getPartitions(); p++) {
      LeaderDirectory.Leader leader = leaders.leader(topic.id(), p);
      PartitionInfo.Builder partition =
          PartitionInfo.newBuilder()
              .setPartition(p)
              .setLeader(leader.broker())
              .setTerm(leader.term())
              .setReassigning(topic.existingPartition(p).isChanging());
      for (ReplicaEntry replica : topic.partitions().get(p).replicas()) {
        partition.addReplicas(describe(replica));
      }
      info.addPartitions(partition);
    }
    return info.build();
  }

  private static ReplicaInfo describe(ReplicaEntry replica) {
    return ReplicaInfo.newBuilder()
        .setBroker(replica.broker())
        .setGeneration(replica.generation())
        .setIncarnation(replica.incarnation().toString())
        .setStarted(replica.started())
        .setPlace(
            switch (replica.role()) {
              case VOTER -> ReplicaMembership.REPLICA_VOTER;
              case LEAVING -> ReplicaMembership.REPLICA_LEAVING;
              case LEARNER -> ReplicaMembership.REPLICA_LEARNER;
            })
        .build();
  }
}
