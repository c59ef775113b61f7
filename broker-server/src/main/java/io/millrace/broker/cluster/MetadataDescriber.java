package io.millrace.broker.cluster;

import io.millrace.broker.cluster.metadata.AcceptedLoss;
import io.millrace.broker.cluster.metadata.BrokerEntry;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.MetadataTransitions;
import io.millrace.broker.cluster.metadata.RaftGroupId;
import io.millrace.broker.cluster.metadata.ReplicaEntry;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.cluster.metadata.Uuids;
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
import java.util.function.IntPredicate;

/** Answers metadata requests from local knowledge. Threads: any. */
final class MetadataDescriber {

  private final LocalBroker self;
  private final MetadataGroup group;
  private final LeaderDirectory leaders;
  private final IntPredicate reachable;
  private volatile IntPredicate seemsDown = broker -> false;

  MetadataDescriber(
      LocalBroker self, MetadataGroup group, LeaderDirectory leaders, IntPredicate reachable) {
    this.self = self;
    this.group = group;
    this.leaders = leaders;
    this.reachable = reachable;
  }

  /** See {@link ClusterMetadata#giveUpOn}. */
  void doubt(IntPredicate broker) {
    seemsDown = broker;
  }

  /**
   * Whether this broker would have heard of a new topic. One that is cut off knows an old state,
   * and a client would believe that what is not in it does not exist.
   */
  private boolean hearsOfNewTopics() {
    int leader = group.leader();
    return group.isFresh()
        || leader != 0 && leader != self.id() && reachable.test(leader) && !seemsDown.test(leader);
  }

  MetadataResponse describe(MetadataRequest request) {
    MetadataState state = group.state();
    MetadataResponse.Builder response =
        MetadataResponse.newBuilder()
            .setClusterId(self.clusterId())
            .setRespondingBroker(self.id())
            .setMetadataLeader(group.isReady() ? self.id() : group.leader());
    ResponseContext.Builder context = ResponseContext.newBuilder().setMetadataIndex(state.index());
    long seen = request.getContext().getMetadataIndex();
    if (seen > state.index()) {
      context.setError(
          Errors.info(
              ErrorCode.NOT_READY,
              "broker "
                  + self.id()
                  + " knows the metadata up to index "
                  + state.index()
                  + ", you have seen "
                  + seen
                  + ": ask another broker, or again after a moment"));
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
    for (String name : request.getTopicsList()) {
      TopicEntry topic = state.topic(name);
      response.addTopics(topic == null ? unknown(name) : describe(topic));
    }
    return response.build();
  }

  private BrokerInfo describe(MetadataState state, BrokerEntry broker) {
    int replicas = 0;
    // Its target has given the vote away before the group has.
    boolean voter = group.memberBrokers().contains(broker.id());
    for (RaftGroupId key : state.groupKeys()) {
      for (ReplicaEntry replica : state.group(key).replicas()) {
        boolean here = replica.broker() == broker.id();
        if (here && key.isMetadata()) {
          voter |= replica.role() != ReplicaEntry.Role.LEARNER;
        } else if (here) {
          replicas++;
        }
      }
    }
    return BrokerInfo.newBuilder()
        .setId(broker.id())
        .setHost(broker.host())
        .setPort(broker.port())
        .setIncarnation(broker.incarnation().toString())
        .setReachable(broker.id() == self.id() || reachable.test(broker.id()))
        .setDraining(broker.draining())
        .setReplicas(replicas)
        .setMetadataVoter(voter)
        .build();
  }

  private static PossibleLoss describe(MetadataState state, AcceptedLoss loss) {
    PossibleLoss.Builder described =
        PossibleLoss.newBuilder().setGroup(loss.group()).setText(loss.text());
    for (RaftGroupId key : state.groupKeys()) {
      if (!key.isMetadata() && key.groupName().equals(loss.group())) {
        described.setTopic(state.topic(key.topicId()).name()).setPartition(key.partition());
      }
    }
    return described.build();
  }

  private TopicInfo unknown(String name) {
    return TopicInfo.newBuilder()
        .setName(name)
        .setError(
            hearsOfNewTopics()
                ? Errors.info(ErrorCode.UNKNOWN_TOPIC, MetadataTransitions.unknownText(name))
                : Errors.info(
                    ErrorCode.NOT_READY,
                    "broker "
                        + self.id()
                        + " does not know topic '"
                        + name
                        + "', nor hear the metadata leader: ask another broker, or again after a"
                        + " moment"))
        .build();
  }

  TopicInfo describe(TopicEntry topic) {
    TopicInfo.Builder info =
        TopicInfo.newBuilder()
            .setName(topic.name())
            .setId(Uuids.toBytes(topic.id()))
            .setSettings(topic.settings())
            .setDurability(Durability.describe(topic.settings()));
    for (int p = 0; p < topic.partitions().size(); p++) {
      LeaderDirectory.Leader leader = leaders.leader(topic.id(), p);
      PartitionInfo.Builder partition =
          PartitionInfo.newBuilder()
              .setPartition(p)
              .setLeader(leader.broker())
              .setTerm(leader.term());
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
        .setIdx(replica.idx())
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
