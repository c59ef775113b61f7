package io.millrace.client.producer;

import static io.millrace.client.Records.bytes;
import static io.millrace.client.Records.failure;
import static io.millrace.client.Records.get;
import static io.millrace.client.Records.keyed;
import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.Records;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.errors.BufferFullException;
import io.millrace.client.errors.DeliveryTimeoutException;
import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.fake.Fault;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ProduceRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.utils.Utils;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Batching, partitioning, validation and callbacks of the producer. */
class ProducerTest {

  private FakeCluster cluster;
  private MillraceClient client;

  @BeforeEach
  void start() {
    cluster = new FakeCluster(3);
    cluster.createTopic("t", 6);
    client = MillraceClient.connect(ClientConfig.of(cluster.bootstrap()));
  }

  @AfterEach
  void stop() {
    client.close(Duration.ZERO);
    cluster.close();
  }

  @Test
  void ackReportsPartitionAndOffset() {
    Producer<byte[], byte[]> producer = client.producer();
    assertThat(get(producer.send(to("t", 4, "a"))))
        .isEqualTo(new RecordMetadata("t", 4, 0, 1, FsyncPolicy.ALWAYS, false));
    assertThat(get(producer.send(to("t", 4, "b"))).offset()).isEqualTo(1);
    assertThat(cluster.values("t", 4)).containsExactly("a", "b");
  }

  @Test
  void keysGoWhereKafkaPutsThem() {
    Producer<byte[], byte[]> producer = client.producer();
    for (int i = 0; i < 50; i++) {
      String key = "key-" + i;
      RecordMetadata ack = get(producer.send(keyed("t", key, "v")));
      assertThat(ack.partition()).isEqualTo(Utils.toPositive(Utils.murmur2(bytes(key))) % 6);
    }
  }

  @Test
  void recordsWithoutKeyShareBatchesAndChangePartition() {
    Producer<byte[], byte[]> producer =
        client.producer(
            ProducerConfig.builder().linger(Duration.ofSeconds(60)).batchBytes(1_000).build());
    List<CompletableFuture<RecordMetadata>> sent = new ArrayList<>();
    for (int i = 0; i < 10_000; i++) {
      sent.add(producer.send(ProducerRecord.of("t", bytes("value-" + i))));
    }
    producer.flush();
    Map<Integer, Integer> perPartition = new HashMap<>();
    int changes = 0;
    int last = -1;
    for (CompletableFuture<RecordMetadata> ack : sent) {
      int partition = ack.join().partition();
      perPartition.merge(partition, 1, Integer::sum);
      changes += partition == last ? 0 : 1;
      last = partition;
    }
    assertThat(perPartition).hasSize(6);
    // About 50 records fit in 1,000 bytes.
    assertThat(changes).isBetween(100, 400);
  }

  @Test
  void stickyChoiceAvoidsPartitionsWithoutLeader() {
    for (int p = 0; p < 5; p++) {
      cluster.moveLeader("t", p, 0);
    }
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ZERO).build());
    get(producer.send(to("t", 5, "known now")));
    for (int i = 0; i < 10; i++) {
      assertThat(get(producer.send(ProducerRecord.of("t", bytes("v")))).partition()).isEqualTo(5);
    }
  }

  @Test
  void keepsHeadersTimestampsAndNulls() {
    Producer<byte[], byte[]> producer = client.producer();
    List<Header> headers = List.of(new Header("a", bytes("1")), new Header("b", null));
    get(producer.send(new ProducerRecord<>("t", 0, bytes("k"), null, headers, 1234L)));
    RecordView stored = cluster.records("t", 0).get(0);
    assertThat(stored.key()).isEqualTo(bytes("k"));
    assertThat(stored.value()).isNull();
    assertThat(stored.headers()).isEqualTo(headers);
    assertThat(stored.timestamp()).isEqualTo(1234L);
  }

  @ParameterizedTest
  @EnumSource(Compression.class)
  void compresses(Compression compression) {
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().compression(compression).build());
    List<CompletableFuture<RecordMetadata>> sent = new ArrayList<>();
    for (int i = 0; i < 500; i++) {
      sent.add(producer.send(to("t", 0, "the same text again and again " + i % 3)));
    }
    sent.forEach(Records::get);
    assertThat(cluster.values("t", 0)).hasSize(500).contains("the same text again and again 2");
    int payload = 0;
    for (FakeCluster.Seen seen : cluster.seen(ApiKind.PRODUCE)) {
      payload += ((ProduceRequest) seen.request()).getBatches(0).getSize();
    }
    int plain = 500 * 37;
    if (compression == Compression.NONE) {
      assertThat(payload).isGreaterThan(plain);
    } else {
      assertThat(payload).isLessThan(plain / 2);
    }
  }

  @Test
  void oneRequestCarriesTheBatchesForABroker() {
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ofSeconds(60)).build());
    get(client.producer().send(to("t", 0, "connects")));
    int before = cluster.seen(ApiKind.PRODUCE).size();
    for (int p = 0; p < 6; p++) {
      producer.send(to("t", p, "x"));
    }
    producer.flush();
    List<FakeCluster.Seen> requests = cluster.seen(ApiKind.PRODUCE);
    requests = requests.subList(before, requests.size());
    assertThat(requests).hasSize(3);
    for (FakeCluster.Seen seen : requests) {
      assertThat(((ProduceRequest) seen.request()).getBatchesCount()).isEqualTo(2);
      assertThat(((ProduceRequest) seen.request()).getContext().getDeadlineMillis())
          .isBetween(1L, 30_000L);
    }
  }

  /** The lower bound holds on any machine, however slow. */
  @Test
  void aPartialBatchWaitsForABusyBrokerButNotForever() {
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ZERO).build());
    get(producer.send(to("t", 0, "connects")));
    cluster.script(
        (broker, kind, request) -> kind == ApiKind.PRODUCE ? new Fault.Silence(true) : Fault.NONE);
    CompletableFuture<RecordMetadata> stuck = producer.send(to("t", 0, "gets no response"));
    await().until(() -> cluster.values("t", 0).size() == 2);
    cluster.script((broker, kind, request) -> Fault.NONE);

    long start = System.nanoTime();
    get(producer.send(to("t", 3, "same broker")));
    assertThat(Duration.ofNanos(System.nanoTime() - start)).isGreaterThan(Duration.ofMillis(50));
    assertThat(stuck).isNotDone();
  }

  /** Checks only that the batches take at least some time, which a slow machine cannot break. */
  @Test
  void partialBatchesWaitForAFullWindowButNotForever() {
    int batches = 256; // Eight windows, of which each counts for 50 ms.
    cluster.createTopic("wide", 3 * batches);
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ZERO).build());
    get(producer.send(to("wide", 0, "connects")));
    cluster.script(
        (broker, kind, request) -> kind == ApiKind.PRODUCE ? new Fault.Silence(true) : Fault.NONE);

    long start = System.nanoTime();
    for (int partition = 0;
        partition < 3 * batches;
        partition += 3) { // These have the same leader.
      producer.send(to("wide", partition, "x"));
    }
    await()
        .until(
            () -> cluster.endOffsets("wide").stream().mapToLong(end -> end).sum() == 1 + batches);

    assertThat(Duration.ofNanos(System.nanoTime() - start)).isGreaterThan(Duration.ofMillis(350));
  }

  @Test
  void partialBatchesOfOnePartitionAreNotPipelined() {
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ZERO).build());
    get(producer.send(to("t", 0, "connects")));
    CompletableFuture<Void> release = new CompletableFuture<>();
    cluster.script(
        (broker, kind, request) -> kind == ApiKind.PRODUCE ? new Fault.Hold(release) : Fault.NONE);
    producer.send(to("t", 0, "held"));
    await().until(() -> cluster.seen(ApiKind.PRODUCE).size() == 2);
    cluster.script((broker, kind, request) -> Fault.NONE);

    CompletableFuture<RecordMetadata> waiting = producer.send(to("t", 0, "waits"));
    get(producer.send(to("t", 3, "same broker, but another partition")));
    assertThat(cluster.sequences()).doesNotContain(2);

    release.complete(null);
    assertThat(get(waiting).offset()).isEqualTo(2);
  }

  @Test
  void lingerEndsABatch() {
    long start = System.nanoTime();
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ofSeconds(1)).build());
    List<CompletableFuture<RecordMetadata>> sent = new ArrayList<>();
    for (int i = 0; i < 100; i++) {
      sent.add(producer.send(to("t", 0, "v" + i)));
    }
    sent.forEach(Records::get);
    // Every batch has lingered for a second. Only on a stalled machine is there more than one.
    long seconds = Duration.ofNanos(System.nanoTime() - start).plusMillis(100).toSeconds();
    assertThat(cluster.seen(ApiKind.PRODUCE)).hasSizeBetween(1, (int) seconds);
  }

  @Test
  void manyThreadsKeepTheirOrderPerKey() throws Exception {
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ofMillis(1)).build());
    List<Thread> threads = new ArrayList<>();
    for (int t = 0; t < 4; t++) {
      String key = "thread-" + t;
      Thread thread =
          new Thread(
              () -> {
                for (int i = 0; i < 5_000; i++) {
                  producer.send(keyed("t", key, Integer.toString(i)));
                }
              });
      thread.start();
      threads.add(thread);
    }
    for (Thread thread : threads) {
      thread.join();
    }
    producer.flush();
    Map<String, Integer> next = new HashMap<>();
    for (int p = 0; p < 6; p++) {
      for (RecordView r : cluster.records("t", p)) {
        String key = new String(r.key());
        assertThat(Integer.parseInt(new String(r.value()))).isEqualTo(next.getOrDefault(key, 0));
        next.merge(key, 1, Integer::sum);
      }
    }
    assertThat(next).hasSize(4).allSatisfy((k, n) -> assertThat(n).isEqualTo(5_000));
  }

  @Test
  void copiesARecordThatWaitsForItsTopic() {
    byte[] reused = bytes("a");
    var sent = client.producer().send(ProducerRecord.of("later", reused));
    reused[0] = 'b';
    cluster.createTopic("later", 1);
    get(sent);
    assertThat(cluster.values("later", 0)).containsExactly("a");
  }

  @Test
  void acceptsAChainedRecordWithoutAKey() {
    get(client.producer().send(ProducerRecord.of("t", bytes("v")).withPartition(1)));
    assertThat(cluster.values("t", 1)).containsExactly("v");
  }

  // Validation

  @Test
  void unknownTopicIsReportedByName() {
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().maxBlock(Duration.ZERO).build());
    MillraceException failure = failure(producer.send(keyed("nosuch", "k", "v")));
    assertThat(failure).isInstanceOf(UnknownTopicException.class);
    assertThat(failure.outcome()).isEqualTo(Outcome.NOT_DONE);
    assertThat(failure.getMessage()).contains("nosuch").contains("create it");
    cluster.createTopic("nosuch", 1);
    assertThat(get(producer.send(keyed("nosuch", "k", "v"))).offset()).isZero();
  }

  @Test
  void rejectsIllegalTopicName() {
    Producer<byte[], byte[]> producer = client.producer();
    assertThatThrownBy(() -> producer.send(keyed("no/slash", "k", "v")))
        .isInstanceOf(IllegalArgumentException.class)
        .hasMessageContainingAll("no/slash", "'/'");
  }

  @Test
  void rejectsNullArguments() {
    Producer<byte[], byte[]> producer = client.producer();
    List<Header> holes = new ArrayList<>();
    holes.add(null);
    assertThatThrownBy(() -> keyed(null, "k", "v")).hasMessage("topic is null");
    assertThatThrownBy(() -> producer.send(keyed("t", "k", "v").withHeaders(holes)))
        .hasMessage("header 0 is null");
  }

  @Test
  void partitionOutOfRangeNamesTheRange() {
    Producer<byte[], byte[]> producer = client.producer();
    for (int partition : new int[] {6, -1}) {
      MillraceException failure = failure(producer.send(to("t", partition, "v")));
      assertThat(failure.code()).isEqualTo(ErrorCode.UNKNOWN_PARTITION);
      assertThat(failure.getMessage()).contains("partition " + partition).contains("0 to 5");
    }
  }

  @Test
  void rejectsOversizedRecordBeforeSending() {
    cluster.createTopic("small", 1, 1_000);
    Producer<byte[], byte[]> producer = client.producer();
    get(producer.send(to("small", 0, "x".repeat(1_000))));
    MillraceException failure = failure(producer.send(to("small", 0, "x".repeat(1_100))));
    assertThat(failure).isInstanceOf(RecordTooLargeException.class);
    assertThat(failure.getMessage()).contains("1000").contains("small");
    for (int i = 0; i < 50; i++) {
      producer.send(to("small", 0, "y".repeat(500)));
    }
    producer.flush();
    assertThat(cluster.values("small", 0)).hasSize(51);
  }

  @Test
  void rejectsInvalidTimestamp() {
    Producer<byte[], byte[]> producer = client.producer();
    ProducerRecord<byte[], byte[]> record = to("t", 0, "v");
    assertThatThrownBy(() -> producer.send(record.withTimestamp(-5)))
        .isInstanceOf(IllegalArgumentException.class);
    var tooLate = producer.send(record.withTimestamp(System.currentTimeMillis() + 90_000_000L));
    producer.send(record.withTimestamp(-1)).join();
    assertThat(failure(tooLate)).hasMessageContaining("max-timestamp-ahead");
    assertThat(cluster.values("t", 0)).hasSize(1);
    assertThatThrownBy(() -> producer.send(null)).isInstanceOf(IllegalArgumentException.class);
  }

  @Test
  void fullBufferFailsTrySendAndBlocksSend() throws Exception {
    Producer<byte[], byte[]> producer =
        client.producer(
            ProducerConfig.builder()
                .batchBytes(16 << 10)
                .bufferBytes(64 << 10)
                .retryBackoffMax(Duration.ofMillis(50))
                .requestTimeout(Duration.ofMillis(300))
                .build());
    get(producer.send(to("t", 1, "makes the topic known")));
    producer.flush();
    cluster.script((b, kind, r) -> silenceOf(kind));
    List<CompletableFuture<RecordMetadata>> accepted = new ArrayList<>();
    CompletableFuture<RecordMetadata> rejected = null;
    while (rejected == null && accepted.size() < 1_000) {
      CompletableFuture<RecordMetadata> future = producer.trySend(to("t", 0, "x".repeat(1_000)));
      if (future.isCompletedExceptionally()) {
        rejected = future;
      } else {
        accepted.add(future);
      }
    }
    assertThat(failure(rejected)).isInstanceOf(BufferFullException.class);
    assertThat(failure(rejected).outcome()).isEqualTo(Outcome.NOT_DONE);
    // The size of the last batches depends on timing, but the limit does not.
    assertThat(accepted.size()).isBetween(15, 62);
    cluster.script((b, kind, r) -> Fault.NONE);
    CompletableFuture<RecordMetadata> waited = producer.send(to("t", 0, "x".repeat(1_000)));
    assertThat(get(waited).offset()).isEqualTo(accepted.size());
    accepted.forEach(Records::get);
  }

  private static Fault silenceOf(ApiKind kind) {
    return kind == ApiKind.PRODUCE ? new Fault.Silence(false) : Fault.NONE;
  }

  @Test
  void releasesMemoryAfterAck() {
    // Each batch reserves 4 KiB. The long linger makes exactly six of them per round, however the
    // sender thread is scheduled.
    Producer<byte[], byte[]> producer =
        client.producer(
            ProducerConfig.builder()
                .linger(Duration.ofMinutes(1))
                .batchBytes(4 << 10)
                .bufferBytes(32 << 10)
                .build());
    // A record that waits for its topic is counted twice while it moves into a batch.
    producer.send(to("t", 0, "makes the topic known"));
    producer.flush();
    for (int round = 0; round < 50; round++) {
      List<CompletableFuture<RecordMetadata>> sent = new ArrayList<>();
      for (int i = 0; i < 20; i++) {
        sent.add(producer.send(to("t", i % 6, "x".repeat(800))));
      }
      producer.flush();
      sent.forEach(Records::get);
    }
  }

  // Unreachable brokers

  @Test
  void sendReturnsAtOnceWithoutBrokersAndFailsAsNotSent() {
    List<String> closedPorts = List.of("127.0.0.1:1", "127.0.0.1:2");
    client.close();
    client = MillraceClient.connect(ClientConfig.of(closedPorts));
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().deliveryTimeout(Duration.ofMillis(300)).build());
    assertThat(client.producer().send(keyed("t", "k", "v"))).isNotDone();
    // On a busy machine, a send can time out before it has tried every address.
    await()
        .untilAsserted(
            () -> {
              MillraceException failure = failure(producer.send(keyed("t", "k", "v")));
              assertThat(failure).isInstanceOf(DeliveryTimeoutException.class);
              assertThat(failure.code()).isEqualTo(ErrorCode.NOT_SENT_IN_TIME);
              assertThat(failure.outcome()).isEqualTo(Outcome.NOT_DONE);
              for (String address : closedPorts) {
                assertThat(failure.getMessage()).contains(address);
              }
              assertThat(failure.getMessage()).contains("connection refused");
            });
  }

  @Test
  void recordsWaitForBrokersToComeUp() {
    cluster.brokersDown();
    Producer<byte[], byte[]> producer = client.producer();
    CompletableFuture<RecordMetadata> future = producer.send(to("t", 1, "patient"));
    cluster.brokersUp();
    assertThat(get(future).offset()).isZero();
  }

  @Test
  void errorNamesStoppedBroker() {
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().deliveryTimeout(Duration.ofMillis(400)).build());
    await().ignoreExceptions().untilAsserted(() -> get(producer.send(to("t", 0, "first"))));
    cluster.brokersDown();
    MillraceException failure = failure(producer.send(to("t", 0, "second")));
    assertThat(failure.code()).isIn(ErrorCode.NOT_SENT_IN_TIME, ErrorCode.DELIVERY_TIMEOUT);
    assertThat(failure.getMessage()).contains(cluster.broker(1).address());
  }

  // Callbacks

  @Test
  void callbackMaySendAndClose() {
    Producer<byte[], byte[]> producer = client.producer();
    CompletableFuture<RecordMetadata> chained =
        producer
            .send(to("t", 0, "one"))
            .thenCompose(r -> producer.send(to("t", 0, "two")))
            .whenComplete((r, e) -> producer.close());
    assertThat(get(chained).offset()).isEqualTo(1);
    assertThat(failure(producer.send(to("t", 0, "three"))).code())
        .isEqualTo(ErrorCode.CLIENT_CLOSED);
  }

  @Test
  void callbackMayFlushAndCloseTheClient() {
    Producer<byte[], byte[]> producer = client.producer();
    CompletableFuture<Void> done =
        producer
            .send(to("t", 0, "one"))
            .thenAccept(
                r -> {
                  producer.send(to("t", 0, "two"));
                  producer.flush();
                  client.close();
                });
    get(done);
    assertThat(cluster.values("t", 0)).containsExactly("one", "two");
  }

  @Test
  void callbacksRunOnOneThreadAndASlowOneDoesNotStopTheNetwork() throws Exception {
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ZERO).build());
    get(producer.send(to("t", 0, "connects")));
    CountDownLatch release = new CountDownLatch(1);
    Set<String> threads = new HashSet<>();
    // A callback added to a completed future would run on this thread and block it.
    CompletableFuture<Void> registered = new CompletableFuture<>();
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.PRODUCE && !registered.isDone()
                ? new Fault.Hold(registered)
                : Fault.NONE);
    CompletableFuture<RecordMetadata> slow = producer.send(to("t", 0, "slow"));
    CompletableFuture<Void> callback =
        slow.thenAccept(
            r -> {
              threads.add(Thread.currentThread().getName());
              try {
                release.await();
              } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
              }
            });
    registered.complete(null);
    for (int i = 0; i < 5; i++) {
      producer.send(to("t", 0, "more" + i));
    }
    await().until(() -> cluster.values("t", 0).size() == 7);
    release.countDown();
    get(callback);
    assertThat(threads).allMatch(name -> name.contains("callback"));
  }

  @Test
  @Timeout(55) // Below the longest possible linger time.
  void flushWaitsForCallbacks() {
    Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().linger(Duration.ofSeconds(60)).build());
    List<String> seen = new ArrayList<>();
    for (int i = 0; i < 10; i++) {
      producer.send(to("t", i % 6, "v")).thenAccept(r -> seen.add("x"));
    }
    producer.flush();
    assertThat(seen).hasSize(10);
  }
}
