package io.millrace.cluster.kafka;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueChange;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.GroupListing;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.ShareGroupDescription;
import org.apache.kafka.clients.admin.SharePartitionOffsetInfo;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.errors.InvalidGroupIdException;
import org.apache.kafka.common.errors.InvalidRecordStateException;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.message.ShareFetchRequestData;
import org.apache.kafka.common.message.ShareFetchRequestData.AcknowledgementBatch;
import org.apache.kafka.common.message.ShareFetchRequestData.FetchPartition;
import org.apache.kafka.common.message.ShareFetchRequestData.FetchTopic;
import org.apache.kafka.common.message.ShareFetchResponseData;
import org.apache.kafka.common.message.ShareFetchResponseData.AcquiredRecords;
import org.apache.kafka.common.message.ShareGroupHeartbeatRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Queues through Kafka's share consumer (KIP-932), and its tools through Kafka's admin client. */
class KafkaShareGroupsIT {

  private static final Map<String, Object> EXPLICIT =
      Map.of("share.acknowledgement.mode", "explicit");

  private static ClusterFixture cluster;
  private static MillraceClient client;
  private static Admin admin;
  private static KafkaProducer<String, String> producer;

  private final List<KafkaShareConsumer<String, String>> consumers = new ArrayList<>();

  /** The name of the test's topic and of its group. */
  private final String name = "n" + UUID.randomUUID();

  @BeforeAll
  static void start() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .kafka()
            .setting("auto.create.topics.enable", false)
            .setting("group.share.heartbeat.interval.ms", 100)
            .start();
    client = cluster.connect();
    Map<String, Object> config = Map.of("bootstrap.servers", cluster.kafkaBootstrapServers());
    admin = Admin.create(config);
    producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
  }

  @AfterAll
  static void stop() throws IOException {
    producer.close();
    admin.close();
    client.close();
    cluster.close();
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  @AfterEach
  void closeConsumers() {
    consumers.forEach(KafkaShareConsumer::close);
    consumers.clear();
  }

  @Test
  void firstJoinCreatesAQueueWithKafkasDefaults() throws Exception {
    createTopic(3, Map.of());
    send("old");
    var consumer = consumer(Map.of());
    pollUntil(consumer, () -> hasQueue() && describeQueue().errors().isEmpty());
    List<String> values = send(100);

    assertThat(valuesOf(take(consumer, 100))).containsExactlyInAnyOrderElementsOf(values);
    pollUntil(consumer, () -> describeQueue().counts().acked() == 100);
    QueueSpec queue = describeQueue().spec();
    assertThat(queue.maxAttempts()).isEqualTo(5);
    assertThat(queue.lease()).isEqualTo(Duration.ofSeconds(30));
    assertThat(consumer.acquisitionLockTimeoutMs()).contains(30_000);
  }

  @Test
  void groupConfigsShapeTheNewQueue() throws Exception {
    configure("share.auto.offset.reset", "earliest");
    configure("share.delivery.count.limit", "2");
    createTopic(1, Map.of());
    send("poison");
    var consumer = consumer(EXPLICIT);

    for (int count = 1; count <= 2; count++) {
      var record = take(consumer, 1).get(0);
      assertThat(record.deliveryCount()).contains((short) count);
      consumer.acknowledge(record, AcknowledgeType.RELEASE);
    }
    pollUntil(consumer, () -> describeQueue().counts().deadLettered() == 1);
  }

  @Test
  void groupConfigsAndQueueAlterChangeTheSameSettings() throws Exception {
    createQueue(1, builder -> {});
    String second = name + "@" + createSecondTopic();
    client.admin().queues().create(QueueSpec.of(second, name + "-b")).get();

    configure("share.delivery.count.limit", "3");
    configure("share.record.lock.duration.ms", "4000");
    awaitConfigOnAllBrokers("3");
    for (String queue : List.of(name, second)) {
      await()
          .untilAsserted(
              () ->
                  assertThat(client.admin().queues().describe(queue).get().spec())
                      .returns(3, QueueSpec::maxAttempts)
                      .returns(Duration.ofSeconds(4), QueueSpec::lease));
    }

    var change = QueueChange.builder().maxAttempts(11).lease(Duration.ofSeconds(77)).build();
    client.admin().queues().alter(name, change).get();
    awaitConfigOnAllBrokers("11");
    awaitConfigOnAllBrokers("77000");
    send("job");
    var consumer = consumer(Map.of());
    take(consumer, 1);
    assertThat(consumer.acquisitionLockTimeoutMs()).contains(77_000);
  }

  @Test
  void groupReadsSeveralTopicsAndToolsSeeOneGroup() throws Exception {
    configure("share.auto.offset.reset", "earliest");
    createQueue(1, builder -> {});
    var first = new TopicPartition(name, 0);
    var second = new TopicPartition(createSecondTopic(), 0);
    var consumer = consumer(EXPLICIT);
    consumer.subscribe(List.of(name, second.topic()));
    for (String topic : List.of(name, second.topic(), name)) {
      producer.send(new ProducerRecord<>(topic, "job")).get();
      var record = take(consumer, 1).get(0);
      assertThat(record.topic()).isEqualTo(topic);
      consumer.acknowledge(record, AcknowledgeType.REJECT);
      // Sends the acknowledgement now. Kafka's client would keep it for its next fetch from that
      // leader, which it may never send.
      consumer.commitSync();
    }
    String queue = name + "@" + second.topic();
    await().until(() -> client.admin().queues().describe(queue).get().counts().deadLettered() == 1);
    assertThat(client.admin().listTopics().get()).contains(second.topic() + "." + name + ".dlq");
    assertThat(listed()).containsKey(name).doesNotContainKey(queue);
    assertThat(describe().members())
        .flatMap(member -> member.assignment().topicPartitions())
        .containsOnly(first, second);
    closeConsumers();

    admin.alterShareGroupOffsets(name, Map.of(second, 0L)).all().get();
    assertThat(offsets().get(second).lag()).contains(1L);
    admin.deleteShareGroupOffsets(name, Set.of(second.topic())).all().get();
    assertThat(offsets()).containsOnlyKeys(first);
    admin.alterShareGroupOffsets(name, Map.of(second, 0L)).all().get();
    admin.deleteShareGroups(List.of(name)).all().get();
    assertThat(listed()).doesNotContainKey(name);
  }

  @Test
  void topicsOfOneLeaderTakeTurnsAndAnyOfThemEndsAWait() throws Exception {
    List<String> topics = List.of(name + "-a", name + "-b", name + "-c");
    var opening = fetch(Uuid.ZERO_UUID, 0, 0);
    opening.topics().clear();
    List<Uuid> ids = new ArrayList<>();
    for (String topic : topics) {
      Uuid id =
          admin
              .createTopics(List.of(new NewTopic(topic, Map.of(0, List.of(1)))))
              .topicId(topic)
              .get();
      ids.add(id);
      opening.topics().add(fetch(id, 0, 0).topics().find(id).duplicate());
      await().until(() -> client.admin().listTopics().get().contains(topic));
      var queue = QueueSpec.builder(name + "@" + topic, topic).lease(Duration.ofHours(1)).build();
      client.admin().queues().create(queue).get();
      producer.send(new ProducerRecord<>(topic, "first"));
      producer.send(new ProducerRecord<>(topic, "second"));
      await()
          .until(() -> client.admin().queues().describe(queue.name()).get().counts().ready() == 2);
    }
    try (var socket = new KafkaSocket(cluster, 1)) {
      socket.call(opening, 2);
      for (int turn = 0; turn < 12; turn++) {
        // After the backlog, each record is delayed, so that the fetch has to wait for it.
        int topic = turn < 6 ? turn % 3 : 2 - turn % 3;
        if (turn >= 6) {
          var record = new ProducerRecord<String, String>(topics.get(topic), "later");
          record
              .headers()
              .add(
                  "queue-deliver-at",
                  String.valueOf(System.currentTimeMillis() + 50).getBytes(UTF_8));
          producer.send(record);
        }
        var response =
            (ShareFetchResponseData) socket.call(fetch(ids.get(0), turn + 1, 1), 2).data();
        assertThat(response.responses())
            .map(each -> each.topicId())
            .containsExactly(ids.get(topic));
      }
    }
  }

  private String createSecondTopic() throws Exception {
    client.admin().createTopic(TopicSpec.of(name + "-b", 1, 3)).get();
    return name + "-b";
  }

  @Test
  void queueStartsAtTheBeginningIfAnyMemberIsOlderThanItsTopic() throws Exception {
    createQueue(1, builder -> {});
    try (var socket = new KafkaSocket(cluster, describe().coordinator().id())) {
      assertThat(heartbeat(socket, "old")).isEqualTo(Errors.NONE);
      client.admin().deleteTopic(name).get();
      client.admin().createTopic(TopicSpec.of(name, 1, 3)).get();
      send("sent between two heartbeats");
      assertThat(heartbeat(socket, "new")).isEqualTo(Errors.NONE);
    }
    assertThat(valuesOf(take(consumer(Map.of()), 1)))
        .containsExactly("sent between two heartbeats");
  }

  private Errors heartbeat(KafkaSocket socket, String member) throws IOException {
    var request =
        new ShareGroupHeartbeatRequestData()
            .setGroupId(name)
            .setMemberId(member)
            .setSubscribedTopicNames(List.of(name));
    return socket.call(request, 1).errorCounts().keySet().iterator().next();
  }

  @Test
  void memberWaitsForItsTopic() throws Exception {
    var consumer = consumer(Map.of());
    pollUntil(consumer, () -> listed().containsKey(name));
    createTopic(1, Map.of());
    send("first");
    assertThat(valuesOf(take(consumer, 1))).containsExactly("first");
  }

  @Test
  void deletingTheQueueFailsItsConsumersAndTheyDoNotCreateItAgain() throws Exception {
    createQueue(1, builder -> builder.ordered(true));
    send("job");
    var consumer = consumer(Map.of());
    take(consumer, 1);

    client.admin().queues().delete(name).get();

    assertThatThrownBy(() -> pollUntil(consumer, () -> false))
        .isInstanceOf(GroupIdNotFoundException.class)
        .hasMessageContaining("was deleted while this consumer was using it");
    assertThat(hasQueue()).isFalse();
  }

  @Test
  void memberOfADeletedQueueKeepsFailingEvenIfAnotherCreatesANewOne() throws Exception {
    createQueue(1, builder -> builder.ordered(true));
    try (var socket = new KafkaSocket(cluster, describe().coordinator().id())) {
      assertThat(heartbeat(socket, "old")).isEqualTo(Errors.NONE);
      client.admin().queues().delete(name).get();

      assertThat(heartbeat(socket, "old")).isEqualTo(Errors.GROUP_ID_NOT_FOUND);
      assertThat(heartbeat(socket, "old")).as("repeated").isEqualTo(Errors.GROUP_ID_NOT_FOUND);
      assertThat(heartbeat(socket, "new")).isEqualTo(Errors.NONE);
      assertThat(heartbeat(socket, "old")).isEqualTo(Errors.GROUP_ID_NOT_FOUND);
    }
  }

  @Test
  void groupConfigsReportTheSettingsOfANativeQueue() throws Exception {
    createQueue(1, builder -> builder.maxAttempts(7));
    var group = new ConfigResource(ConfigResource.Type.GROUP, name);
    KafkaSocket.eventually()
        .untilAsserted(
            () -> {
              var configs = admin.describeConfigs(List.of(group)).all().get().get(group);
              assertThat(configs.get("share.auto.offset.reset").value())
                  .as("for further topics")
                  .isEqualTo("latest");
              assertThat(configs.get("share.delivery.count.limit").value()).isEqualTo("7");
            });
  }

  @Test
  void groupCanForbidRenewals() throws Exception {
    configure("share.renew.acknowledge.enable", "false");
    createQueue(1, builder -> {});
    send("slow");
    var consumer = consumer(EXPLICIT);
    consumer.acknowledge(take(consumer, 1).get(0), AcknowledgeType.RENEW);
    assertThat(consumer.commitSync().values())
        .singleElement()
        .satisfies(
            error -> assertThat(error).containsInstanceOf(InvalidRecordStateException.class));
  }

  @Test
  void rejectedRecordReachesTheDeadLetterTopicAndADelayedOneIsNotEarly() throws Exception {
    QueueSpec queue = createQueue(1, builder -> {});
    long due = System.currentTimeMillis() + 2000;
    var delayed = new ProducerRecord<String, String>(name, "later");
    delayed.headers().add("queue-deliver-at", String.valueOf(due).getBytes(UTF_8));
    producer.send(delayed).get();
    send("bad");
    var consumer = consumer(EXPLICIT);

    Set<String> seen = new HashSet<>();
    while (seen.size() < 2) {
      for (var record : take(consumer, 1)) {
        seen.add(record.value());
        boolean bad = record.value().equals("bad");
        assertThat(bad || System.currentTimeMillis() >= due).as("not early").isTrue();
        consumer.acknowledge(record, bad ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT);
      }
    }
    assertThat(consumer.commitSync().values()).containsOnly(Optional.empty());

    Map<String, Object> config =
        Map.of(
            "bootstrap.servers", cluster.kafkaBootstrapServers(), "auto.offset.reset", "earliest");
    try (var letters =
        new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      letters.assign(List.of(new TopicPartition(queue.deadLetterTopic(), 0)));
      assertThat(letters.poll(Duration.ofMinutes(1)))
          .extracting(ConsumerRecord::value)
          .containsExactly("bad");
    }
  }

  @Test
  void orderedQueueKeepsKeyOrderAcrossThreeProcessesAndRetries(@TempDir Path directory)
      throws Exception {
    createQueue(
        2, builder -> builder.ordered(true).backoff(Duration.ofMillis(5), Duration.ofMillis(5)));
    Path done = Files.createFile(directory.resolve("done"));
    List<Process> workers = new ArrayList<>();
    try {
      for (int i = 0; i < 3; i++) {
        workers.add(startWorker(done, directory.resolve("worker-" + i + ".log")));
      }
      Map<String, List<String>> sent = new HashMap<>();
      int count = 0;
      // The processes start at different times, so the work continues until each has had some.
      while (count < 300 || column(done, 2).distinct().count() < 3) {
        for (int i = 0; i < 100; i++, count++) {
          String key = "k" + count % 10;
          producer.send(new ProducerRecord<>(name, key, "v" + count));
          sent.computeIfAbsent(key, absent -> new ArrayList<>()).add("v" + count);
        }
        long total = count;
        await().atMost(Duration.ofMinutes(2)).until(() -> column(done, 1).count() >= total);
      }
      Map<String, List<String>> processed = new HashMap<>();
      for (String line : Files.readAllLines(done)) {
        String[] words = line.split(" ");
        processed.computeIfAbsent(words[0], absent -> new ArrayList<>()).add(words[1]);
      }
      assertThat(processed).isEqualTo(sent);
      assertThat(describeQueue().counts().redelivered()).isGreaterThanOrEqualTo(count / 3);
    } finally {
      workers.forEach(Process::destroyForcibly);
    }
  }

  private Process startWorker(Path done, Path log) throws IOException {
    return new ProcessBuilder(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-Xmx64m",
            "-XX:TieredStopAtLevel=1",
            "-cp",
            System.getProperty("java.class.path"),
            ShareWorkerProcess.class.getName(),
            cluster.kafkaBootstrapServers(),
            name,
            done.toString())
        .redirectErrorStream(true)
        .redirectOutput(log.toFile())
        .start();
  }

  private static Stream<String> column(Path file, int index) throws IOException {
    String text = Files.readString(file);
    return text.substring(0, text.lastIndexOf('\n') + 1)
        .lines()
        .map(line -> line.split(" ")[index]);
  }

  @Test
  void nativeAndKafkaWorkersShareOneQueue() throws Exception {
    createQueue(1, builder -> {});
    List<String> values = send(10);
    var consumer = consumer(Map.of("max.poll.records", 4));
    List<String> received = new ArrayList<>(valuesOf(take(consumer, 4)));

    try (var worker = client.queueConsumer(QueueConsumerConfig.builder(name).build())) {
      while (received.size() < values.size()) {
        for (var job : worker.poll(Duration.ofSeconds(1))) {
          received.add(new String(job.value(), UTF_8));
          job.ack().get();
        }
      }
    }
    consumer.commitSync();
    assertThat(received).containsExactlyInAnyOrderElementsOf(values);
    assertThat(describeQueue().counts().acked()).isEqualTo(10);
  }

  @Test
  void renewalKeepsARecordAndALateAcknowledgementFails() throws Exception {
    createQueue(1, builder -> {});
    send("slow");
    var consumer = consumer(EXPLICIT);
    var record = take(consumer, 1).get(0);
    configure("share.record.lock.duration.ms", "3600000");
    awaitConfigOnAllBrokers("3600000");
    consumer.acknowledge(record, AcknowledgeType.RENEW);
    assertThat(consumer.commitSync().values()).containsOnly(Optional.empty());
    assertThat(consumer.acquisitionLockTimeoutMs()).isPresent();
    record = take(consumer, 1).get(0);
    assertThat(record.deliveryCount()).contains((short) 1);

    configure("share.record.lock.duration.ms", "100");
    awaitConfigOnAllBrokers("100");
    consumer.acknowledge(record, AcknowledgeType.RENEW);
    consumer.commitSync();
    record = take(consumer, 1).get(0);
    await().until(() -> describeQueue().counts().ready() == 1);
    consumer.acknowledge(record);
    assertThat(consumer.commitSync().values())
        .singleElement()
        .satisfies(
            error -> assertThat(error).containsInstanceOf(InvalidRecordStateException.class));
    assertThat(describeQueue().counts().acked()).isZero();
  }

  private void awaitConfigOnAllBrokers(String value) throws IOException {
    for (int broker : cluster.ids()) {
      try (var socket = new KafkaSocket(cluster, broker)) {
        var request = KafkaRule.describeConfigs(ConfigResource.Type.GROUP, name);
        KafkaSocket.eventually()
            .until(() -> socket.call(request, 4).toString().contains("value='" + value + "'"));
      }
    }
  }

  @Test
  void closingReturnsRecordsAtOnceWithoutUsingUpTheirAttempts() throws Exception {
    createQueue(1, builder -> builder.maxAttempts(1).lease(Duration.ofHours(1)));
    send("job");
    for (int count = 1; count <= 3; count++) {
      assertThat(take(consumer(EXPLICIT), 1).get(0).deliveryCount()).contains((short) count);
      closeConsumers();
    }
    assertThat(describeQueue().counts().deadLettered()).isZero();
  }

  @Test
  void responseIsInOffsetOrderAndNeitherAGapNorALostSessionIsAnAck() throws Exception {
    createQueue(
        1, builder -> builder.lease(Duration.ofHours(1)).backoff(Duration.ZERO, Duration.ZERO));
    send(6);
    Uuid topicId = admin.describeTopics(List.of(name)).allTopicNames().get().get(name).topicId();
    int leader = cluster.leaderOf(name, 0);
    await().until(() -> describeQueue().counts().ready() == 6);
    try (var socket = new KafkaSocket(cluster, leader)) {
      var withoutBytes = socket.call(fetch(topicId, 0, 4).setMaxBytes(0), 2);
      assertThat(((ShareFetchResponseData) withoutBytes.data()).responses()).isEmpty();
      assertThat(acquired(socket, fetch(topicId, 0, 4))).containsExactly(0L, 1L, 2L, 3L);
      acquired(socket, fetch(topicId, 1, 0, batch(3, 3, AcknowledgeType.RELEASE.id)));
      acquired(socket, fetch(topicId, 2, 0, batch(1, 1, (byte) 0)));
      assertThat(acquired(socket, fetch(topicId, 3, 10))).containsExactly(1L, 3L, 4L, 5L);
      assertThat(errorOf(socket, fetch(topicId, 3, 0)))
          .isEqualTo(Errors.INVALID_SHARE_SESSION_EPOCH);
    }
    try (var socket = new KafkaSocket(cluster, leader)) {
      // An epoch that is out of sequence changes nothing, so this waits for the session to end.
      KafkaSocket.eventually()
          .until(() -> errorOf(socket, fetch(topicId, 9, 0)) == Errors.SHARE_SESSION_NOT_FOUND);
      assertThat(errorOf(socket, fetch(topicId, 4, 0, batch(0, 5, AcknowledgeType.ACCEPT.id))))
          .isEqualTo(Errors.SHARE_SESSION_NOT_FOUND);
    }
    assertThat(describeQueue().counts().acked()).isZero();
    assertThat(describeQueue().counts().inFlight()).isEqualTo(6);
  }

  /** Kafka's Java client fetches like this while its application renews another record. */
  @Test
  void memberThatOnlyFetchesDoesNotUseUpTheDeliveriesOfARecord() throws Exception {
    createQueue(1, builder -> builder.lease(Duration.ofMillis(100)));
    send("job");
    Uuid topicId = admin.describeTopics(List.of(name)).allTopicNames().get().get(name).topicId();
    await().until(() -> describeQueue().counts().ready() == 1);
    try (var socket = new KafkaSocket(cluster, cluster.leaderOf(name, 0))) {
      int epoch = 0;
      int deliveries = 0;
      // Each fetch waits for the last lease to expire, so all of them could get the record.
      while (epoch < 25) {
        var response = socket.call(fetch(topicId, epoch++, 1).setMaxWaitMs(1000), 2);
        deliveries += ((ShareFetchResponseData) response.data()).responses().size();
      }
      // Twelve deliveries would take over six minutes.
      assertThat(deliveries).isBetween(2, 11);
      await().until(() -> describeQueue().counts().ready() == 1);

      var lateAck = fetch(topicId, epoch, 1, batch(0, 0, AcknowledgeType.ACCEPT.id));
      var response = (ShareFetchResponseData) socket.call(lateAck, 2).data();
      var partition = response.responses().iterator().next().partitions().get(0);
      assertThat(partition.acquiredRecords()).as("any acknowledgement ends the wait").hasSize(1);
    }
  }

  private ShareFetchRequestData fetch(
      Uuid topicId, int epoch, int maxRecords, AcknowledgementBatch... batches) {
    var topic = new FetchTopic().setTopicId(topicId);
    topic.partitions().add(new FetchPartition().setAcknowledgementBatches(List.of(batches)));
    var request = new ShareFetchRequestData().setGroupId(name).setMemberId("member");
    request.topics().add(topic);
    return request.setShareSessionEpoch(epoch).setMaxRecords(maxRecords).setMaxWaitMs(30_000);
  }

  private static AcknowledgementBatch batch(long first, long last, byte type) {
    return new AcknowledgementBatch()
        .setFirstOffset(first)
        .setLastOffset(last)
        .setAcknowledgeTypes(List.of(type));
  }

  private static Errors errorOf(KafkaSocket socket, ShareFetchRequestData request)
      throws IOException {
    return Errors.forCode(((ShareFetchResponseData) socket.call(request, 2).data()).errorCode());
  }

  /** Returns the acquired offsets, which must be those of the records and in their order. */
  private static List<Long> acquired(KafkaSocket socket, ShareFetchRequestData request)
      throws IOException {
    var response = (ShareFetchResponseData) socket.call(request, 2).data();
    var partition = response.responses().iterator().next().partitions().get(0);
    assertThat(partition.acknowledgeErrorCode()).isZero();
    List<Long> offsets = new ArrayList<>();
    for (AcquiredRecords range : partition.acquiredRecords()) {
      LongStream.rangeClosed(range.firstOffset(), range.lastOffset()).forEach(offsets::add);
    }
    assertThat(((MemoryRecords) partition.records()).records())
        .extracting(record -> record.offset())
        .isEqualTo(offsets);
    return offsets;
  }

  @Test
  void partOfABatchKeepsItsAppendTime() throws Exception {
    createTopic(1, Map.of("message.timestamp.type", "LogAppendTime"));
    client.admin().queues().create(QueueSpec.of(name, name)).get();
    for (int i = 0; i < 10; i++) {
      producer.send(new ProducerRecord<>(name, 0, 1234L, "k", "v"));
    }
    assertThat(take(consumer(Map.of("max.poll.records", 1)), 10))
        .allMatch(each -> each.timestampType() == TimestampType.LOG_APPEND_TIME)
        .noneMatch(each -> each.timestamp() == 1234);
  }

  @Test
  void groupContinuesAfterItsCoordinatorIsKilled() throws Exception {
    createQueue(3, builder -> builder.lease(Duration.ofSeconds(5)));
    var consumer = consumer(Map.of());
    Set<String> missing = new HashSet<>(send(30));
    valuesOf(take(consumer, 1)).forEach(missing::remove);
    int coordinator = describe().coordinator().id();

    cluster.kill(coordinator);
    try {
      while (!missing.isEmpty()) {
        valuesOf(take(consumer, 1)).forEach(missing::remove);
      }
      await()
          .atMost(Duration.ofMinutes(1))
          .pollInSameThread()
          .until(
              () -> {
                consumer.poll(Duration.ofMillis(100));
                return describeQueue().counts().acked() == 30 && describe().members().size() == 1;
              });
    } finally {
      cluster.start(coordinator);
    }
  }

  @Test
  void toolsDescribeResetAndDeleteAGroup() throws Exception {
    createQueue(1, builder -> {});
    var partition = new TopicPartition(name, 0);
    List<String> values = send(10);
    var consumer = consumer(Map.of("client.id", "mailer", "max.poll.records", 1));
    take(consumer, 4);
    consumer.commitSync();

    assertThat(listed()).containsEntry(name, GroupState.STABLE);
    assertThat(describe().members())
        .singleElement()
        .satisfies(
            member -> {
              assertThat(member.clientId()).isEqualTo("mailer");
              assertThat(member.assignment().topicPartitions()).containsExactly(partition);
            });
    assertThat(offsets().get(partition).startOffset()).isEqualTo(4);
    assertThat(offsets().get(partition).lag()).contains(6L);
    assertThatThrownBy(admin.alterShareGroupOffsets(name, Map.of(partition, 0L)).all()::get)
        .hasRootCauseInstanceOf(GroupNotEmptyException.class);
    assertThatThrownBy(admin.deleteShareGroups(List.of(name)).all()::get)
        .hasCauseInstanceOf(GroupNotEmptyException.class);
    closeConsumers();

    for (int offset : List.of(8, 2)) {
      admin.alterShareGroupOffsets(name, Map.of(partition, (long) offset)).all().get();
      assertThat(valuesOf(take(consumer(Map.of()), 10 - offset)))
          .isEqualTo(values.subList(offset, 10));
      closeConsumers();
    }
    admin.deleteShareGroups(List.of(name)).all().get();
    assertThat(listed()).doesNotContainKey(name);

    admin.alterShareGroupOffsets(name, Map.of(partition, 5L)).all().get();
    assertThat(offsets().get(partition).startOffset()).isEqualTo(5);
    admin.deleteShareGroupOffsets(name, Set.of(name)).all().get();
    assertThat(offsets()).isEmpty();
  }

  @Test
  void deletingOffsetsCannotRemoveTheKeyOrderOfAQueue() throws Exception {
    createQueue(1, queue -> queue.ordered(true).backoff(Duration.ZERO, Duration.ZERO));
    await().until(() -> !offsets().isEmpty()); // The coordinator knows the queue.

    assertThatThrownBy(admin.deleteShareGroupOffsets(name, Set.of(name)).topicResult(name)::get)
        .hasCauseInstanceOf(InvalidRequestException.class)
        .hasMessageContaining("Reset the offsets, or delete the group");
    assertThat(hasQueue()).isTrue();
  }

  @Test
  void whatAQueueCannotDoFailsWithTheRemedy() throws Exception {
    createTopic(1, Map.of("cleanup.policy", "compact"));
    assertFails(name, List.of(name), InvalidRequestException.class, "use separate topics");
    assertFails("a b", List.of(name), InvalidGroupIdException.class, "only letters");

    String group = name + "-consumers";
    var offsets = Map.of(new TopicPartition(name, 0), new OffsetAndMetadata(0));
    admin.alterConsumerGroupOffsets(group, offsets).all().get();
    assertFails(group, List.of(name), GroupIdNotFoundException.class, "Use another group.id");
  }

  private void assertFails(String group, List<String> topics, Class<?> error, String text) {
    var consumer = consumer(Map.of("group.id", group));
    consumer.subscribe(topics);
    assertThatThrownBy(() -> pollUntil(consumer, () -> false))
        .isInstanceOf(error)
        .hasMessageContaining(text);
    closeConsumers();
  }

  private void createTopic(int partitions, Map<String, String> configs) throws Exception {
    var topic = new NewTopic(name, partitions, (short) 3).configs(configs);
    admin.createTopics(List.of(topic)).all().get();
    await().ignoreExceptions().until(() -> client.admin().listTopics().get().contains(name));
  }

  private QueueSpec createQueue(int partitions, Consumer<QueueSpec.Builder> settings)
      throws Exception {
    client.admin().createTopic(TopicSpec.of(name, partitions, 3)).get();
    QueueSpec.Builder builder = QueueSpec.builder(name, name);
    settings.accept(builder);
    client.admin().queues().create(builder.build()).get();
    return builder.build();
  }

  private void configure(String config, String value) throws Exception {
    var change = new AlterConfigOp(new ConfigEntry(config, value), AlterConfigOp.OpType.SET);
    var group = new ConfigResource(ConfigResource.Type.GROUP, name);
    admin.incrementalAlterConfigs(Map.of(group, List.of(change))).all().get();
  }

  private void send(String value) throws Exception {
    producer.send(new ProducerRecord<>(name, value, value)).get();
  }

  private List<String> send(int count) {
    List<String> values = IntStream.range(0, count).mapToObj(i -> "v" + i).toList();
    values.forEach(value -> producer.send(new ProducerRecord<>(name, value, value)));
    producer.flush();
    return values;
  }

  private KafkaShareConsumer<String, String> consumer(Map<String, Object> settings) {
    Map<String, Object> config = new HashMap<>();
    config.put("bootstrap.servers", cluster.kafkaBootstrapServers());
    config.put("group.id", name);
    config.putAll(settings);
    var consumer =
        new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumers.add(consumer);
    consumer.subscribe(List.of(name));
    return consumer;
  }

  /** Polls until it has at least this many records. */
  private static List<ConsumerRecord<String, String>> take(
      KafkaShareConsumer<String, String> consumer, int count) {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    KafkaSocket.eventually()
        .until(
            () -> {
              consumer.poll(Duration.ofMillis(100)).forEach(records::add);
              return records.size() >= count;
            });
    return records;
  }

  /** Polls, and expects no record. */
  private static void pollUntil(
      KafkaShareConsumer<String, String> consumer, Callable<Boolean> condition) {
    KafkaSocket.eventually()
        .until(
            () -> {
              assertThat(consumer.poll(Duration.ofMillis(50))).isEmpty();
              return condition.call();
            });
  }

  private static List<String> valuesOf(List<ConsumerRecord<String, String>> records) {
    return records.stream().map(ConsumerRecord::value).toList();
  }

  private boolean hasQueue() throws Exception {
    return client.admin().queues().list().get().stream().anyMatch(each -> each.name().equals(name));
  }

  private QueueAdmin.Description describeQueue() throws Exception {
    return client.admin().queues().describe(name).get();
  }

  private ShareGroupDescription describe() throws Exception {
    return admin.describeShareGroups(List.of(name)).all().get().get(name);
  }

  private Map<TopicPartition, SharePartitionOffsetInfo> offsets() throws Exception {
    return admin
        .listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec()))
        .partitionsToOffsetInfo(name)
        .get();
  }

  private static Map<String, GroupState> listed() throws Exception {
    return admin.listGroups(ListGroupsOptions.forShareGroups()).all().get().stream()
        .collect(Collectors.toMap(GroupListing::groupId, each -> each.groupState().orElseThrow()));
  }
}
