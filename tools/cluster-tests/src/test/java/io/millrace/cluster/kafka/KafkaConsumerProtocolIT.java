package io.millrace.cluster.kafka;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.InconsistentGroupProtocolException;
import org.apache.kafka.common.errors.InvalidRegularExpression;
import org.apache.kafka.common.errors.UnreleasedInstanceIdException;
import org.apache.kafka.common.errors.UnsupportedAssignorException;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData.TopicPartitions;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatResponseData;
import org.apache.kafka.common.message.HeartbeatRequestData;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/**
 * What only {@code group.protocol=consumer} has (KIP-848). {@link KafkaGroupsIT} runs the scenarios
 * that both protocols share.
 */
class KafkaConsumerProtocolIT {

  private static ClusterFixture cluster;
  private static Admin admin;

  private final List<KafkaConsumer<String, String>> consumers = new ArrayList<>();
  private final String name = "n" + UUID.randomUUID();

  @BeforeAll
  static void start() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(1)
            .kafka()
            .setting("group.consumer.heartbeat.interval.ms", 50)
            .start();
    admin = Admin.create(Map.of("bootstrap.servers", cluster.kafkaBootstrapServers()));
  }

  @AfterAll
  static void stop() throws IOException {
    admin.close();
    cluster.close();
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  @AfterEach
  void closeConsumers() {
    consumers.forEach(KafkaConsumer::close);
    consumers.clear();
  }

  @Test
  void rebalanceRevokesOnlyThePartitionsThatMove() throws Exception {
    createTopic(name, 4);
    List<TopicPartition> revoked = new ArrayList<>();
    var first = consumer(Map.of());
    first.subscribe(
        List.of(name),
        new ConsumerRebalanceListener() {
          @Override
          public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            revoked.addAll(partitions);
          }

          @Override
          public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}
        });
    pollUntil(() -> first.assignment().size() == 4);
    var second = member(Map.of("client.id", "second", "client.rack", "west"));
    pollUntil(() -> describe().groupState() == GroupState.STABLE);

    assertThat(revoked).hasSize(2).containsExactlyInAnyOrderElementsOf(second.assignment());
    assertThat(describe().type()).isEqualTo(GroupType.CONSUMER);
    assertThat(describe().partitionAssignor()).isEqualTo("uniform");
    assertThat(describe().members())
        .filteredOn(each -> each.clientId().equals("second"))
        .singleElement()
        .satisfies(
            each -> {
              assertThat(each.rackId()).contains("west");
              assertThat(each.assignment().topicPartitions()).isEqualTo(second.assignment());
            });
  }

  @Test
  void regularExpressionFollowsTopicsAsTheyComeAndGo() throws Exception {
    createTopic(name + ".eu", 1);
    createTopic("not-" + name + ".eu", 1);
    var consumer = consumer(Map.of());
    consumer.subscribe(new SubscriptionPattern(name + "\\.[a-z]{2}"));
    pollUntil(() -> topicsOf(consumer).equals(Set.of(name + ".eu")));

    createTopic(name + ".us", 1);
    pollUntil(() -> topicsOf(consumer).equals(Set.of(name + ".eu", name + ".us")));
    admin.deleteTopics(List.of(name + ".eu")).all().get();
    pollUntil(() -> topicsOf(consumer).equals(Set.of(name + ".us")));
    pollUntil(() -> describe().groupState() == GroupState.STABLE);
  }

  @Test
  void lastCommitForADeletedTopicIsNeitherStoredInItsSuccessorNorRetried() throws Exception {
    createTopic(name, 1);
    try (var socket = new KafkaSocket(cluster, 1)) {
      int epoch = heartbeat(socket, join("m")).memberEpoch();
      admin.deleteTopics(List.of(name)).all().get();
      createTopic(name, 1);

      assertThat(commit(socket, "m", epoch, new TopicPartition(name, 0)))
          .isEqualTo(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    }
  }

  @Test
  void staticMemberKeepsItsPartitionsAcrossARestartButCannotRunTwice() throws Exception {
    createTopic(name, 4);
    var other = member(Map.of());
    var old = member(Map.of("group.instance.id", "a"));
    Set<TopicPartition> partitions = old.assignment();
    assertFails(
        Map.of("group.instance.id", "a"), UnreleasedInstanceIdException.class, "as instance a");

    consumers.remove(old);
    old.close();
    assertThat(describe().members()).hasSize(2);
    assertThat(member(Map.of("group.instance.id", "a")).assignment()).isEqualTo(partitions);
    assertThat(other.assignment()).hasSize(2).doesNotContainAnyElementsOf(partitions);
  }

  @Test
  void emptyGroupChangesItsProtocolAndKeepsItsOffsets() throws Exception {
    createTopic(name, 1);
    var offsets = Map.of(new TopicPartition(name, 0), new OffsetAndMetadata(7));
    Map<String, Object> classic = Map.of("group.protocol", "classic");
    member(classic).commitSync(offsets);
    closeConsumers();

    assertThat(member(Map.of()).committed(offsets.keySet())).isEqualTo(offsets);
    closeConsumers();
    assertThat(describe().type()).isEqualTo(GroupType.CONSUMER);

    assertThat(member(classic).committed(offsets.keySet())).isEqualTo(offsets);
    assertThat(describe().type()).isEqualTo(GroupType.CLASSIC);
  }

  @Test
  void mixedGroupIsDescribedFencedAndEmptiedLikeAnyOther() throws Exception {
    createTopic(name, 2);
    var classic = member(Map.of("group.protocol", "classic", "heartbeat.interval.ms", 50));
    ConsumerGroupMetadata before = classic.groupMetadata();
    var upgraded = member(Map.of());
    pollUntil(() -> classic.assignment().size() == 1);

    assertThat(describe().members())
        .extracting(each -> Map.entry(each.consumerId(), each.upgraded().orElseThrow()))
        .containsExactlyInAnyOrder(
            Map.entry(before.memberId(), false),
            Map.entry(upgraded.groupMetadata().memberId(), true));
    try (var socket = new KafkaSocket(cluster, 1)) {
      TopicPartition moved = upgraded.assignment().iterator().next();
      assertThat(commit(socket, before.memberId(), before.generationId(), moved))
          .isEqualTo(Errors.ILLEGAL_GENERATION);
      assertThat(heartbeat(socket, join("classic:" + before.memberId())).errorCode())
          .isEqualTo(Errors.INVALID_REQUEST.code());
    }
    admin
        .removeMembersFromConsumerGroup(name, new RemoveMembersFromConsumerGroupOptions())
        .all()
        .get();
  }

  @Test
  void staticMemberFencesItsClassicPredecessor() throws Exception {
    createTopic(name, 1);
    try (var old =
            member(
                Map.of(
                    "group.protocol",
                    "classic",
                    "group.instance.id",
                    "a",
                    "heartbeat.interval.ms",
                    200_000,
                    "session.timeout.ms",
                    600_000));
        var socket = new KafkaSocket(cluster, 1)) {
      consumers.remove(old);
      member(Map.of("group.instance.id", "a"));

      var heartbeat =
          new HeartbeatRequestData()
              .setGroupId(name)
              .setGroupInstanceId("a")
              .setMemberId(old.groupMetadata().memberId());
      assertThat(KafkaTransactor.errorOf(socket.callUntilFinal(heartbeat, 4)))
          .isEqualTo(Errors.FENCED_INSTANCE_ID);
      assertThatThrownBy(
              () -> old.commitSync(Map.of(new TopicPartition(name, 0), new OffsetAndMetadata(1))))
          .isInstanceOf(CommitFailedException.class);
    }
  }

  /** Has the name of the assignor of Kafka Streams. */
  public static final class StreamsAssignor extends RangeAssignor {
    @Override
    public String name() {
      return "stream";
    }
  }

  @Test
  void memberThatNeedsItsOwnAssignorDoesNotMix() throws Exception {
    createTopic(name, 1);
    Map<String, Object> streams =
        Map.of(
            "group.protocol",
            "classic",
            "partition.assignment.strategy",
            StreamsAssignor.class.getName());
    member(streams);
    assertFails(Map.of(), GroupIdNotFoundException.class, "Stop all members before you switch");
    closeConsumers();

    member(Map.of());
    assertFails(streams, InconsistentGroupProtocolException.class, "");
  }

  @Test
  void unknownAssignorAndInvalidPatternFailWithTheRemedy() throws Exception {
    createTopic(name, 1);
    assertFails(
        Map.of("group.remote.assignor", "random"),
        UnsupportedAssignorException.class,
        "uniform or range");
    consumer(Map.of()).subscribe(new SubscriptionPattern("a["));
    assertThatThrownBy(() -> pollUntil(() -> false))
        .isInstanceOf(InvalidRegularExpression.class)
        .hasMessageContaining("missing closing ]");
  }

  @Test
  void formerOwnerCanCommitNeitherPlainlyNorInATransaction() throws Exception {
    createTopic(name, 2);
    var first = member(Map.of());
    ConsumerGroupMetadata before = first.groupMetadata();
    TopicPartition moved = member(Map.of()).assignment().iterator().next();
    TopicPartition kept = first.assignment().iterator().next();

    try (var socket = new KafkaSocket(cluster, 1)) {
      assertThat(commit(socket, before.memberId(), before.generationId(), moved))
          .isEqualTo(Errors.STALE_MEMBER_EPOCH);
      assertThat(commit(socket, before.memberId(), before.generationId(), kept))
          .isEqualTo(Errors.NONE);
      assertThat(commit(socket, "stranger", before.generationId(), kept))
          .isEqualTo(Errors.UNKNOWN_MEMBER_ID);
    }
    Map<String, Object> config =
        Map.of("bootstrap.servers", cluster.kafkaBootstrapServers(), "transactional.id", name);
    try (var producer =
        new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      producer.beginTransaction();
      assertThatThrownBy(
              () ->
                  producer.sendOffsetsToTransaction(
                      Map.of(moved, new OffsetAndMetadata(5)), before))
          .isInstanceOf(CommitFailedException.class);
      producer.abortTransaction();
      producer.beginTransaction();
      producer.sendOffsetsToTransaction(Map.of(kept, new OffsetAndMetadata(9)), before);
      producer.commitTransaction();
    }
    var committed = first.committed(Set.of(moved, kept));
    assertThat(committed.get(moved)).isNull();
    assertThat(committed.get(kept).offset()).isEqualTo(9);
  }

  @Test
  void currentMemberCannotCommitAnotherMembersPartitionInATransaction() throws Exception {
    createTopic(name, 2);
    createTopic(name + ".unsubscribed", 1);
    var first = member(Map.of());
    TopicPartition foreign = member(Map.of()).assignment().iterator().next();
    TopicPartition own = first.assignment().iterator().next();
    var unsubscribed = new TopicPartition(name + ".unsubscribed", 0);
    // The first commit of a partition starts a new epoch, which would fence the member by itself.
    var one = new OffsetAndMetadata(1);
    awaitGroupEpoch(first);
    first.commitSync(Map.of(own, one, foreign, one, unsubscribed, one));
    awaitGroupEpoch(first);
    var allowed = Map.of(own, new OffsetAndMetadata(9), unsubscribed, new OffsetAndMetadata(3));

    Map<String, Object> config =
        Map.of("bootstrap.servers", cluster.kafkaBootstrapServers(), "transactional.id", name);
    try (var producer =
        new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      producer.beginTransaction();
      assertThatThrownBy(
              () ->
                  producer.sendOffsetsToTransaction(
                      Map.of(foreign, new OffsetAndMetadata(5)), first.groupMetadata()))
          .isInstanceOf(CommitFailedException.class);
      producer.abortTransaction();
      producer.beginTransaction();
      producer.sendOffsetsToTransaction(allowed, first.groupMetadata());
      producer.commitTransaction();
    }
    assertThat(first.committed(Set.of(foreign)).get(foreign)).isEqualTo(one);
    assertThat(first.committed(allowed.keySet())).isEqualTo(allowed);
  }

  @Test
  void memberThatNeverReleasesAPartitionIsFenced() throws Exception {
    createTopic(name, 2);
    try (var socket = new KafkaSocket(cluster, 1)) {
      var joined = heartbeat(socket, join("stuck").setRebalanceTimeoutMs(200));
      var stay = heartbeatOf("stuck").setMemberEpoch(joined.memberEpoch());
      var owned = new TopicPartitions().setPartitions(List.of(0, 1));
      owned.setTopicId(joined.assignment().topicPartitions().get(0).topicId());
      heartbeat(socket, stay.duplicate().setTopicPartitions(List.of(owned)));
      var second = consumer(Map.of());
      second.subscribe(List.of(name));

      pollUntil(() -> heartbeat(socket, stay).errorCode() == Errors.FENCED_MEMBER_EPOCH.code());
      pollUntil(() -> second.assignment().size() == 2);
    }
  }

  @Test
  void groupConfigSetsTheSessionTimeout() throws Exception {
    createTopic(name, 1);
    var timeout = new ConfigEntry("consumer.session.timeout.ms", "500");
    admin
        .incrementalAlterConfigs(
            Map.of(
                new ConfigResource(ConfigResource.Type.GROUP, name),
                List.of(new AlterConfigOp(timeout, AlterConfigOp.OpType.SET))))
        .all()
        .get();
    try (var socket = new KafkaSocket(cluster, 1)) {
      int epoch = heartbeat(socket, join("silent")).memberEpoch();
      await().atMost(Duration.ofSeconds(30)).until(() -> describe().members().isEmpty());
      assertThat(heartbeat(socket, heartbeatOf("silent").setMemberEpoch(epoch)).errorCode())
          .isEqualTo(Errors.UNKNOWN_MEMBER_ID.code());
    }
  }

  private ConsumerGroupHeartbeatRequestData heartbeatOf(String member) {
    return new ConsumerGroupHeartbeatRequestData().setGroupId(name).setMemberId(member);
  }

  private ConsumerGroupHeartbeatRequestData join(String member) {
    return heartbeatOf(member)
        .setRebalanceTimeoutMs(60_000)
        .setSubscribedTopicNames(List.of(name))
        .setTopicPartitions(List.of());
  }

  private static ConsumerGroupHeartbeatResponseData heartbeat(
      KafkaSocket socket, ConsumerGroupHeartbeatRequestData request) {
    return (ConsumerGroupHeartbeatResponseData) socket.callUntilFinal(request, 1).data();
  }

  private Errors commit(KafkaSocket socket, String member, int epoch, TopicPartition partition) {
    var request = (OffsetCommitRequestData) KafkaRule.commit(name, name);
    request.setMemberId(member).setGenerationIdOrMemberEpoch(epoch);
    request.topics().get(0).partitions().get(0).setPartitionIndex(partition.partition());
    return KafkaTransactor.errorOf(socket.callUntilFinal(request, 9));
  }

  private void assertFails(Map<String, Object> settings, Class<?> error, String text) {
    assertThatThrownBy(() -> member(settings)).isInstanceOf(error).hasMessageContaining(text);
    consumers.remove(consumers.size() - 1).close();
  }

  private KafkaConsumer<String, String> consumer(Map<String, Object> settings) {
    Map<String, Object> config = new HashMap<>();
    config.put("bootstrap.servers", cluster.kafkaBootstrapServers());
    config.put("group.id", name);
    config.put("group.protocol", "consumer");
    config.put("enable.auto.commit", false);
    config.put("allow.auto.create.topics", false);
    config.put("fetch.max.wait.ms", 50);
    config.putAll(settings);
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumers.add(consumer);
    return consumer;
  }

  private KafkaConsumer<String, String> member(Map<String, Object> settings) {
    var consumer = consumer(settings);
    consumer.subscribe(List.of(name));
    pollUntil(() -> !consumer.assignment().isEmpty());
    return consumer;
  }

  private void awaitGroupEpoch(KafkaConsumer<?, ?> member) {
    pollUntil(() -> member.groupMetadata().generationId() == describe().groupEpoch().orElseThrow());
  }

  private void pollUntil(Callable<Boolean> condition) {
    KafkaSocket.eventually()
        .until(
            () -> {
              consumers.forEach(consumer -> consumer.poll(Duration.ofMillis(10)));
              return condition.call();
            });
  }

  private static Set<String> topicsOf(KafkaConsumer<?, ?> consumer) {
    return consumer.assignment().stream().map(TopicPartition::topic).collect(Collectors.toSet());
  }

  private static void createTopic(String topic, int partitions) throws Exception {
    admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1))).all().get();
  }

  private ConsumerGroupDescription describe() throws Exception {
    return admin.describeConsumerGroups(Set.of(name)).all().get().get(name);
  }
}
