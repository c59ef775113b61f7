package io.millrace.kafka.admin;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.cluster.Placement;
import io.millrace.broker.cluster.controller.LeaderBalancePlanner;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Failure;
import io.millrace.broker.partition.Partition;
import io.millrace.kafka.config.Changes;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.kafka.records.Partitions;
import io.millrace.protocol.message.ResponseContext;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntSupplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.AlterPartitionReassignmentsRequestData;
import org.apache.kafka.common.message.AlterPartitionReassignmentsRequestData.ReassignablePartition;
import org.apache.kafka.common.message.AlterPartitionReassignmentsRequestData.ReassignableTopic;
import org.apache.kafka.common.message.AlterPartitionReassignmentsResponseData;
import org.apache.kafka.common.message.AlterPartitionReassignmentsResponseData.ReassignablePartitionResponse;
import org.apache.kafka.common.message.AlterPartitionReassignmentsResponseData.ReassignableTopicResponse;
import org.apache.kafka.common.message.DescribeLogDirsRequestData;
import org.apache.kafka.common.message.DescribeLogDirsResponseData;
import org.apache.kafka.common.message.DescribeLogDirsResponseData.DescribeLogDirsPartition;
import org.apache.kafka.common.message.DescribeLogDirsResponseData.DescribeLogDirsResult;
import org.apache.kafka.common.message.DescribeLogDirsResponseData.DescribeLogDirsTopic;
import org.apache.kafka.common.message.ElectLeadersRequestData;
import org.apache.kafka.common.message.ElectLeadersResponseData;
import org.apache.kafka.common.message.ElectLeadersResponseData.PartitionResult;
import org.apache.kafka.common.message.ElectLeadersResponseData.ReplicaElectionResult;
import org.apache.kafka.common.message.ListPartitionReassignmentsRequestData;
import org.apache.kafka.common.message.ListPartitionReassignmentsResponseData;
import org.apache.kafka.common.message.ListPartitionReassignmentsResponseData.OngoingPartitionReassignment;
import org.apache.kafka.common.message.ListPartitionReassignmentsResponseData.OngoingTopicReassignment;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiError;

/**
 * Handles the APIs with which operators see and move replicas: log directories, reassignment and
 * preferred leader election.
 */
public record ReplicaApis(BrokerServices broker) {

  private static final int MAX_ELECTION_MILLIS = 10_000;

  public void register(ApiTable apis) {
    apis.add(ApiKeys.DESCRIBE_LOG_DIRS, 1, 4, this::describeLogDirs);
    apis.add(ApiKeys.ALTER_PARTITION_REASSIGNMENTS, 0, 1, this::reassign);
    apis.add(ApiKeys.LIST_PARTITION_REASSIGNMENTS, 0, 0, this::listReassignments);
    apis.add(ApiKeys.ELECT_LEADERS, 0, 2, this::electLeaders);
  }

  /**
   * Returns the brokers with a replica: the target first, and during a move also those that leave.
   */
  static List<Integer> brokersOf(PartitionEntry partition) {
    return partition.replicas().stream().map(ReplicaEntry::broker).distinct().toList();
  }

  /** Runs off the event loop, because a hung disk blocks the query for its free space. */
  private CompletableFuture<DescribeLogDirsResponseData> describeLogDirs(
      KafkaRequest<DescribeLogDirsRequestData> request) {
    var response = new DescribeLogDirsResponseData();
    if (!request.caller().authorize(Permission.CLUSTER_DESCRIBE, "")) {
      return completedFuture(response.setErrorCode(Errors.CLUSTER_AUTHORIZATION_FAILED.code()));
    }
    return CompletableFuture.supplyAsync(
        () -> response.setResults(List.of(describeDirectory(request.data()))), broker.diskPool());
  }

  private DescribeLogDirsResult describeDirectory(DescribeLogDirsRequestData request) {
    Path directory = broker.dataDirectory();
    var result = new DescribeLogDirsResult().setLogDir(directory.toString());
    Map<String, DescribeLogDirsTopic> topics = new TreeMap<>();
    for (Partition partition : broker.partitions().all()) {
      String name = partition.id().topicName();
      int number = partition.id().partition();
      var named = request.topics() == null ? null : request.topics().find(name);
      if (request.topics() == null || (named != null && named.partitions().contains(number))) {
        topics
            .computeIfAbsent(name, new DescribeLogDirsTopic()::setName)
            .partitions()
            .add(
                new DescribeLogDirsPartition()
                    .setPartitionIndex(number)
                    .setPartitionSize(partition.log().sizeBytes()));
      }
    }
    try {
      result.setTotalBytes(broker.disk().totalBytes(directory));
      result.setUsableBytes(broker.disk().usableBytes(directory));
    } catch (IOException e) {
      result.setErrorCode(Errors.KAFKA_STORAGE_ERROR.code());
    }
    return result.setTopics(List.copyOf(topics.values()));
  }

  private static RaftGroupId requirePartition(MetadataState state, String name, int number) {
    TopicEntry topic = state.topic(name);
    if (topic == null || topic.partition(number) == null) {
      throw Errors.UNKNOWN_TOPIC_OR_PARTITION.exception();
    }
    return new RaftGroupId(topic.id(), number);
  }

  /** Commits one move at a time, so that a large plan does not crowd out other metadata changes. */
  private CompletableFuture<AlterPartitionReassignmentsResponseData> reassign(
      KafkaRequest<AlterPartitionReassignmentsRequestData> request) {
    request.caller().require(Permission.CLUSTER_ALTER, "");
    request.caller().audit("reassign partitions");
    var response = new AlterPartitionReassignmentsResponseData().setErrorMessage(null);
    response.setAllowReplicationFactorChange(request.data().allowReplicationFactorChange());
    CompletableFuture<?> previous = completedFuture(null);
    for (ReassignableTopic topic : request.data().topics()) {
      var results = new ReassignableTopicResponse().setName(topic.name());
      response.responses().add(results);
      for (ReassignablePartition item : topic.partitions()) {
        var result = new ReassignablePartitionResponse().setPartitionIndex(item.partitionIndex());
        results.partitions().add(result);
        previous =
            previous
                .thenCompose(
                    done ->
                        Changes.attempt(
                            () -> move(topic.name(), item, request.data()),
                            Errors.INVALID_REPLICA_ASSIGNMENT))
                .thenAccept(
                    error ->
                        result.setErrorCode(error.error().code()).setErrorMessage(error.message()));
      }
    }
    return previous.thenApply(done -> response);
  }

  private CompletableFuture<ResponseContext> move(
      String topic, ReassignablePartition item, AlterPartitionReassignmentsRequestData request) {
    int timeoutMillis = request.timeoutMs();
    MetadataState state = broker.metadata().state();
    RaftGroupId id = requirePartition(state, topic, item.partitionIndex());
    PartitionEntry partition = state.existingRaftGroup(id);
    if (item.replicas() == null) {
      if (!partition.isChanging()) {
        throw Errors.NO_REASSIGNMENT_IN_PROGRESS.exception();
      }
      return Changes.submit(broker, MetadataCommands.cancelTargets(List.of(id)), timeoutMillis);
    }
    List<Integer> current = partition.voterBrokers();
    List<Integer> brokers =
        ReplicaAssignments.complete(state, item.replicas(), current, Placement.Load.of(state));
    if (brokers.size() != current.size() && !request.allowReplicationFactorChange()) { // KIP-860
      throw Errors.INVALID_REPLICATION_FACTOR.exception(
          "The replication factor would change from %d to %d, which the request does not allow"
              .formatted(current.size(), brokers.size()));
    }
    return Changes.submit(
        broker, MetadataCommands.resize(state, Map.of(id, brokers)), timeoutMillis);
  }

  private CompletableFuture<ListPartitionReassignmentsResponseData> listReassignments(
      KafkaRequest<ListPartitionReassignmentsRequestData> request) {
    request.caller().require(Permission.CLUSTER_DESCRIBE, "");
    Set<TopicPartition> named = new TreeSet<>(Partitions.BY_NAME);
    if (request.data().topics() != null) {
      for (var topic : request.data().topics()) {
        for (int number : topic.partitionIndexes()) {
          named.add(new TopicPartition(topic.name(), number));
        }
      }
    }
    var response = new ListPartitionReassignmentsResponseData().setErrorMessage(null);
    for (TopicEntry topic : broker.metadata().state().topics()) {
      var moves = new OngoingTopicReassignment().setName(topic.name());
      for (int number = 0; number < topic.partitions().size(); number++) {
        PartitionEntry partition = topic.existingPartition(number);
        if (partition.isChanging()
            && (request.data().topics() == null
                || named.contains(new TopicPartition(topic.name(), number)))) {
          moves.partitions().add(describeMove(partition).setPartitionIndex(number));
        }
      }
      if (!moves.partitions().isEmpty()) {
        response.topics().add(moves);
      }
    }
    return completedFuture(response);
  }

  private static OngoingPartitionReassignment describeMove(PartitionEntry partition) {
    List<Integer> all = brokersOf(partition);
    List<Integer> target = partition.voterBrokers();
    // A replica that is replaced on its own broker has no previous assignment.
    List<Integer> previous = partition.isReassigning() ? partition.previousBrokers() : all;
    return new OngoingPartitionReassignment()
        .setReplicas(all)
        .setAddingReplicas(target.stream().filter(id -> !previous.contains(id)).toList())
        .setRemovingReplicas(all.stream().filter(id -> !target.contains(id)).toList());
  }

  /** Without a list of partitions, the response omits those that needed no election. */
  private CompletableFuture<ElectLeadersResponseData> electLeaders(
      KafkaRequest<ElectLeadersRequestData> request) {
    request.caller().require(Permission.CLUSTER_ALTER, "");
    request.caller().audit("elect leaders");
    ElectLeadersRequestData data = request.data();
    MetadataState state = broker.metadata().state();
    Map<String, Set<Integer>> wanted = new LinkedHashMap<>();
    if (data.topicPartitions() == null) {
      for (TopicEntry topic : state.topics()) {
        IntStream numbers = IntStream.range(0, topic.partitions().size());
        wanted.put(topic.name(), numbers.boxed().collect(Collectors.toSet()));
      }
    } else {
      data.topicPartitions()
          .forEach(topic -> wanted.put(topic.topic(), new LinkedHashSet<>(topic.partitions())));
    }
    var response = new ElectLeadersResponseData();
    CompletableFuture<?> reported = completedFuture(null);
    for (var topic : wanted.entrySet()) {
      var results = new ReplicaElectionResult().setTopic(topic.getKey());
      response.replicaElectionResults().add(results);
      for (int number : topic.getValue()) {
        CompletableFuture<ApiError> election =
            Changes.attempt(
                () -> elect(state, requirePartition(state, topic.getKey(), number), data),
                Errors.INVALID_REQUEST);
        reported =
            reported.thenAcceptBoth(
                election,
                (earlier, error) -> {
                  if (data.topicPartitions() != null || !error.is(Errors.ELECTION_NOT_NEEDED)) {
                    results
                        .partitionResult()
                        .add(
                            new PartitionResult()
                                .setPartitionId(number)
                                .setErrorCode(error.error().code())
                                .setErrorMessage(error.message()));
                  }
                });
      }
    }
    return reported.thenApply(done -> response);
  }

  /**
   * Transfers the leadership to the first replica (Raft thesis, section 3.10), and waits for it.
   */
  private CompletableFuture<ResponseContext> elect(
      MetadataState state, RaftGroupId id, ElectLeadersRequestData request) {
    IntSupplier leader = () -> broker.leaders().leader(id.topicId(), id.partition()).broker();
    int current = leader.getAsInt();
    int preferred = state.existingRaftGroup(id).voterBrokers().get(0);
    boolean unclean = request.electionType() == ElectionType.UNCLEAN.value;
    if (current == 0 || !broker.network().links().hasRouteTo(current)) {
      throw (unclean
              ? Errors.ELIGIBLE_LEADERS_NOT_AVAILABLE
              : Errors.PREFERRED_LEADER_NOT_AVAILABLE)
          .exception(
              "A leader needs a majority. Start the brokers, or see `millrace partition recover`");
    }
    if (unclean || current == preferred) {
      throw Errors.ELECTION_NOT_NEEDED.exception();
    }
    long deadline =
        broker.scheduler().nowMillis()
            + Math.min(
                Deadlines.millisFor(Changes.context(request.timeoutMs())), MAX_ELECTION_MILLIS);
    return broker
        .leaderMover()
        .move(new LeaderBalancePlanner.Move(id, current, preferred))
        .exceptionally(failure -> Failure.rejected("broker " + current + " did not respond"))
        .thenCompose(
            transfer -> {
              if (transfer instanceof Failure error) {
                throw Errors.PREFERRED_LEADER_NOT_AVAILABLE.exception(error.message());
              }
              return broker.metadata().await(() -> leader.getAsInt() == preferred, deadline);
            })
        .thenCompose(
            elected ->
                elected
                    ? Changes.NOTHING_TO_DO
                    : CompletableFuture.failedFuture(Errors.REQUEST_TIMED_OUT.exception()));
  }
}
