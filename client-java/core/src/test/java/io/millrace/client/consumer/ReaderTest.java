package io.millrace.client.consumer;

import static io.millrace.client.Records.bytes;
import static io.millrace.client.Records.read;
import static io.millrace.client.Records.to;
import static io.millrace.client.Records.values;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.Records;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.LogTruncatedException;
import io.millrace.client.errors.OffsetOutOfRangeException;
import io.millrace.client.errors.RecordsLostException;
import io.millrace.client.errors.UnavailableException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.errors.UnreadableBatchException;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.fake.Fault;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class ReaderTest {

  private static final TopicPartition T0 = new TopicPartition("t", 0);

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

  private void produce(int partition, int from, int count, int recordsPerBatch) {
    try (Producer<byte[], byte[]> producer =
        client.producer(
            ProducerConfig.builder().linger(Duration.ofSeconds(60)).batchBytes(1 << 20).build())) {
      for (int i = from; i < from + count; i++) {
        producer.send(to("t", partition, "v" + i).withTimestamp(1_000 + i));
        if ((i - from + 1) % recordsPerBatch == 0) {
          producer.flush();
        }
      }
    }
  }

  private Reader<byte[], byte[]> reader(ReaderConfig config, TopicPartition... partitions) {
    Reader<byte[], byte[]> reader = client.reader(config);
    reader.assign(List.of(partitions));
    return reader;
  }

  private Reader<byte[], byte[]> reader(ReaderConfig config) {
    return reader(config, T0);
  }

  private static List<String> numbers(int from, int count) {
    List<String> numbers = new ArrayList<>();
    for (int i = from; i < from + count; i++) {
      numbers.add("v" + i);
    }
    return numbers;
  }

  private List<FetchRequest> fetches() {
    return cluster.seen(ApiKind.FETCH).stream().map(s -> (FetchRequest) s.request()).toList();
  }

  @Test
  void readsInOrderWithOffsetsHeadersAndTimestamps() {
    List<Header> headers = List.of(new Header("h", bytes("x")));
    Records.get(
        client.producer().send(new ProducerRecord<>("t", 0, bytes("k"), bytes("v"), headers, 77L)));
    ConsumerRecord<byte[], byte[]> record = read(reader(ReaderConfig.builder().build()), 1).get(0);
    assertThat(record.topic()).isEqualTo("t");
    assertThat(record.partition()).isZero();
    assertThat(record.offset()).isZero();
    assertThat(record.timestampMillis()).isEqualTo(77);
    assertThat(record.key()).isEqualTo(bytes("k"));
    assertThat(record.value()).isEqualTo(bytes("v"));
    assertThat(record.headers()).isEqualTo(headers);
  }

  @Test
  void readsPartitionInOrder() {
    produce(0, 0, 5_000, 700);
    assertThat(values(read(reader(ReaderConfig.builder().build()), 5_000)))
        .isEqualTo(numbers(0, 5_000));
  }

  @ParameterizedTest
  @EnumSource(Compression.class)
  void readsAllCodecs(Compression compression) {
    try (Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().compression(compression).build())) {
      for (int i = 0; i < 300; i++) {
        producer.send(to("t", 0, "v" + i));
      }
    }
    assertThat(values(read(reader(ReaderConfig.builder().build()), 300)))
        .isEqualTo(numbers(0, 300));
  }

  @Test
  void partitionsOfABrokerShareOneFetch() {
    for (int p = 0; p < 6; p++) {
      produce(p, 0, 10, 10);
    }
    cluster.holdLongPolls();
    Reader<byte[], byte[]> reader = client.reader();
    assertThat(reader.assignAll("t")).hasSize(6);
    read(reader, 60);
    for (FetchRequest fetch : fetches()) {
      assertThat(fetch.getPartitionsCount()).isEqualTo(2);
    }
    int before = fetches().size();
    reader.poll(Duration.ofMillis(300));
    // Idle brokers are long-polled, not polled in a loop.
    assertThat(fetches().size() - before).isLessThanOrEqualTo(6);
  }

  @Test
  void newRecordsEndALongPoll() {
    cluster.holdLongPolls();
    Reader<byte[], byte[]> reader =
        reader(ReaderConfig.builder().maxWait(Duration.ofMinutes(1)).build());
    await().until(() -> reader.poll(Duration.ZERO).isEmpty() && longPollsAtTheStart() == 1);
    produce(0, 0, 1, 1);
    assertThat(values(read(reader, 1))).containsExactly("v0");
    assertThat(longPollsAtTheStart()).isOne();
  }

  private long longPollsAtTheStart() {
    return fetches().stream()
        .filter(f -> f.getMaxWaitMillis() > 0 && f.getPartitions(0).getPosition() == 0)
        .count();
  }

  @Test
  void fetchesAheadWhileTheApplicationWorks() {
    produce(0, 0, 100, 50);
    Reader<byte[], byte[]> reader =
        reader(ReaderConfig.builder().prefetch(Prefetch.of(200).withMaxPollRecords(50)).build());
    assertThat(reader.poll(Duration.ofHours(1))).hasSize(50);
    // Fetching continues without a poll while credit is left.
    produce(0, 100, 100, 50);
    await().until(() -> reader.health().contains("150 records buffered"));
    assertThat(values(read(reader, 150))).isEqualTo(numbers(50, 150));
  }

  @Test
  void creditIsNeverExceeded() {
    produce(0, 0, 400, 7);
    Reader<byte[], byte[]> reader =
        reader(ReaderConfig.builder().prefetch(Prefetch.of(20).withMaxPollRecords(10)).build());
    int got = 0;
    while (got < 400) {
      List<ConsumerRecord<byte[], byte[]>> records = reader.poll(Duration.ofMillis(1_000));
      assertThat(records.size()).isLessThanOrEqualTo(10);
      got += records.size();
    }
    for (FetchRequest fetch : fetches()) {
      assertThat(fetch.getPrefetchRecords()).isBetween(1L, 20L);
      for (FetchPartition p : fetch.getPartitionsList()) {
        assertThat(p.getInFlightRecords()).isEqualTo(p.getPosition() - p.getProcessed());
      }
    }
  }

  @Test
  void deliversOversizedBatchInPartsWithoutRefetching() {
    produce(0, 0, 50, 50);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().prefetch(3).build());
    List<String> all = new ArrayList<>();
    while (all.size() < 50) {
      List<ConsumerRecord<byte[], byte[]>> records = reader.poll(Duration.ofHours(1));
      assertThat(records.size()).isBetween(1, 3);
      all.addAll(values(records));
    }
    assertThat(all).isEqualTo(numbers(0, 50));
    assertThat(fetches().stream().filter(f -> f.getPartitions(0).getPosition() == 0)).hasSize(1);
  }

  @Test
  void deliversOversizedBatchesFromAllBrokers() {
    for (int p = 0; p < 6; p++) {
      produce(p, 0, 40, 20);
    }
    Reader<byte[], byte[]> reader =
        client.reader(ReaderConfig.builder().prefetch(4).maxWait(Duration.ofMillis(50)).build());
    reader.assignAll("t");
    Map<Integer, List<String>> perPartition = new HashMap<>();
    int got = 0;
    while (got < 240) {
      List<ConsumerRecord<byte[], byte[]>> records = reader.poll(Duration.ofHours(1));
      assertThat(records.size()).as(reader.health()).isBetween(1, 4);
      got += records.size();
      records.forEach(
          r ->
              perPartition
                  .computeIfAbsent(r.partition(), p -> new ArrayList<>())
                  .add(new String(r.value())));
    }
    assertThat(perPartition)
        .hasSize(6)
        .allSatisfy((p, v) -> assertThat(v).isEqualTo(numbers(0, 40)));
  }

  @Test
  void byteLimitBoundsPrefetching() {
    try (Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().batchBytes(2_000).build())) {
      for (int i = 0; i < 100; i++) {
        producer.send(to("t", 0, "x".repeat(1_500)));
      }
    }
    Reader<byte[], byte[]> reader =
        reader(
            ReaderConfig.builder()
                .prefetch(Prefetch.of(10_000).withBytes(5_000).withMaxPollRecords(1))
                .build());
    assertThat(reader.poll(Duration.ofHours(1))).hasSize(1);
    await().until(() -> reader.health().contains("records buffered"));
    await()
        .during(Duration.ofMillis(200))
        .untilAsserted(
            () -> {
              for (FetchRequest fetch : fetches()) {
                assertThat(fetch.getInFlightBytes()).isLessThanOrEqualTo(5_000 + 2_000);
                assertThat(fetch.getPartitions(0).getPosition()).isLessThan(10);
              }
            });
    assertThat(read(reader, 99)).hasSize(99);
  }

  @Test
  void seeksToOffsetsEndsAndTimes() {
    produce(0, 0, 100, 10);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    reader.seek(T0, 37);
    assertThat(reader.position(T0)).isEqualTo(37);
    assertThat(values(read(reader, 63))).isEqualTo(numbers(37, 63));
    reader.seek(List.of(T0), OffsetSpec.earliest());
    assertThat(reader.position(T0)).isZero();
    assertThat(values(read(reader, 100))).isEqualTo(numbers(0, 100));
    reader.seek(reader.assignment(), OffsetSpec.latest());
    assertThat(reader.position(T0)).isEqualTo(100);
    assertThat(reader.poll(Duration.ofMillis(50))).isEmpty();
    reader.seek(List.of(T0), OffsetSpec.atTime(1_000 + 55));
    assertThat(values(read(reader, 45))).isEqualTo(numbers(55, 45));
    reader.seek(List.of(T0), OffsetSpec.atTime(99_999));
    assertThat(reader.position(T0)).isEqualTo(100);
    assertThat(reader.endOffsets()).containsExactly(Map.entry(T0, 100L));
  }

  @Test
  void closingClientFailsEndOffsets() {
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.LIST_OFFSETS ? new Fault.Silence(false) : Fault.NONE);
    int before = cluster.seen(ApiKind.LIST_OFFSETS).size();
    CompletableFuture<?> ends = CompletableFuture.supplyAsync(reader::endOffsets);
    await().until(() -> cluster.seen(ApiKind.LIST_OFFSETS).size() > before);
    client.close(Duration.ZERO);
    assertThat(Records.failure(ends).code()).isEqualTo(ErrorCode.CLIENT_CLOSED);
  }

  @Test
  void startSettingIsUsedForNewPartitions() {
    produce(0, 0, 10, 10);
    Reader<byte[], byte[]> reader =
        reader(ReaderConfig.builder().start(OffsetSpec.latest()).build());
    assertThat(reader.position(T0)).isEqualTo(10);
    produce(0, 10, 5, 5);
    assertThat(values(read(reader, 5))).isEqualTo(numbers(10, 5));
  }

  @Test
  void seekDiscardsResponsesInFlight() {
    produce(0, 0, 100, 10);
    // The response to the first fetch arrives after the seek.
    CompletableFuture<Void> release = new CompletableFuture<>();
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.FETCH && ((FetchRequest) request).getPartitions(0).getPosition() == 0
                ? new Fault.Hold(release)
                : Fault.NONE);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    assertThat(reader.poll(Duration.ofMillis(100))).isEmpty();
    await().until(() -> reader.poll(Duration.ZERO).isEmpty() && !fetches().isEmpty());
    reader.seek(T0, 60);
    release.complete(null);
    assertThat(values(read(reader, 40))).isEqualTo(numbers(60, 40));
    assertThat(reader.poll(Duration.ofMillis(600))).isEmpty();
    assertThat(reader.position(T0)).isEqualTo(100);
  }

  @Test
  void seekInsideFetchedRecordsRepeatsThem() {
    produce(0, 0, 100, 100);
    Reader<byte[], byte[]> reader =
        reader(
            ReaderConfig.builder()
                .prefetch(Prefetch.of(Prefetch.DEFAULT_RECORDS).withMaxPollRecords(10))
                .build());
    assertThat(values(read(reader, 10))).isEqualTo(numbers(0, 10));
    reader.seek(T0, 5);
    assertThat(values(read(reader, 20))).isEqualTo(numbers(5, 20));
  }

  @Test
  void assignKeepsPositionsOfPartitionsThatStay() {
    produce(0, 0, 20, 20);
    produce(1, 100, 20, 20);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    read(reader, 20);
    TopicPartition t1 = new TopicPartition("t", 1);
    reader.assign(List.of(T0, t1));
    assertThat(values(read(reader, 20))).isEqualTo(numbers(100, 20));
    assertThat(reader.position(T0)).isEqualTo(20);
    reader.assign(List.of(t1));
    assertThat(reader.assignment()).containsExactly(t1);
    assertThatThrownBy(() -> reader.seek(T0, 0))
        .isInstanceOf(IllegalArgumentException.class)
        .hasMessageContaining("t-0 is not assigned");
  }

  @ParameterizedTest
  @EnumSource(
      value = ErrorCode.class,
      names = {"NOT_READY", "NOT_LEADER", "THROTTLED", "STORAGE_ERROR", "SERVER_ERROR"})
  void retriesTransientErrors(ErrorCode code) {
    produce(0, 0, 50, 10);
    int[] count = {0};
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.FETCH && count[0]++ % 2 == 0 ? Fault.rejectEach(code) : Fault.NONE);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().prefetch(10).build());
    assertThat(values(read(reader, 50))).isEqualTo(numbers(0, 50));
  }

  @ParameterizedTest
  @EnumSource(
      value = ErrorCode.class,
      names = {"UNSUPPORTED_VERSION", "UNKNOWN_API", "UNAUTHENTICATED"})
  void throwsPermanentErrors(ErrorCode code) {
    produce(0, 0, 1, 1);
    cluster.script(
        (broker, kind, request) -> kind == ApiKind.FETCH ? Fault.reject(code) : Fault.NONE);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    assertThat(pollFailure(reader, MillraceException.class).code()).isEqualTo(code);
    cluster.script((broker, kind, request) -> Fault.NONE);
    reader.seek(T0, 0);
    assertThat(values(read(reader, 1))).containsExactly("v0");
  }

  @Test
  void brokenConnectionsAreOpenedAgain() {
    produce(0, 0, 50, 10);
    int[] count = {0};
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.FETCH && count[0]++ % 2 == 0 ? new Fault.Drop(true) : Fault.NONE);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().prefetch(10).build());
    assertThat(values(read(reader, 50))).isEqualTo(numbers(0, 50));
  }

  @Test
  void followsTheLeader() {
    produce(0, 0, 10, 10);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    read(reader, 10);
    cluster.moveLeader("t", 0, 2);
    produce(0, 10, 10, 10);
    assertThat(values(read(reader, 10))).isEqualTo(numbers(10, 10));
    cluster.hints(false);
    cluster.moveLeader("t", 0, 3);
    produce(0, 20, 10, 10);
    assertThat(values(read(reader, 10))).isEqualTo(numbers(20, 10));
  }

  @Test
  void abandonsUnresponsiveLeaderAfterElection() {
    produce(0, 0, 10, 10);
    Reader<byte[], byte[]> reader =
        reader(ReaderConfig.builder().maxWait(Duration.ofMillis(200)).build());
    read(reader, 10);
    cluster.script(
        (broker, kind, request) -> broker.id() == 1 ? new Fault.Silence(false) : Fault.NONE);
    reader.poll(Duration.ofMillis(300));
    cluster.moveLeader("t", 0, 2);
    try (Producer<byte[], byte[]> producer = client.producer()) {
      producer.send(to("t", 0, "after"));
    }
    assertThat(values(read(reader, 1))).containsExactly("after");
  }

  @Test
  void healthSaysWhyNothingArrives() {
    Reader<byte[], byte[]> reader = client.reader();
    assertThat(reader.health()).isEqualTo("no partitions are assigned");
    cluster.moveLeader("t", 0, 0);
    reader.assign(List.of(T0));
    reader.seek(T0, 0);
    reader.poll(Duration.ofMillis(100));
    await()
        .untilAsserted(
            () -> {
              reader.poll(Duration.ofMillis(10));
              assertThat(reader.health()).startsWith("t-0: position 0; ").contains("no leader");
            });
    cluster.moveLeader("t", 0, 2);
    await()
        .untilAsserted(
            () -> {
              reader.poll(Duration.ofMillis(10));
              assertThat(reader.health()).contains("fetching from broker 2");
            });
    cluster.broker(2).stop();
    await()
        .untilAsserted(
            () -> {
              reader.poll(Duration.ofMillis(10));
              assertThat(reader.health()).contains(cluster.broker(2).address());
            });
    cluster.broker(2).start();
    produce(0, 0, 1, 1);
    read(reader, 1);
  }

  @Test
  void unknownTopicAndPartitionAreThrown() {
    Reader<byte[], byte[]> reader =
        reader(ReaderConfig.builder().build(), new TopicPartition("nosuch", 0));
    UnknownTopicException topic = pollFailure(reader, UnknownTopicException.class);
    assertThat(topic.topic()).isEqualTo("nosuch");
    Reader<byte[], byte[]> other =
        reader(ReaderConfig.builder().build(), T0, new TopicPartition("t", 17));
    UnknownTopicException partition = pollFailure(other, UnknownTopicException.class);
    assertThat(partition.code()).isEqualTo(ErrorCode.UNKNOWN_PARTITION);
    assertThat(partition.getMessage()).contains("17").contains("0 to 5");
    assertThatThrownBy(() -> client.reader().assignAll("nosuch"))
        .isInstanceOf(UnknownTopicException.class);
  }

  @Test
  void deletedTopicIsThrown() {
    produce(0, 0, 5, 5);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    read(reader, 5);
    cluster.deleteTopic("t");
    assertThat(pollFailure(reader, UnknownTopicException.class).getMessage()).contains("deleted");
  }

  @Test
  void readsRecreatedTopicFromStartAfterReassignment() {
    produce(0, 0, 5, 5);
    produce(1, 100, 5, 5);
    Reader<byte[], byte[]> reader =
        reader(ReaderConfig.builder().build(), T0, new TopicPartition("t", 1));
    read(reader, 10);
    cluster.deleteTopic("t");
    cluster.createTopic("t", 1);
    assertThat(pollFailure(reader, UnknownTopicException.class).getMessage())
        .contains("was deleted");
    produce(0, 10, 3, 3);
    reader.assign(List.of(T0));
    assertThat(values(read(reader, 3))).isEqualTo(numbers(10, 3));
  }

  private static <T extends RuntimeException> T pollFailure(
      Reader<byte[], byte[]> reader, Class<T> type) {
    return catchThrowableOfType(
        type,
        () -> {
          assertThat(reader.poll(Duration.ofMinutes(3))).isEmpty();
        });
  }

  @Test
  void lostRecordsAreThrownWithTheirNumber() {
    produce(0, 0, 100, 10);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().prefetch(10).build());
    read(reader, 10);
    cluster.deleteBelow("t", 0, 60);
    List<ConsumerRecord<byte[], byte[]>> before = new ArrayList<>();
    RecordsLostException lost =
        catchThrowableOfType(
            RecordsLostException.class,
            () -> {
              while (before.addAll(reader.poll(Duration.ofMinutes(3)))) {
                assertThat(before).hasSizeLessThan(50);
              }
            });
    // Prefetched records are delivered before the error.
    long position = 10 + before.size();
    assertThat(lost.position()).isEqualTo(position);
    assertThat(lost.logStartOffset()).isEqualTo(60);
    assertThat(lost.recordsLost()).isEqualTo(60 - position);
    assertThat(lost.partition()).isEqualTo(T0);
    assertThatThrownBy(() -> reader.poll(Duration.ofMillis(10))).isSameAs(lost);
    assertThat(reader.health()).contains("stopped").contains((60 - position) + " records");
    reader.seek(T0, lost.logStartOffset());
    assertThat(values(read(reader, 40))).isEqualTo(numbers(60, 40));
  }

  @Test
  void lostRecordsAreSkippedAndCountedOnRequest() {
    produce(0, 0, 100, 10);
    Reader<byte[], byte[]> reader =
        reader(ReaderConfig.builder().dataLossPolicy(DataLossPolicy.SKIP).build());
    cluster.deleteBelow("t", 0, 60);
    reader.seek(T0, 5);
    assertThat(values(read(reader, 40))).isEqualTo(numbers(60, 40));
    assertThat(reader.recordsLost()).isEqualTo(55);
    assertThat(reader.health()).contains("55 records were lost");
  }

  @Test
  void positionBeyondTheEndIsThrown() {
    produce(0, 0, 10, 10);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    reader.seek(T0, 1_000);
    OffsetOutOfRangeException failure = pollFailure(reader, OffsetOutOfRangeException.class);
    assertThat(failure.position()).isEqualTo(1_000);
    assertThat(failure.highWatermark()).isEqualTo(10);
    reader.seek(T0, 9);
    assertThat(values(read(reader, 1))).containsExactly("v9");
  }

  @Test
  void truncatedLogIsThrownWithItsRange() {
    produce(0, 0, 30, 10);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    read(reader, 30);
    cluster.truncate("t", 0, 10);
    LogTruncatedException failure = pollFailure(reader, LogTruncatedException.class);
    assertThat(failure.first()).isEqualTo(10);
    assertThat(failure.end()).isEqualTo(30);
    reader.seek(T0, failure.first());
    produce(0, 500, 5, 5);
    assertThat(values(read(reader, 5))).isEqualTo(numbers(500, 5));
  }

  @Test
  void corruptBatchIsFetchedAgainAndThenReported() {
    produce(0, 0, 30, 10);
    cluster.corrupt("t", 0, 1);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    assertThat(values(read(reader, 10))).isEqualTo(numbers(0, 10));
    UnreadableBatchException failure = pollFailure(reader, UnreadableBatchException.class);
    assertThat(failure.baseOffset()).isEqualTo(10);
    assertThat(failure.nextOffset()).isEqualTo(20);
    assertThat(fetches().stream().filter(f -> f.getPartitions(0).getPosition() == 10).count())
        .isGreaterThanOrEqualTo(2);
    reader.seek(T0, failure.nextOffset());
    assertThat(values(read(reader, 10))).isEqualTo(numbers(20, 10));
    cluster.corrupt("t", 0, 1);
    reader.seek(T0, 10);
    assertThat(values(read(reader, 20))).isEqualTo(numbers(10, 20));
  }

  @Test
  void oneStoppedPartitionDoesNotHideRecordsOfAnother() {
    produce(0, 0, 10, 10);
    produce(1, 100, 10, 10);
    TopicPartition t1 = new TopicPartition("t", 1);
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build(), T0, t1);
    reader.seek(T0, 1_000);
    List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
    int failures = 0;
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(Records.WAIT_SECONDS);
    while ((records.size() < 10 || failures == 0) && System.nanoTime() < deadline) {
      try {
        records.addAll(reader.poll(Duration.ofMillis(200)));
      } catch (OffsetOutOfRangeException e) {
        failures++;
      }
    }
    assertThat(values(records)).isEqualTo(numbers(100, 10));
    assertThat(failures).isPositive();
  }

  @Test
  void wakeupEndsThePollThatWaitsOrTheNext() {
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    reader.wakeup();
    assertThat(reader.poll(Duration.ofHours(1))).isEmpty();
    CompletableFuture.delayedExecutor(100, TimeUnit.MILLISECONDS).execute(reader::wakeup);
    assertThat(reader.poll(Duration.ofHours(1))).isEmpty();
  }

  @Test
  void closeFromAnotherThreadEndsThePoll() {
    Reader<byte[], byte[]> reader = reader(ReaderConfig.builder().build());
    CompletableFuture.delayedExecutor(100, TimeUnit.MILLISECONDS).execute(reader::close);
    assertThatThrownBy(() -> reader.poll(Duration.ofHours(1)))
        .isInstanceOf(ClientClosedException.class);
    assertThatThrownBy(() -> reader.seek(T0, 0)).isInstanceOf(ClientClosedException.class);
    reader.close();
  }

  @Test
  void malformedRecordStopsOnlyItsPartitionAndLosesNoOtherRecord() {
    produce(0, 0, 5, 5);
    produce(1, 100, 5, 5);
    Serde<String> rejectsV2 =
        Serdes.of(
            Records::bytes,
            bytes -> {
              String value = Serdes.string().deserialize(bytes);
              if (value.equals("v2")) {
                throw new IOException("malformed");
              }
              return value;
            });
    Reader<String, String> reader = client.reader(Serdes.string(), rejectsV2);
    reader.assign(List.of(T0, new TopicPartition("t", 1)));
    awaitBuffered(reader, 2);
    assertThat(reader.poll(Duration.ZERO)).map(ConsumerRecord::value).isEqualTo(numbers(0, 2));
    UnreadableBatchException failure =
        catchThrowableOfType(UnreadableBatchException.class, () -> reader.poll(Duration.ZERO));
    assertThat(failure.baseOffset()).isEqualTo(2);

    reader.seek(T0, failure.nextOffset());
    awaitBuffered(reader, 2);
    assertThat(reader.poll(Duration.ZERO))
        .map(ConsumerRecord::value)
        .containsExactlyInAnyOrder("v3", "v4", "v100", "v101", "v102", "v103", "v104");
  }

  @Test
  void serdeOutageLeavesTheRecordForTheNextPoll() {
    produce(0, 0, 2, 2);
    var down = new AtomicBoolean(true);
    Serde<String> registry =
        Serdes.of(
            Records::bytes,
            bytes -> {
              if (down.getAndSet(false)) {
                throw new UnavailableException("registry is down");
              }
              return Serdes.string().deserialize(bytes);
            });
    Reader<String, String> reader = client.reader(Serdes.string(), registry);
    reader.assign(List.of(T0));
    awaitBuffered(reader, 1);
    assertThatThrownBy(() -> reader.poll(Duration.ZERO)).isInstanceOf(UnavailableException.class);
    assertThat(reader.poll(Duration.ofMinutes(1)))
        .map(ConsumerRecord::value)
        .isEqualTo(numbers(0, 2));
  }

  private static final class TypeHeaderSerde implements Serde<String> {
    @Override
    public byte[] serialize(String topic, List<Header> headers, String value) {
      headers.add(new Header("type", Records.bytes(topic + "." + value)));
      return serialize(value);
    }

    @Override
    public byte[] serialize(String value) {
      return new byte[0];
    }

    @Override
    public String deserialize(String topic, List<Header> headers, byte[] bytes) {
      return topic + headers.stream().map(header -> deserialize(header.value())).toList();
    }

    @Override
    public String deserialize(byte[] bytes) {
      return Serdes.string().deserialize(bytes);
    }
  }

  @Test
  void serdeSeesTopicAndHeadersAndReplacesAForwardedHeader() {
    var forwarded =
        List.of(
            new Header("type", Records.bytes("order")),
            new Header("via", Records.bytes("a")),
            new Header("via", Records.bytes("b")));
    client
        .producer(Serdes.string(), new TypeHeaderSerde())
        .send(ProducerRecord.of("t", 0, "anna", "invoice").withHeaders(forwarded))
        .join();
    Reader<String, String> reader = client.reader(Serdes.string(), new TypeHeaderSerde());
    reader.assign(List.of(T0));
    assertThat(reader.poll(Duration.ofMinutes(1)))
        .map(ConsumerRecord::value)
        .containsExactly("t[a, b, t.invoice]");

    var handled = new CompletableFuture<String>();
    client.subscribe(
        ConsumerConfig.builder("g", "t").build(),
        Serdes.string(),
        new TypeHeaderSerde(),
        record -> handled.complete(record.value()));
    assertThat(handled.join()).isEqualTo("t[a, b, t.invoice]");
  }

  @Test
  void busyPartitionDoesNotHideFailureOfAnother() {
    produce(1, 0, 10, 10);
    Reader<byte[], byte[]> reader = client.reader();
    reader.assign(List.of(T0, new TopicPartition("t", 1)));
    reader.seek(T0, 1_000);
    awaitBuffered(reader, 1);
    await().until(() -> reader.health().contains("stopped"));
    assertThatThrownBy(() -> reader.poll(Duration.ZERO))
        .isInstanceOf(OffsetOutOfRangeException.class);
    assertThat(reader.poll(Duration.ZERO)).hasSize(10);
  }

  @Test
  void readsConfigurationFromProperties() {
    Properties properties = new Properties();
    properties.put("auto.offset.reset", "latest");
    properties.put("max.poll.records", 2_000);
    properties.put("fetch.max.wait.ms", "20");
    ReaderConfig config = ReaderConfig.from(properties);
    assertThat(config.start()).isEqualTo(OffsetSpec.latest());
    assertThat(config.prefetch()).isEqualTo(Prefetch.of(4_000).withMaxPollRecords(2_000));
    assertThat(config.maxWait()).hasMillis(20);
  }

  private static void awaitBuffered(Reader<?, ?> reader, int partitions) {
    // An empty seek starts fetching without consuming records.
    reader.seek(List.of(), OffsetSpec.earliest());
    await()
        .until(
            () ->
                reader.health().lines().filter(line -> line.contains("buffered")).count()
                    == partitions);
  }
}
