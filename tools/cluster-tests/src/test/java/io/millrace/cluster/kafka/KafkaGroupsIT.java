package io.millrace.cluster.kafka;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.GroupListing;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.FencedInstanceIdException;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.errors.GroupSubscribedToTopicException;
import org.apache.kafka.common.errors.InconsistentGroupProtocolException;
import org.apache.kafka.common.errors.InvalidGroupIdException;
import org.apache.kafka.common.errors.OffsetMetadataTooLarge;
import org.apache.kafka.common.errors.UnknownMemberIdException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Consumer groups with stock kafka-clients under each {@code group.protocol}, and their interplay
 * with native clients.
 */
@ParameterizedClass
@ValueSource(strings = {"classic", "consumer"})
class KafkaGroupsIT {

  private static final int PARTITIONS = 4;
  private static final int RECORDS = 100;

  private static ClusterFixture cluster;
  private static MillraceClient client;
  private static Admin admin;

  private final List<KafkaConsumer<String, String>> consumers = new ArrayList<>();
  private final List<String> received = new ArrayList<>();
  private final String group = "g-" + UUID.randomUUID();
  private final boolean classic;

  KafkaGroupsIT(String protocol) {
    classic = protocol.equals("classic");
  }

  @BeforeAll
  static void start() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .kafka()
            .setting("group.consumer.heartbeat.interval.ms", 100)
            .start();
    client = cluster.connect();
    Map<String, Object> config = Map.of("bootstrap.servers", cluster.kafkaBootstrapServers());
    admin = Admin.create(config);
    client.admin().createTopic(TopicSpec.of("orders", PARTITIONS, 3)).get();
    try (var producer =
        new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      for (int i = 0; i < PARTITIONS * RECORDS; i++) {
        producer.send(new ProducerRecord<>("orders", i % PARTITIONS, null, "v" + i));
      }
    }
  }

  @AfterAll
  static void stop() throws IOException {
    admin.close();
    client.close();
    cluster.close();
  }

  @AfterEach
  void closeConsumers() {
    consumers.forEach(KafkaConsumer::close);
    consumers.clear();
  }

  @ParameterizedTest
  @ValueSource(classes = {RangeAssignor.class, CooperativeStickyAssignor.class})
  void rebalancesNeitherLoseNorRepeatRecords(Class<?> assignor) {
    Map<String, Object> settings = new HashMap<>(Map.of("max.poll.records", 5));
    if (classic) {
      settings.put("partition.assignment.strategy", assignor.getName());
    } else {
      settings.put("group.remote.assignor", assignor == RangeAssignor.class ? "range" : "uniform");
    }
    var first = member(settings);
    var second = consumer(settings);
    for (var consumer : consumers) {
      commitOnRevocation(consumer);
    }
    pollUntil(() -> first.assignment().size() == 2 && second.assignment().size() == 2);
    // A cooperative member keeps its partitions while it rejoins, but cannot commit until it has.
    pollUntil(() -> first.groupMetadata().generationId() == second.groupMetadata().generationId());
    close(first);
    pollUntil(
        () ->
            second.assignment().size() == PARTITIONS
                && second.assignment().stream().allMatch(each -> second.position(each) == RECORDS));

    assertThat(received).hasSize(PARTITIONS * RECORDS).doesNotHaveDuplicates();
  }

  @Test
  void staticMemberRestartsWithoutRebalance() throws Exception {
    if (classic) {
      fenceRunningPredecessor();
    } else {
      close(member(Map.of("group.instance.id", "a"))); // Here, the predecessor must stop first.
      assertThat(member(Map.of("group.instance.id", "a")).assignment()).hasSize(PARTITIONS);
    }
    closeConsumers();
    assertThat(describe().members()).hasSize(1);
    admin
        .removeMembersFromConsumerGroup(group, new RemoveMembersFromConsumerGroupOptions())
        .all()
        .get();
    assertThat(describe().groupState()).isEqualTo(GroupState.EMPTY);
  }

  private void fenceRunningPredecessor() {
    // A heartbeat would notice the fencing first, and the client would then not send the commit.
    Map<String, Object> withoutHeartbeats =
        Map.of(
            "group.instance.id",
            "a",
            "heartbeat.interval.ms",
            200_000,
            "session.timeout.ms",
            600_000);
    try (var old = member(withoutHeartbeats)) {
      int generation = old.groupMetadata().generationId();
      consumers.remove(old);
      var restarted = member(Map.of("group.instance.id", "a"));

      assertThat(restarted.groupMetadata().generationId()).isEqualTo(generation);
      assertThatThrownBy(() -> old.commitSync(offset(0, 1)))
          .isInstanceOf(FencedInstanceIdException.class);
    }
  }

  @Test
  void groupSurvivesTheCrashOfItsCoordinator() throws Exception {
    var member = member(Map.of());
    var identity = member.groupMetadata();
    member.commitSync(offset(0, 7));
    int coordinator = describe().coordinator().id();

    cluster.kill(coordinator);
    try {
      assertThat(offsets()).isEqualTo(offset(0, 7));
      member.commitSync(offset(0, 3));
      assertThat(offsets()).isEqualTo(offset(0, 3));
      assertThat(member.groupMetadata().memberId()).isEqualTo(identity.memberId());
      // A member epoch also advances with the entry that starts a new coordinator's commits.
      assertThat(!classic || member.groupMetadata().equals(identity)).isTrue();
      assertThat(describe().groupState()).isEqualTo(GroupState.STABLE);
    } finally {
      cluster.start(coordinator);
    }
  }

  @Test
  void pipelinedCommitsKeepTheirOrderAndInvalidOnesChangeNothing() throws Exception {
    var standalone = consumer(Map.of());
    assertThat(standalone.committed(Set.of(partition(1))).get(partition(1))).isNull();
    for (int i = 0; i < 1000; i++) {
      standalone.commitAsync(offset(1, i % 40), null);
    }
    standalone.commitSync(offset(1, 50));

    assertThatThrownBy(
            () ->
                standalone.commitSync(
                    Map.of(partition(1), new OffsetAndMetadata(1, "x".repeat(4097)))))
        .isInstanceOf(OffsetMetadataTooLarge.class);
    assertThat(offsets()).isEqualTo(offset(1, 50));
  }

  @Test
  void leaderEpochsAreReportedAndEpochZeroIsNoTruncation() throws Exception {
    var committed = Map.of(partition(0), new OffsetAndMetadata(30, Optional.of(0), ""));
    admin.alterConsumerGroupOffsets(group, committed).all().get();
    assertThat(offsets()).isEqualTo(committed);

    var consumer = consumer(Map.of());
    consumer.assign(committed.keySet());
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    until(() -> records.addAll(consumer.poll(Duration.ofMillis(10)).records(partition(0))));
    assertThat(records.get(0).offset()).isEqualTo(30);
    assertThat(consumer.offsetsForTimes(Map.of(partition(0), 0L)).get(partition(0)).leaderEpoch())
        .isPresent()
        .isEqualTo(records.get(0).leaderEpoch());
  }

  @Test
  void adminChangesOnlyGroupsWithoutMembers() throws Exception {
    member(Map.of()).commitSync(offset(0, 5));
    assertThat(listed()).contains(group);
    assertFails(admin.deleteConsumerGroups(Set.of(group)).all(), GroupNotEmptyException.class);
    assertFails(
        admin.alterConsumerGroupOffsets(group, offset(1, 9)).all(), UnknownMemberIdException.class);
    assertFails(
        admin.deleteConsumerGroupOffsets(group, Set.of(partition(0))).all(),
        GroupSubscribedToTopicException.class);
    closeConsumers();

    admin.alterConsumerGroupOffsets(group, offset(1, 9)).all().get();
    admin.deleteConsumerGroupOffsets(group, Set.of(partition(0))).all().get();
    assertThat(offsets()).isEqualTo(offset(1, 9));
    admin.deleteConsumerGroups(Set.of(group)).all().get();
    assertThat(offsets()).isEmpty();
    assertThat(listed()).doesNotContain(group);
    assertFails(admin.deleteConsumerGroups(Set.of(group)).all(), GroupIdNotFoundException.class);
  }

  @Test
  void nativeAdminShowsAndResetsKafkaGroups() throws Exception {
    var member = member(Map.of("client.id", "billing"));
    member.commitSync(offset(0, 30));
    GroupAdmin groups = client.admin().groups();

    until(
        () ->
            groups.list().get().groups().stream()
                .anyMatch(
                    each ->
                        each.name().equals(group)
                            && each.members() == 1
                            && each.lagRecords() == PARTITIONS * RECORDS - 30));
    GroupAdmin.Description description = groups.describe(group).get();
    assertThat(description.state()).isEqualTo(GroupAdmin.State.STABLE);
    assertThat(description.members().get(0).clientId()).isEqualTo("billing");
    assertThat(description.members().get(0).assignment()).hasSize(PARTITIONS);

    var target = Map.of(new io.millrace.common.TopicPartition("orders", 0), 10L);
    assertThatThrownBy(groups.reset(group, target, false)::get)
        .hasMessageContaining(member.groupMetadata().memberId());
    // The test sends the late commit itself. A KIP-848 consumer drops its epoch once a heartbeat
    // fails, and an empty group accepts a commit without an epoch, as in Kafka.
    var lateCommit =
        KafkaMessages.commit(group, "orders", 0, 40)
            .setMemberId(member.groupMetadata().memberId())
            .setGenerationIdOrMemberEpoch(member.groupMetadata().generationId());
    var kind = describe().type();
    groups.reset(group, target, true).get();
    assertThat(describe().type()).isEqualTo(kind);
    try (var socket = new KafkaSocket(describe().coordinator().port())) {
      assertThat(KafkaTransactor.errorOf(socket.callUntilFinal(lateCommit, 9)))
          .isIn(Errors.UNKNOWN_MEMBER_ID, Errors.STALE_MEMBER_EPOCH);
    }
    assertThat(offsets().get(partition(0)).offset()).isEqualTo(10);
  }

  @Test
  void nativeAndKafkaMembersShareOffsetsButNotMembership() throws Exception {
    var config = ConsumerConfig.builder(group, "orders").build();
    member(Map.of()).commitSync(offset(0, 30));
    try (var rejected = client.consumer(config)) {
      assertThatThrownBy(() -> rejected.poll(Duration.ofMinutes(1)))
          .hasMessageContaining("Kafka clients");
    }
    closeConsumers();

    AtomicInteger handled = new AtomicInteger();
    var subscription = client.subscribe(config, record -> handled.incrementAndGet());
    try (subscription) {
      until(
          () ->
              offsets().values().stream().mapToLong(OffsetAndMetadata::offset).sum()
                  == PARTITIONS * RECORDS);
      assertThat(handled).hasValue(PARTITIONS * RECORDS - 30);
      assertThat(describe().members()).hasSize(1);
      assertFails(
          admin.alterConsumerGroupOffsets(group, offset(0, 0)).all(),
          UnknownMemberIdException.class);
      assertThatThrownBy(() -> member(Map.of())).isInstanceOf(conflict());
      closeConsumers();
    }

    member(Map.of()).commitSync(offset(0, 99));
    assertThat(offsets()).containsAllEntriesOf(offset(0, 99));
  }

  @Test
  void queueNamesAndInvalidNamesAreRejected() throws Exception {
    client.admin().queues().create(QueueSpec.of(group, "orders")).get();
    assertThatThrownBy(() -> member(Map.of())).isInstanceOf(conflict());
    closeConsumers();
    assertThatThrownBy(() -> member(Map.of("group.id", "a\nb")))
        .isInstanceOf(InvalidGroupIdException.class);
  }

  /** Returns Kafka's error for joining a group of another kind. */
  private Class<? extends Exception> conflict() {
    return classic ? InconsistentGroupProtocolException.class : GroupIdNotFoundException.class;
  }

  private KafkaConsumer<String, String> consumer(Map<String, Object> settings) {
    Map<String, Object> config = new HashMap<>();
    config.put("bootstrap.servers", cluster.kafkaBootstrapServers());
    config.put("group.id", group);
    config.put("auto.offset.reset", "earliest");
    config.put("enable.auto.commit", false);
    config.put("group.protocol", classic ? "classic" : "consumer");
    if (classic) {
      config.put("heartbeat.interval.ms", 100);
    }
    config.put("fetch.max.wait.ms", 50);
    config.putAll(settings);
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumers.add(consumer);
    return consumer;
  }

  /** Returns a consumer that has joined the group. */
  private KafkaConsumer<String, String> member(Map<String, Object> settings) {
    var consumer = consumer(settings);
    consumer.subscribe(List.of("orders"));
    pollUntil(() -> !consumer.assignment().isEmpty());
    return consumer;
  }

  private static void commitOnRevocation(KafkaConsumer<String, String> consumer) {
    consumer.subscribe(
        List.of("orders"),
        new ConsumerRebalanceListener() {
          @Override
          public void onPartitionsRevoked(Collection<TopicPartition> revoked) {
            consumer.commitSync();
          }

          @Override
          public void onPartitionsAssigned(Collection<TopicPartition> assigned) {}
        });
  }

  private void close(KafkaConsumer<String, String> consumer) {
    consumers.remove(consumer);
    consumer.close();
  }

  private void pollUntil(Callable<Boolean> condition) {
    until(
        () -> {
          for (var consumer : consumers) {
            consumer.poll(Duration.ofMillis(10)).forEach(record -> received.add(record.value()));
          }
          return condition.call();
        });
  }

  private static void until(Callable<Boolean> condition) {
    await().pollInSameThread().pollInterval(Duration.ofMillis(10)).until(condition);
  }

  private ConsumerGroupDescription describe() throws Exception {
    return admin.describeConsumerGroups(Set.of(group)).all().get().get(group);
  }

  private Map<TopicPartition, OffsetAndMetadata> offsets() throws Exception {
    return admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
  }

  private static List<String> listed() throws Exception {
    return admin.listGroups().all().get().stream().map(GroupListing::groupId).toList();
  }

  private static TopicPartition partition(int index) {
    return new TopicPartition("orders", index);
  }

  private static Map<TopicPartition, OffsetAndMetadata> offset(int partition, long offset) {
    return Map.of(partition(partition), new OffsetAndMetadata(offset, "metadata " + offset));
  }

  private static void assertFails(Future<?> result, Class<? extends Exception> expected) {
    assertThatThrownBy(result::get).hasCauseInstanceOf(expected);
  }
}
