package io.millrace.client;

import static io.millrace.client.Records.failure;
import static io.millrace.client.Records.get;
import static io.millrace.client.Records.keyed;
import static io.millrace.client.Records.read;
import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.ClusterDescription;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.Reader;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.errors.UnreachableException;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.fake.Fault;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.TopicSettings;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Connections, metadata, admin operations and shutdown. */
class ClientTest {

  private FakeCluster cluster;

  @BeforeEach
  void start() {
    cluster = new FakeCluster(3);
    cluster.createTopic("t", 6);
  }

  @AfterEach
  void stop() {
    cluster.close();
  }

  private MillraceClient connect() {
    return MillraceClient.connect(ClientConfig.of(cluster.bootstrap()));
  }

  /** Returns a client whose next admin call starts no metadata request in the background. */
  private MillraceClient connectAndDiscover() {
    return connect().awaitConnected(Duration.ofSeconds(30));
  }

  private ClientConfig quick() {
    return ClientConfig.builder(cluster.bootstrap()).requestTimeout(Duration.ofMillis(500)).build();
  }

  @Test
  void producesAndReadsBack() {
    try (MillraceClient client = connect()) {
      List<CompletableFuture<RecordMetadata>> acks = new ArrayList<>();
      try (Producer<byte[], byte[]> producer = client.producer()) {
        for (int i = 0; i < 10_000; i++) {
          acks.add(producer.send(keyed("t", "k" + i % 100, "v" + i)));
        }
      }
      assertThat(acks).allMatch(CompletableFuture::isDone);
      Reader<byte[], byte[]> reader = client.reader();
      reader.assignAll("t");
      assertThat(read(reader, 10_000)).hasSize(10_000);
      assertThat(reader.poll(Duration.ofMillis(50))).isEmpty();
    }
  }

  // Connections

  @Test
  void unreachableNamesEveryAddressAndWhy() {
    List<String> addresses = List.of("127.0.0.1:1", "no-such-host.invalid:19801");
    try (MillraceClient client =
        MillraceClient.connect(
            ClientConfig.builder(addresses).requestTimeout(Duration.ofMillis(500)).build())) {
      // On a busy machine, a call can time out before it has tried every address.
      await()
          .untilAsserted(
              () -> {
                MillraceException failure = failure(client.admin().listTopics());
                assertThat(failure).isInstanceOf(UnreachableException.class);
                assertThat(failure.outcome()).isEqualTo(Outcome.NOT_DONE);
                assertThat(failure.getMessage())
                    .contains("127.0.0.1:1 (connection refused)")
                    .contains("no-such-host.invalid:19801 (unknown host)");
                UnreachableException again =
                    catchThrowableOfType(
                        UnreachableException.class,
                        () -> client.awaitConnected(Duration.ofMillis(500)));
                assertThat(again.reasons().keySet()).containsExactlyInAnyOrderElementsOf(addresses);
              });
    }
  }

  @Test
  void awaitConnectedWaitsLongerThanTheRequestTimeout() {
    cluster.brokersDown();
    try (MillraceClient client = MillraceClient.connect(quick())) {
      var connected =
          CompletableFuture.supplyAsync(() -> client.awaitConnected(Duration.ofHours(1)));
      for (int timeouts = 0; timeouts < 3; timeouts++) {
        assertThat(failure(client.admin().listTopics())).isInstanceOf(UnreachableException.class);
      }
      cluster.brokersUp();

      assertThat(get(connected)).isSameAs(client);
    }
  }

  @Test
  void oneReachableBootstrapAddressIsEnough() {
    cluster.broker(1).stop();
    cluster.broker(2).stop();
    try (MillraceClient client = connect().awaitConnected(Duration.ofMinutes(3))) {
      assertThat(get(client.admin().describeCluster()).brokers()).hasSize(3);
    }
  }

  @Test
  void garbageInsteadOfABrokerIsReported() throws IOException {
    try (ServerSocket server = new ServerSocket(0, 5, InetAddress.getLoopbackAddress())) {
      Thread thread =
          new Thread(
              () -> {
                while (!server.isClosed()) {
                  try (Socket socket = server.accept()) {
                    socket.getOutputStream().write("HTTP/1.1 400 Bad Request\r\n".getBytes());
                  } catch (IOException e) {
                    return;
                  }
                }
              });
      thread.setDaemon(true);
      thread.start();
      ClientConfig config =
          ClientConfig.builder("127.0.0.1:" + server.getLocalPort())
              .requestTimeout(Duration.ofMillis(500))
              .build();
      try (MillraceClient client = MillraceClient.connect(config)) {
        await()
            .untilAsserted(
                () ->
                    assertThat(failure(client.admin().listTopics()))
                        .isInstanceOf(UnreachableException.class)
                        .hasMessageContaining("magic"));
      }
    }
  }

  @Test
  void connectionsAreSharedAndOpenedOnDemand() {
    try (MillraceClient client = connect()) {
      Producer<byte[], byte[]> one = client.producer();
      Producer<byte[], byte[]> two = client.producer();
      for (int p = 0; p < 6; p++) {
        get(one.send(to("t", p, "a")));
        get(two.send(to("t", p, "b")));
      }
      for (int id = 1; id <= 3; id++) {
        assertThat(cluster.broker(id).accepted()).isEqualTo(1);
      }
    }
  }

  @Test
  void reconnectsWithBackOff() {
    try (MillraceClient client = connect()) {
      Producer<byte[], byte[]> producer =
          client.producer(ProducerConfig.builder().deliveryTimeout(Duration.ofMillis(600)).build());
      get(client.producer().send(to("t", 0, "a")));
      cluster.broker(1).stop();
      failure(producer.send(to("t", 0, "b")));
      cluster.broker(1).start();
      await()
          .untilAsserted(
              () ->
                  assertThat(producer.send(to("t", 0, "c")).handle((r, e) -> e == null).get())
                      .isTrue());
    }
  }

  // Metadata

  @Test
  void neverGoesBackToOlderMetadata() {
    try (MillraceClient client = connect()) {
      get(client.producer().send(to("t", 0, "a")));
      long index = client.context().metadata().view().index();
      assertThat(index).isPositive();
      cluster.metadataIndex(index - 1);
      cluster.deleteTopicQuietly("t");
      get(client.admin().describeCluster());
      client.context().metadata().refreshSoon();
      await()
          .during(200, TimeUnit.MILLISECONDS)
          .until(() -> client.context().metadata().view().topic("t") != null);
      assertThat(client.context().metadata().view().index()).isEqualTo(index);
      cluster.metadataIndex(index + 1);
      await().until(() -> client.context().metadata().view().topic("t") == null);
    }
  }

  /** Each read can go to another broker, which rejects it if it is behind the request's index. */
  @Test
  void adminReadRequiresMetadataAsNewAsThePreviousRead() {
    try (MillraceClient client = connectAndDiscover()) {
      Admin admin = client.admin();
      cluster.metadataIndex(10);
      get(admin.describeTopic("t"));
      cluster.metadataIndex(20);
      get(admin.listTopics());
      cluster.metadataIndex(30);
      get(admin.describeCluster());
      get(admin.describeTopic("t"));

      assertThat(cluster.seen(ApiKind.METADATA))
          .map(seen -> ((MetadataRequest) seen.request()).getContext().getMetadataIndex())
          .containsSubsequence(10L, 20L, 30L);
    }
  }

  @Test
  void requestsCarryMetadataIndex() {
    try (MillraceClient client = connect()) {
      get(client.producer().send(to("t", 0, "a")));
      client.context().metadata().refreshSoon();
      await()
          .until(
              () ->
                  cluster.seen(ApiKind.METADATA).stream()
                      .map(s -> (MetadataRequest) s.request())
                      .anyMatch(
                          r ->
                              r.getContext().getMetadataIndex() > 0
                                  && r.getContext().getClientId().equals("millrace-java")
                                  && r.getContext().getDeadlineMillis() > 0));
    }
  }

  @Test
  void failedLookupDoesNotAffectOthersWaitingForTopic() {
    ClientConfig config =
        ClientConfig.builder(cluster.bootstrap())
            .unknownTopicTimeout(Duration.ofSeconds(60))
            .metadataMaxAge(Duration.ofMillis(100))
            .build();
    try (MillraceClient client = MillraceClient.connect(config)) {
      TopicPartition late = new TopicPartition("late", 0);
      CompletableFuture<RecordMetadata> sent = client.producer().send(to("late", 0, "a"));
      Reader<byte[], byte[]> reader = client.reader();
      reader.assign(List.of(late));
      reader.seek(late, 0);
      var lookup =
          client
              .context()
              .offsets()
              .lookUp(List.of(late), OffsetSpec.latest(), Deadline.after(300));
      assertThat(failure(lookup).code()).isEqualTo(ErrorCode.NOT_READY);

      cluster.createTopic("late", 1);

      assertThat(get(sent).offset()).isZero();
      assertThat(read(reader, 1)).hasSize(1);
    }
  }

  @Test
  void detectsUnknownTopicWhenBootstrapBrokerIsIsolated() {
    cluster.isolate(1);
    try (MillraceClient client =
        MillraceClient.connect(ClientConfig.of(cluster.broker(1).address()))) {
      client.awaitConnected(Duration.ofMinutes(3));
      assertThat(failure(client.admin().describeTopic("nosuch")))
          .isInstanceOf(UnknownTopicException.class);
    }
    try (MillraceClient client =
        MillraceClient.connect(ClientConfig.of(cluster.broker(1).address()))) {
      Reader<byte[], byte[]> reader = client.reader();
      assertThatThrownBy(() -> reader.assignAll("nosuch"))
          .isInstanceOf(UnknownTopicException.class);
    }
  }

  // Admin

  @Test
  void adminManagesTopicsAndListsOffsets() {
    try (MillraceClient client = connect()) {
      Admin admin = client.admin();
      TopicDescription created = get(admin.createTopic(TopicSpec.of("orders", 4, 3)));
      assertThat(created.name()).isEqualTo("orders");
      assertThat(created.partitions()).hasSize(4);
      assertThat(get(admin.listTopics())).containsExactly("orders", "t");
      assertThat(get(admin.describeTopic("orders")).id()).isEqualTo(created.id());
      ClusterDescription described = get(admin.describeCluster());
      assertThat(described.clusterId()).isEqualTo("fake");
      assertThat(described.brokers())
          .extracting(ClusterDescription.Broker::id)
          .containsExactly(1, 2, 3);
      get(client.producer().send(to("orders", 3, "x")));
      TopicPartition tp = new TopicPartition("orders", 3);
      assertThat(get(admin.listOffsets(List.of(tp), OffsetSpec.latest())).get(tp).offset())
          .isEqualTo(1);
      assertThat(get(admin.listOffsets(List.of(tp), OffsetSpec.earliest())).get(tp).offset())
          .isZero();
      get(admin.deleteTopic("orders"));
      assertThat(get(admin.listTopics())).containsExactly("t");
    }
  }

  @Test
  void topicSettingsReachTheBroker() {
    try (MillraceClient client = connect()) {
      get(
          client
              .admin()
              .createTopic(
                  TopicSpec.builder("orders")
                      .partitions(2)
                      .replicas(3)
                      .fsync(FsyncPolicy.INTERVAL)
                      .fsyncInterval(Duration.ofMillis(4))
                      .maxRecordBytes(5)
                      .retention(Duration.ofMillis(6))
                      .retentionBytes(7)
                      .segmentBytes(8)
                      .segmentAge(Duration.ofMillis(9))
                      .maxPartitionBytes(10)
                      .build()));
    }
    var request = (CreateTopicRequest) cluster.seen(ApiKind.CREATE_TOPIC).get(0).request();
    assertThat(request.getSettings())
        .isEqualTo(
            TopicSettings.newBuilder()
                .setPartitions(2)
                .setReplicas(3)
                .setFsync(io.millrace.protocol.message.FsyncPolicy.FSYNC_INTERVAL)
                .setFsyncIntervalMillis(4)
                .setMaxRecordBytes(5)
                .setRetentionMillis(6)
                .setRetentionBytes(7)
                .setSegmentBytes(8)
                .setSegmentMillis(9)
                .setMaxPartitionBytes(10)
                .build());
  }

  @Test
  void typedProducerSerializesKeysAndValues() {
    try (MillraceClient client = connect()) {
      Serde<Integer> hex =
          Serdes.of(number -> Records.bytes(Integer.toHexString(number)), bytes -> 0);
      get(client.producer(Serdes.string(), hex).send(ProducerRecord.of("t", 2, "anna", 255)));
    }
    assertThat(cluster.records("t", 2).get(0).key()).isEqualTo(Records.bytes("anna"));
    assertThat(cluster.values("t", 2)).containsExactly("ff");
  }

  @Test
  void adminFailuresAreTyped() {
    try (MillraceClient client = connect()) {
      Admin admin = client.admin();
      assertThat(failure(admin.createTopic(TopicSpec.of("t", 1, 1))).code())
          .isEqualTo(ErrorCode.TOPIC_EXISTS);
      assertThat(failure(admin.describeTopic("nosuch"))).isInstanceOf(UnknownTopicException.class);
      assertThatThrownBy(() -> admin.describeTopic("bad name"))
          .isInstanceOf(IllegalArgumentException.class);
      assertThatThrownBy(() -> TopicSpec.of("", 1, 1)).isInstanceOf(IllegalArgumentException.class);
      MillraceException offsets =
          failure(admin.listOffsets(List.of(new TopicPartition("t", 77)), OffsetSpec.latest()));
      assertThat(offsets.code()).isEqualTo(ErrorCode.UNKNOWN_PARTITION);
    }
  }

  @Test
  void offsetLookupNamesTheFirstPartitionWithoutALeader() {
    List<TopicPartition> partitions = new ArrayList<>();
    for (int partition = 3; partition >= 0; partition--) {
      partitions.add(new TopicPartition("t", partition));
      cluster.moveLeader("t", partition, partition == 3 ? 1 : 0);
    }
    try (MillraceClient client = MillraceClient.connect(quick())) {
      // On a busy machine, a call can time out before it has the metadata.
      await()
          .untilAsserted(
              () -> {
                MillraceException failure =
                    failure(client.admin().listOffsets(partitions, OffsetSpec.latest()));
                assertThat(failure.code()).isEqualTo(ErrorCode.NOT_READY);
                assertThat(failure.getMessage())
                    .endsWith("for t-2 timed out after 500 ms: no leader of t-2 is known");
              });
    }
  }

  @Test
  void retriesReadButNotCreateAfterUnknownOutcome() {
    try (MillraceClient client = connectAndDiscover()) {
      Admin admin = client.admin();
      int[] count = {0};
      cluster.script(
          (broker, kind, request) ->
              kind == ApiKind.METADATA && count[0]++ < 2
                  ? new Fault.Drop(false)
                  : kind == ApiKind.CREATE_TOPIC ? new Fault.Drop(true) : Fault.NONE);
      assertThat(get(admin.listTopics())).containsExactly("t");
      MillraceException unknown = failure(admin.createTopic(TopicSpec.of("maybe", 1, 1)));
      assertThat(unknown.outcome()).isEqualTo(Outcome.UNKNOWN);
      assertThat(cluster.seen(ApiKind.CREATE_TOPIC)).hasSize(1);
      assertThat(get(admin.listTopics())).containsExactly("maybe", "t");
    }
  }

  @Test
  void retriesCreateAfterRejection() {
    try (MillraceClient client = connect()) {
      int[] count = {0};
      cluster.script(
          (broker, kind, request) ->
              kind == ApiKind.CREATE_TOPIC && count[0]++ < 2
                  ? Fault.reject(ErrorCode.NO_METADATA_LEADER)
                  : Fault.NONE);
      assertThat(get(client.admin().createTopic(TopicSpec.of("slow", 1, 1))).name())
          .isEqualTo("slow");
    }
  }

  @Test
  void adminCallLeavesItsOnlyBootstrapBrokerIfThatIsIsolated() {
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.CREATE_TOPIC && broker.id() == 1
                ? Fault.reject(ErrorCode.NO_METADATA_LEADER)
                : Fault.NONE);
    try (MillraceClient client = MillraceClient.connect(cluster.bootstrap().get(0))) {
      assertThat(get(client.admin().createTopic(TopicSpec.of("new", 1, 1))).name())
          .isEqualTo("new");
    }
  }

  // Shutdown

  @Test
  void closeFailsRetryingCalls() {
    MillraceClient client = connect();
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.OFFSET_FETCH ? Fault.reject(ErrorCode.NOT_READY) : Fault.NONE);
    CompletableFuture<?> offsets =
        client.admin().committedOffsets("g", List.of(new TopicPartition("t", 0)));
    await().until(() -> cluster.seen(ApiKind.OFFSET_FETCH).size() > 1);
    client.close();
    assertThat(failure(offsets).code()).isEqualTo(ErrorCode.CLIENT_CLOSED);
  }

  @Test
  void closedClientRejectsCalls() {
    MillraceClient client = connect();
    Producer<byte[], byte[]> producer = client.producer();
    Reader<byte[], byte[]> reader = client.reader();
    get(producer.send(to("t", 0, "a")));
    client.close();
    client.close();
    assertThat(failure(producer.send(to("t", 0, "b")))).isInstanceOf(ClientClosedException.class);
    assertThatThrownBy(() -> reader.poll(Duration.ofMillis(10)))
        .isInstanceOf(ClientClosedException.class);
    assertThatThrownBy(() -> client.producer()).isInstanceOf(ClientClosedException.class);
    assertThatThrownBy(() -> client.reader()).isInstanceOf(ClientClosedException.class);
    assertThat(failure(client.admin().listTopics()).code()).isEqualTo(ErrorCode.CLIENT_CLOSED);
  }
}
