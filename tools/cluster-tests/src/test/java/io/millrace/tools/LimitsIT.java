package io.millrace.tools;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.net.RawClient;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Acl;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Compression;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.Gauge;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupListRequest;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.tools.cli.Threads;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * Fills every limit at once on broker processes with a 256 MB heap and default settings. The test
 * runs alone, because the flood would starve other tests of CPU time.
 */
@Tag("faults")
@Tag("torture")
class LimitsIT {
  private static final int PARTITIONS = 100;
  private static final List<String> TOPICS = List.of("flood-a", "flood-b", "flood-c", "flood-d");
  private static final byte[] VALUE = "value".getBytes(UTF_8);

  @RegisterExtension static final RunningCluster CLUSTER = new RunningCluster(3);

  private MillraceClient client;
  private Admin admin;
  private int counter;

  @Test
  void clusterServesRestartsAndResyncsAtAllLimitsAndTheFloodCanBeRemoved() throws Exception {
    try (var connected = MillraceClient.connect("127.0.0.1:" + CLUSTER.basePort());
        var producer = connected.producer()) {
      client = connected;
      admin = connected.admin();
      CLUSTER.succeed("topic", "create", "orders");
      assertServes(producer);

      fillTopicsAndQueues();
      fillUsers();
      fillQueueMemory();
      fillProducers();
      fillOffsets();
      fillGroups();
      floodWithListings();
      assertServes(producer);

      CLUSTER.succeed("cluster", "down");
      CLUSTER.succeed("cluster", "up", "--timeout", "5m");
      awaitHealthy();
      assertServes(producer);

      CLUSTER.succeed("cluster", "stop", "3");
      CLUSTER.succeed("cluster", "wipe", "3");
      CLUSTER.succeed("cluster", "start", "3", "--timeout", "5m");
      awaitHealthy();
      await().until(() -> usage(3, "offsets") > 0.9);
      assertServes(producer);

      removeTheFlood();
    }
    for (int broker = 1; broker <= 3; broker++) {
      assertThat(Files.readString(CLUSTER.home().resolve("broker-" + broker + "/log/broker.out")))
          .doesNotContain("OutOfMemoryError");
    }
  }

  /** The producer and the group existed before the flood, so they must keep working. */
  private static void assertServes(Producer<byte[], byte[]> producer) throws Exception {
    producer.send(ProducerRecord.of("orders", null, VALUE)).get();
    var consumed = CLUSTER.succeed("consume", "orders", "--group", "billing", "--count", "1");
    assertThat(consumed.out()).isEqualTo("value\n");
  }

  private void fillTopicsAndQueues() throws Exception {
    for (String topic : TOPICS) {
      admin.createTopic(TopicSpec.of(topic, PARTITIONS, 3)).get();
    }
    awaitHealthy();
    untilRejected(i -> admin.queues().create(QueueSpec.of("flood-q" + i, TOPICS.get(0))));
    assertThat(admin.listTopics().get()).filteredOn(name -> name.endsWith(".dlq")).hasSize(5);
    untilRejected(i -> admin.createTopic(TopicSpec.of("flood-t" + i, 53, 3)));
    assertThat(CLUSTER.fail("topic", "create", "one-more")).contains("513", "max.partitions");
    awaitHealthy();
  }

  private void fillUsers() throws Exception {
    admin.security().createUser("flood-user").get();
    untilRejected(
        i ->
            admin
                .security()
                .grant(
                    IntStream.range(0, 3000)
                        .mapToObj(n -> Acl.topic("flood-user", Acl.Operation.READ, i + "-" + n))
                        .toArray(Acl[]::new)));
  }

  /** Invents producer ids. Four topics that grow evenly can take 12/13 of the budget. */
  private void fillProducers() throws Exception {
    List<ByteString> topicIds = List.of(idOf(0), idOf(1), idOf(2), idOf(3));
    fill(
        "producers",
        () -> {
          var request = ProduceRequest.newBuilder();
          var payload = new ByteArrayOutputStream();
          for (int i = 0; i < 2000; i++) {
            var writer = new BatchWriter(Compression.NONE, 1024);
            writer.tryAppend(System.currentTimeMillis(), null, VALUE, List.of());
            ByteBuffer batch = writer.build(1_000_000L + counter++, (short) 0, 0);
            request
                .addBatchesBuilder()
                .setTopicId(topicIds.get(i / PARTITIONS % TOPICS.size()))
                .setPartition(i % PARTITIONS)
                .setSize(batch.remaining())
                .setCrc(BatchHeader.crc(batch, batch.position()));
            payload.write(ByteString.copyFrom(batch).toByteArray());
          }
          return sendToAll(ApiKind.PRODUCE, List.of(request.build()), payload.toByteArray());
        });
  }

  /** Takes leases for an hour, and never settles them. */
  private void fillQueueMemory() throws Exception {
    // Each leader may spend only its share of the budget, so all of them need jobs.
    try (var producer = client.producer()) {
      for (int i = 0; i < 100_000; i++) {
        producer.send(ProducerRecord.of(TOPICS.get(0), ("key" + i).getBytes(UTF_8), VALUE));
      }
    }
    fill(
        "queues",
        () -> sendToAll(ApiKind.QUEUE_RECEIVE, generate(5 * PARTITIONS, this::lease), new byte[0]));
  }

  private Message lease(int number) {
    return QueueReceiveRequest.newBuilder()
        .setQueue("flood-q" + number % 5)
        .addPartitions(number / 5 % PARTITIONS)
        .setLease(number + 1)
        .setLeaseMillis(3_600_000)
        .setMaxRecords(10_000)
        .build();
  }

  private void fillOffsets() throws Exception {
    for (String topic : TOPICS) {
      for (int partition = 0; partition < PARTITIONS; partition++) {
        admin
            .markProcessed("flood-everywhere", new TopicPartition(topic, partition), 0, List.of())
            .get();
      }
    }
    ByteString topicId = idOf(1);
    IntFunction<Message> commit =
        number -> {
          var request = CommitRequest.newBuilder().setGroup("flood-o" + number);
          for (int partition = 0; partition < PARTITIONS; partition++) {
            request.addPartitionsBuilder().setTopicId(topicId).setPartition(partition);
          }
          return request.build();
        };
    // A burst is two fifths of the budget, so all leaders compete for the rest during the third.
    fill("offsets", () -> sendToAll(ApiKind.COMMIT, generate(200, commit), new byte[0]));
    var partition = new TopicPartition(TOPICS.get(1), 0);
    untilRejected(i -> admin.markProcessed("flood-last" + i, partition, 0, List.of()));
  }

  /** Mixes long subscriptions, many partitions and many small groups. */
  private void fillGroups() throws Exception {
    IntFunction<Message> join =
        number -> {
          var request =
              GroupHeartbeatRequest.newBuilder()
                  .setKind(HeartbeatKind.HEARTBEAT_JOIN)
                  .setGroup("flood-g" + number)
                  .setMember("member")
                  .setSessionTimeoutMillis(3_600_000)
                  .addPatterns(number % 50 == 0 ? "flood-*" : "orders");
          for (int i = 0; i < (number % 200 == 1 ? 999 : 0); i++) {
            request.addExcluded("%0249d".formatted(i));
          }
          return request.build();
        };
    // The group billing gives back its member's share when it leaves, and needs it to join again.
    var placeholder = ((GroupHeartbeatRequest) join.apply(1)).toBuilder().setGroup("placeholder");
    sendToAll(ApiKind.GROUP_HEARTBEAT, List.of(placeholder.build()), new byte[0]);
    fill("groups", () -> sendToAll(ApiKind.GROUP_HEARTBEAT, generate(200, join), new byte[0]));
    sendToAll(ApiKind.GROUP_HEARTBEAT, generate(200, join), new byte[0]);
    assertThat(CLUSTER.fail("consume", "flood-a", "--group", "new", "--timeout", "5m"))
        .contains("bytes of consumer groups", "group.memory.bytes");
    CLUSTER.succeed("group", "delete", "placeholder", "--force");
  }

  /** These requests are tiny, but each makes the broker collect much of the state. */
  private static void floodWithListings() throws Exception {
    var offsets = OffsetFetchRequest.newBuilder().setGroup("flood-everywhere").build();
    List<Future<Void>> floods = new ArrayList<>();
    for (int i = 0; i < 16; i++) {
      ApiKind kind = i % 4 == 0 ? ApiKind.GROUP_LIST : ApiKind.OFFSET_FETCH;
      Message request = i % 4 == 0 ? GroupListRequest.getDefaultInstance() : offsets;
      var requests = Collections.nCopies(256, request);
      floods.add(Threads.start("flood", () -> sendToAll(kind, requests, new byte[0])));
    }
    for (Future<Void> flood : floods) {
      flood.get();
    }
  }

  private void removeTheFlood() throws Exception {
    CLUSTER.succeed("group", "delete", "--prefix", "flood-", "--force");
    CLUSTER.succeed("queue", "delete", "--prefix", "flood-", "--force");
    CLUSTER.succeed("user", "delete", "--prefix", "flood-");
    for (String topic : TOPICS) {
      CLUSTER.succeed("topic", "expire-producers", topic, "--idle", "0s");
    }
    for (String budget : List.of("groups", "offsets", "producers", "queues")) {
      await(budget).until(() -> highestUsage(budget) < 0.01);
    }
    CLUSTER.succeed("topic", "delete", "--prefix", "flood-");

    // Another client deleted the topics, so this client's broker may not have applied that yet.
    await().untilAsserted(() -> assertThat(admin.listTopics().get()).containsExactly("orders"));
    // The brokers are still removing 500 replicas each, which takes minutes on a busy machine.
    CLUSTER.succeed("topic", "create", "one-more", "--request-timeout", "5m");
    CLUSTER.succeedWith("new\n", "produce", "one-more");
    assertThat(CLUSTER.succeed("consume", "one-more", "--group", "new", "--count", "1").out())
        .isEqualTo("new\n");
  }

  private static void untilRejected(IntFunction<Future<?>> request) {
    Throwable failure = null;
    for (int i = 0; i < 10_000 && failure == null; i++) {
      failure = catchThrowable(request.apply(i)::get);
    }
    assertThat(failure).hasMessageContaining("LIMIT_EXCEEDED");
  }

  /** Repeats a burst of requests until a budget is nearly full, and checks that it holds. */
  private void fill(String budget, Callable<?> burst) throws Exception {
    await(budget)
        .pollInSameThread()
        .until(
            () -> {
              burst.call();
              return isNearlyFull(budget);
            });
    burst.call();
    assertThat(highestUsage(budget)).as(budget).isLessThanOrEqualTo(1);
  }

  /**
   * Queues are full when every leader has used its share. The last quarter of their limit is
   * reserved for queues that hold little, so a flood need not reach it.
   */
  private boolean isNearlyFull(String budget) throws Exception {
    if (!budget.equals("queues")) {
      return highestUsage(budget) > 0.9;
    }
    return usage(1, "queues_led") > 0.9
        && usage(2, "queues_led") > 0.9
        && usage(3, "queues_led") > 0.9;
  }

  private List<Message> generate(int count, IntFunction<Message> request) {
    return IntStream.range(0, count).mapToObj(i -> request.apply(counter++)).toList();
  }

  /** Sends the requests to all brokers at once. Only the leader acts on each. */
  private static Void sendToAll(ApiKind kind, List<Message> requests, byte[] payload)
      throws Exception {
    List<Future<Void>> floods = new ArrayList<>();
    for (int broker : List.of(1, 2, 3)) {
      floods.add(Threads.start("flood", () -> sendTo(broker, kind, requests, payload)));
    }
    for (Future<Void> flood : floods) {
      flood.get();
    }
    return null;
  }

  private static Void sendTo(int broker, ApiKind kind, List<Message> requests, byte[] payload)
      throws IOException {
    var address = new InetSocketAddress("127.0.0.1", CLUSTER.basePort() + broker - 1);
    try (var raw = new RawClient(address)) {
      raw.hello();
      for (Message request : requests) {
        raw.send(kind, 2, request, payload);
      }
      for (int i = 0; i < requests.size(); i++) {
        raw.read();
      }
    }
    return null;
  }

  private ByteString idOf(int topic) throws Exception {
    return Uuids.toBytes(admin.describeTopic(TOPICS.get(topic)).get().id());
  }

  private double highestUsage(String budget) throws Exception {
    return Math.max(usage(1, budget), Math.max(usage(2, budget), usage(3, budget)));
  }

  private double usage(int broker, String budget) throws Exception {
    Map<String, Long> gauges =
        ClusterOperations.of(client.admin()).brokerStatus(broker).get().getGaugesList().stream()
            .collect(Collectors.toMap(Gauge::getName, Gauge::getUsed, (first, second) -> first));
    return (double) gauges.get("millrace.budget.used.bytes,budget=" + budget)
        / gauges.get("millrace.budget.limit.bytes,budget=" + budget);
  }

  private static void awaitHealthy() {
    await().until(() -> CLUSTER.run("cluster", "status").exitCode() == 0);
  }
}
