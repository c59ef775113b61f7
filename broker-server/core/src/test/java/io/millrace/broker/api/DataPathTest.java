package io.millrace.broker.api;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.common.ThreadScheduler;
import io.millrace.broker.config.TestConfigs;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.fetch.FetchCoordinator;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.net.NettyServer;
import io.millrace.broker.net.NetworkConfig;
import io.millrace.broker.net.NetworkMetrics;
import io.millrace.broker.net.RawClient;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.TestEnvironments;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.time.ClusterClock;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.DeleteRecordsPartition;
import io.millrace.protocol.message.DeleteRecordsRequest;
import io.millrace.protocol.message.DeleteRecordsResponse;
import io.millrace.protocol.message.DeleteRecordsResult;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.millrace.protocol.message.ListOffsetsPartition;
import io.millrace.protocol.message.ListOffsetsRequest;
import io.millrace.protocol.message.ListOffsetsResponse;
import io.millrace.protocol.message.OffsetKind;
import io.millrace.protocol.message.ProduceBatch;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.ProduceResult;
import io.netty.buffer.ByteBufAllocator;
import io.netty.util.HashedWheelTimer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.slf4j.LoggerFactory;

/** Tests produce, fetch and offset requests over a socket against a real log. */
class DataPathTest {

  private static final PartitionId ID = new PartitionId(new UUID(1, 2), 3, "orders");
  private static final LocalBroker SELF = new LocalBroker("shop", 1, new UUID(3, 4));
  private static final int MAX_PENDING_BYTES = 4 << 20;

  @TempDir Path dir;

  private final HashedWheelTimer timer = new HashedWheelTimer(5, TimeUnit.MILLISECONDS);
  private final ExecutorService readers = Executors.newFixedThreadPool(2);
  private final MeterRegistry meters = new SimpleMeterRegistry();
  private final PartitionMetrics metrics = new PartitionMetrics(meters);
  private final ByteBudget fetchBudget = new ByteBudget(64 << 20);
  private final ThreadScheduler scheduler = new ThreadScheduler(TestExecutors.of(1), "fetch-timer");
  private final List<String> faults = new ArrayList<>();
  private PartitionLog log;
  private SoloRaft raft;
  private Partition partition;
  private FetchCoordinator fetches;

  private NettyServer server;
  private RawClient client;
  private InetSocketAddress address;

  @BeforeEach
  void start() throws Exception {
    log =
        PartitionLog.open(
            new LocalDisk(),
            dir.resolve("log"),
            new LogIdentity("shop", ID.topicId(), ID.partition()),
            new LogConfig(FsyncPolicy.OS, 1_000, LogConfig.DEFAULT_SEGMENT_BYTES),
            RecoveryHint.NONE,
            LogFixtures.NO_LISTENER);
    raft = new SoloRaft(log);
    PartitionSettings settings =
        new PartitionSettings(
            (1 << 20),
            MAX_PENDING_BYTES,
            PartitionSettings.DEFAULT_MAX_PENDING_ENTRIES,
            PartitionSettings.DEFAULT_PRODUCER_EXPIRY_MILLIS,
            0);
    partition =
        new Partition(
            ID,
            settings,
            TestEnvironments.of(
                ClusterClock.ofSystem(() -> 0), new ByteBudget(64 << 20), metrics, faults::add),
            raft,
            log,
            TestEnvironments::modules);
    raft.lead(partition);
    PartitionLookup lookup =
        (topicId, number) ->
            topicId.equals(ID.topicId()) && number == ID.partition() ? partition : null;
    fetches = new FetchCoordinator(scheduler, readers, fetchBudget, 100, metrics);
    DeduplicatingErrorLog errors =
        new DeduplicatingErrorLog(LoggerFactory.getLogger(DataPathTest.class));
    NetworkConfig config = NetworkConfig.from(TestConfigs.defaults());
    server =
        new NettyServer(
            config,
            TestRoutes.handshake(SELF, config.maxFrameBytes(), null, hello -> {})
                .add(
                    ApiKind.PRODUCE,
                    new ProduceHandler(
                        lookup, new DecompressionQueue(readers, new ByteBudget(1 << 20)), timer))
                .add(ApiKind.FETCH, new FetchHandler(fetches, lookup))
                .add(ApiKind.LIST_OFFSETS, new ListOffsetsHandler(lookup, readers))
                .add(ApiKind.DELETE_RECORDS, new DeleteRecordsHandler(lookup, timer)),
            new NetworkMetrics(meters),
            TestExecutors.of(1),
            new NetworkFaults(),
            null,
            ByteBufAllocator.DEFAULT);
    address = server.start(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
    client = new RawClient(address);
    client.hello();
  }

  @AfterEach
  void stop() throws Exception {
    client.close();
    server.close();
    fetches.close();
    raft.close();
    log.close();
    readers.shutdownNow();
    timer.stop();
    scheduler.close();
    assertThat(faults).isEmpty();
    assertThat(fetchBudget.used()).isZero();
    assertThat(fetches.waiting()).isZero();
  }

  private static ByteBuffer batch(String... values) {
    BatchWriter writer = new BatchWriter(Compression.NONE, 4 << 20);
    for (String value : values) {
      writer.tryAppend(1_700_000_000_000L, null, value.getBytes(StandardCharsets.UTF_8), List.of());
    }
    return writer.build(
        BatchHeader.NO_PRODUCER_ID, BatchHeader.NO_PRODUCER_EPOCH, BatchHeader.NO_SEQUENCE);
  }

  private static ProduceBatch.Builder meta(ByteBuffer batch) {
    return ProduceBatch.newBuilder()
        .setTopicId(ID.topicIdBytes())
        .setPartition(ID.partition())
        .setSize(batch.remaining())
        .setCrc(BatchHeader.crc(batch, batch.position()));
  }

  private static byte[] bytes(ByteBuffer... buffers) {
    int size = 0;
    for (ByteBuffer buffer : buffers) {
      size += buffer.remaining();
    }
    ByteBuffer all = ByteBuffer.allocate(size);
    for (ByteBuffer buffer : buffers) {
      all.put(buffer.duplicate());
    }
    return all.array();
  }

  private ProduceResponse produce(ProduceRequest request, byte[] payload) throws IOException {
    client.send(ApiKind.PRODUCE, 5, request, payload);
    return client.read().header(ProduceResponse.parser());
  }

  private ProduceResult produce(ByteBuffer batch) throws IOException {
    return produce(ProduceRequest.newBuilder().addBatches(meta(batch)).build(), bytes(batch))
        .getResults(0);
  }

  private static FetchRequest.Builder fetchFrom(long position) {
    return FetchRequest.newBuilder()
        .addPartitions(
            FetchPartition.newBuilder()
                .setTopicId(ID.topicIdBytes())
                .setPartition(ID.partition())
                .setPosition(position))
        .setMinBytes(1)
        .setMaxBytes(16 << 20)
        .setMaxWaitMillis(10_000)
        .setPrefetchRecords(1_000_000);
  }

  private static List<String> values(byte[] payload) throws Exception {
    List<String> values = new ArrayList<>();
    ByteBuffer rest = ByteBuffer.wrap(payload);
    while (rest.hasRemaining()) {
      int size = (int) BatchHeader.read(rest, rest.position()).sizeInBytes();
      ByteBuffer one = rest.slice(rest.position(), size);
      for (RecordView record : BatchReader.records(one, 64 << 20)) {
        values.add(record.offset() + "=" + new String(record.value(), StandardCharsets.UTF_8));
      }
      rest.position(rest.position() + size);
    }
    return values;
  }

  private static DeleteRecordsPartition.Builder before(long offset) {
    return DeleteRecordsPartition.newBuilder()
        .setTopicId(ID.topicIdBytes())
        .setPartition(ID.partition())
        .setBefore(offset);
  }

  private List<DeleteRecordsResult> delete(long waitMillis, DeleteRecordsPartition.Builder... all)
      throws Exception {
    DeleteRecordsRequest.Builder request =
        DeleteRecordsRequest.newBuilder()
            .setContext(
                io.millrace.protocol.message.RequestContext.newBuilder()
                    .setDeadlineMillis(waitMillis));
    for (DeleteRecordsPartition.Builder each : all) {
      request.addPartitions(each);
    }
    client.send(ApiKind.DELETE_RECORDS, 9, request.build());
    return client.read().header(DeleteRecordsResponse.parser()).getResultsList();
  }

  private static ErrorCode code(DeleteRecordsResult result) {
    return ErrorCode.of(result.getError().getCode());
  }

  @Test
  void fetchReportsDeletedRecords() throws Exception {
    produce(batch("a", "b", "c"));
    List<DeleteRecordsResult> results =
        delete(
            5000,
            before(2),
            before(4),
            before(1).setPartition(99),
            before(1).setTopicId(ByteString.copyFromUtf8("short")));
    assertThat(results)
        .extracting(DataPathTest::code)
        .containsExactly(
            ErrorCode.NONE,
            ErrorCode.OFFSET_OUT_OF_RANGE,
            ErrorCode.UNKNOWN_PARTITION,
            ErrorCode.UNKNOWN_TOPIC);
    assertThat(results.get(0).getLogStartOffset()).isEqualTo(2);

    client.send(ApiKind.FETCH, 6, fetchFrom(0).build());
    FetchResult lost = client.read().header(FetchResponse.parser()).getResults(0);
    assertThat(ErrorCode.of(lost.getError().getCode())).isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    assertThat(lost.getRecordsLost()).isEqualTo(2);
    assertThat(lost.getLogStartOffset()).isEqualTo(2);
    client.send(ApiKind.FETCH, 7, fetchFrom(2).build());
    assertThat(values(client.read().payload())).contains("2=c");
  }

  @Test
  void timedOutDeletionIsUnknownAndRetriable() throws Exception {
    produce(batch("a", "b"));
    raft.hold();
    List<DeleteRecordsResult> late = delete(200, before(1));
    assertThat(late).extracting(DataPathTest::code).containsExactly(ErrorCode.REQUEST_TIMEOUT);
    raft.release();
    List<DeleteRecordsResult> again = delete(5000, before(1));
    assertThat(again).extracting(DataPathTest::code).containsExactly(ErrorCode.NONE);
    assertThat(again.get(0).getLogStartOffset()).isEqualTo(1);
  }

  @Test
  void fetchesRecordsAtAcknowledgedOffsets() throws Exception {
    ProduceResult first = produce(batch("a", "b"));
    ProduceResult second = produce(batch("c"));
    assertThat(first.hasError()).isFalse();
    assertThat(first.getBaseOffset()).isZero();
    assertThat(first.getTerm()).isEqualTo(7);
    assertThat(first.getFsync()).isEqualTo(io.millrace.protocol.message.FsyncPolicy.FSYNC_OS);
    assertThat(second.getBaseOffset()).isEqualTo(2);
    client.send(ApiKind.FETCH, 6, fetchFrom(0).build());
    RawClient.Response reply = client.read();
    FetchResponse response = reply.header(FetchResponse.parser());
    assertThat(response.getResults(0).getSize()).isEqualTo(reply.payload().length);
    assertThat(response.getResults(0).getReadableEnd()).isEqualTo(3);
    assertThat(values(reply.payload())).containsExactly("0=a", "1=b", "2=c");
  }

  @Test
  void invalidBatchDoesNotAffectOthers() throws Exception {
    ByteBuffer good = batch("good");
    ByteBuffer flipped = batch("flipped");
    flipped.put(flipped.limit() - 1, (byte) (flipped.get(flipped.limit() - 1) ^ 1));
    ByteBuffer wrongMagic = batch("magic");
    wrongMagic.put(BatchHeader.MAGIC_OFFSET, (byte) 1);
    ByteBuffer control = batch("control");
    control.putShort(BatchHeader.ATTRIBUTES_OFFSET, (short) 0x20);
    ByteBuffer count = batch("count");
    count.putInt(BatchHeader.RECORD_COUNT_OFFSET, 5);
    List<ByteBuffer> batches =
        List.of(good, good, flipped, wrongMagic, control, count, good, good, good);
    List<ProduceBatch.Builder> metas = batches.stream().map(DataPathTest::meta).toList();
    metas.get(1).setCrc(metas.get(1).getCrc() + 1);
    metas.get(6).setPartition(99);
    metas.get(7).setTopicId(ByteString.copyFromUtf8("short"));
    ProduceRequest.Builder request = ProduceRequest.newBuilder();
    metas.forEach(request::addBatches);
    ProduceResponse response = produce(request.build(), bytes(batches.toArray(ByteBuffer[]::new)));
    assertThat(
            response.getResultsList().stream()
                .map(result -> ErrorCode.of(result.getError().getCode()))
                .toList())
        .satisfiesExactly(
            code -> assertThat(code).isEqualTo(ErrorCode.NONE),
            code -> assertThat(code).isEqualTo(ErrorCode.CORRUPT_BATCH),
            code -> assertThat(code).isEqualTo(ErrorCode.CORRUPT_BATCH),
            code -> assertThat(code).isEqualTo(ErrorCode.UNSUPPORTED_MAGIC),
            code -> assertThat(code).isIn(ErrorCode.INVALID_BATCH, ErrorCode.CORRUPT_BATCH),
            code -> assertThat(code).isIn(ErrorCode.INVALID_BATCH, ErrorCode.CORRUPT_BATCH),
            code -> assertThat(code).isEqualTo(ErrorCode.UNKNOWN_PARTITION),
            code -> assertThat(code).isEqualTo(ErrorCode.UNKNOWN_TOPIC),
            code -> assertThat(code).isEqualTo(ErrorCode.NONE));
    assertThat(response.getResultsList().stream().map(ProduceResult::getBaseOffset).toList())
        .containsExactly(0L, -1L, -1L, -1L, -1L, -1L, -1L, -1L, 1L);
    assertThat(partition.highWatermark()).isEqualTo(2);
    assertThat(log.logEndOffset()).isEqualTo(2);
  }

  @Test
  void inconsistentSizesRejectTheWholeRequest() throws Exception {
    ByteBuffer good = batch("good");
    int size = good.remaining();
    for (int wrong : new int[] {size - 1, size + 1, Integer.MAX_VALUE}) {
      client.send(
          ApiKind.PRODUCE,
          9,
          ProduceRequest.newBuilder()
              .addBatches(meta(good))
              .addBatches(meta(good).setSize(wrong))
              .build(),
          bytes(good, good));
      RawClient.Response reply = client.read();
      assertThat(reply.error().getCode()).isEqualTo(ErrorCode.MALFORMED_REQUEST.number());
      assertThat(reply.error().getText())
          .isEqualTo(
              "the sizes of 2 batches add up to "
                  + ((long) size + wrong)
                  + " bytes, the payload has "
                  + 2 * size);
    }
    assertThat(log.lastIndex()).isZero();
    assertThat(produce(good).getBaseOffset()).isZero();
  }

  @Test
  void rejectsMalformedProduceRequests() throws Exception {
    ByteBuffer good = batch("good");
    ProduceRequest.Builder many = ProduceRequest.newBuilder();
    for (int i = 0; i < 2001; i++) {
      many.addBatches(meta(good).setSize(0));
    }
    List<ProduceRequest> requests =
        List.of(
            ProduceRequest.getDefaultInstance(),
            ProduceRequest.newBuilder().addBatches(meta(good).setSize(-5)).build(),
            many.build());
    List<String> texts = new ArrayList<>();
    for (ProduceRequest request : requests) {
      client.send(ApiKind.PRODUCE, 9, request);
      RawClient.Response reply = client.read();
      assertThat(reply.error().getCode()).isEqualTo(ErrorCode.MALFORMED_REQUEST.number());
      texts.add(reply.error().getText());
    }
    assertThat(texts)
        .containsExactly(
            "a produce request without a batch",
            "size of a batch is -5, it must not be negative",
            "Request has 2001 partitions, the limit is 2000. Split the request");
    assertThat(log.lastIndex()).isZero();
  }

  @Test
  void rejectsEmptyBatch() throws Exception {
    ProduceResponse response =
        produce(
            ProduceRequest.newBuilder().addBatches(meta(batch("x")).setSize(0)).build(),
            new byte[0]);
    assertThat(response.getResults(0).getError().getCode())
        .isEqualTo(ErrorCode.INVALID_BATCH.number());
  }

  @Test
  void timedOutProduceGetsOneResponseWithUnknownOutcome() throws Exception {
    raft.hold();
    ByteBuffer slow = batch("slow");
    long started = System.nanoTime();
    ProduceResponse response =
        produce(
            ProduceRequest.newBuilder()
                .setContext(
                    io.millrace.protocol.message.RequestContext.newBuilder().setDeadlineMillis(400))
                .addBatches(meta(slow))
                .addBatches(meta(slow).setPartition(99))
                .build(),
            bytes(slow, slow));
    assertThat(TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - started))
        .isGreaterThanOrEqualTo(300);
    ErrorInfo late = response.getResults(0).getError();
    assertThat(late.getCode()).isEqualTo(ErrorCode.REQUEST_TIMEOUT.number());
    assertThat(late.getText())
        .isEqualTo("Not committed within 360 ms. It may still commit; retrying is safe");
    assertThat(response.getResults(1).getError().getCode())
        .isEqualTo(ErrorCode.UNKNOWN_PARTITION.number());
    raft.release();
    await().until(() -> partition.highWatermark() == 1);
    assertThat(produce(batch("next")).getBaseOffset()).isEqualTo(1);
    assertThat(meters.get("millrace.network.errors").functionCounter().count()).isZero();
  }

  @Test
  void throttlesProduceAboveBudget() throws Exception {
    raft.hold();
    ByteBuffer large = batch("x".repeat(1_000_000));
    int sent = 6;
    for (int i = 0; i < sent; i++) {
      client.send(
          ApiKind.PRODUCE,
          i,
          ProduceRequest.newBuilder().addBatches(meta(large)).build(),
          bytes(large));
    }
    RawClient.Response rejected = client.read();
    ProduceResponse response = rejected.header(ProduceResponse.parser());
    assertThat(response.getResults(0).getError().getCode()).isEqualTo(ErrorCode.THROTTLED.number());
    assertThat(response.getContext().getThrottleMillis()).isEqualTo(ProduceHandler.THROTTLE_MILLIS);
    raft.release();
    for (int i = 1; i < sent; i++) {
      client.read();
    }
    await().until(() -> server.inFlightRequests() == 0);
    assertThat(partition.highWatermark()).isBetween(3L, 5L);
  }

  @Test
  void storesPipelinedRequestsInOrder() throws Exception {
    int count = 200;
    for (int i = 0; i < count; i++) {
      ByteBuffer batch = batch("v" + i);
      client.send(
          ApiKind.PRODUCE,
          i,
          ProduceRequest.newBuilder().addBatches(meta(batch)).build(),
          bytes(batch));
    }
    for (int i = 0; i < count; i++) {
      RawClient.Response reply = client.read();
      ProduceResult result = reply.header(ProduceResponse.parser()).getResults(0);
      assertThat(result.getBaseOffset()).isEqualTo(reply.correlation());
    }
  }

  @Test
  void largeFetchMatchesTheLog() throws Exception {
    Random random = new Random(5);
    List<String> expected = new ArrayList<>();
    for (int i = 0; i < 40; i++) {
      byte[] letters = new byte[100_000];
      for (int j = 0; j < letters.length; j++) {
        letters[j] = (byte) ('a' + random.nextInt(26));
      }
      String value = new String(letters, StandardCharsets.US_ASCII);
      expected.add(i + "=" + value);
      assertThat(produce(batch(value)).getBaseOffset()).isEqualTo(i);
    }
    List<String> read = new ArrayList<>();
    while (read.size() < expected.size()) {
      client.send(ApiKind.FETCH, read.size(), fetchFrom(read.size()).build());
      RawClient.Response reply = client.read();
      assertThat(reply.correlation()).isEqualTo(read.size());
      read.addAll(values(reply.payload()));
    }
    assertThat(read).isEqualTo(expected);
    assertThat(meters.get("millrace.network.zero.copy.bytes").counter().count())
        .isGreaterThan(3_900_000);
  }

  @Test
  void produceWakesWaitingFetch() throws Exception {
    try (RawClient reader = new RawClient(address)) {
      reader.hello();
      reader.send(ApiKind.FETCH, 1, fetchFrom(0).build());
      await().until(() -> fetches.waiting() == 1);
      produce(batch("now"));
      assertThat(values(reader.read().payload())).containsExactly("0=now");
    }
    await().until(() -> fetches.waiting() == 0);
  }

  @Test
  void disconnectCancelsWaitingFetch() throws Exception {
    try (RawClient reader = new RawClient(address)) {
      reader.hello();
      for (int i = 0; i < 5; i++) {
        reader.send(ApiKind.FETCH, i, fetchFrom(0).build());
      }
      await().until(() -> fetches.waiting() == 5);
    }
    await().until(() -> fetches.waiting() == 0);
    assertThat(meters.get("millrace.fetches.cancelled").counter().count()).isEqualTo(5);
    assertThat(meters.get("millrace.fetches.expired").counter().count()).isZero();
  }

  @Test
  void expiredFetchReturnsEmpty() throws Exception {
    client.send(ApiKind.FETCH, 1, fetchFrom(0).setMaxWaitMillis(50).build());
    RawClient.Response reply = client.read();
    assertThat(reply.payload()).isEmpty();
    assertThat(reply.error().getCode()).isZero();
  }

  @Test
  void rejectsFetchWithoutPartitions() throws Exception {
    client.send(ApiKind.FETCH, 1, FetchRequest.getDefaultInstance());
    assertThat(client.read().error().getCode()).isEqualTo(ErrorCode.MALFORMED_REQUEST.number());
  }

  @Test
  void listsOffsetsByPositionAndTime() throws Exception {
    produce(batch("a", "b"));
    ListOffsetsRequest.Builder request = ListOffsetsRequest.newBuilder();
    ListOffsetsPartition wanted =
        ListOffsetsPartition.newBuilder()
            .setTopicId(ID.topicIdBytes())
            .setPartition(ID.partition())
            .build();
    request.addPartitions(wanted.toBuilder().setKind(OffsetKind.OFFSET_EARLIEST));
    request.addPartitions(wanted.toBuilder().setKind(OffsetKind.OFFSET_LATEST));
    request.addPartitions(wanted.toBuilder().setPartition(8));
    request.addPartitions(wanted.toBuilder().setTopicId(ByteString.EMPTY));
    client.send(ApiKind.LIST_OFFSETS, 1, request.build());
    ListOffsetsResponse byName = client.read().header(ListOffsetsResponse.parser());
    assertThat(byName.getResults(0).getOffset()).isZero();
    assertThat(byName.getResults(1).getOffset()).isEqualTo(2);
    assertThat(byName.getResults(2).getError().getCode())
        .isEqualTo(ErrorCode.UNKNOWN_PARTITION.number());
    assertThat(byName.getResults(3).getError().getText())
        .isEqualTo("a topic id has 16 bytes, not 0");
    client.send(
        ApiKind.LIST_OFFSETS,
        2,
        ListOffsetsRequest.newBuilder()
            .addPartitions(
                wanted.toBuilder().setKind(OffsetKind.OFFSET_TIMESTAMP).setTimestamp(1_000))
            .build());
    ListOffsetsResponse byTime = client.read().header(ListOffsetsResponse.parser());
    assertThat(byTime.getResults(0).getOffset()).isZero();
    assertThat(byTime.getResults(0).getTimestamp()).isEqualTo(1_700_000_000_000L);
  }

  @ParameterizedTest
  @EnumSource(Compression.class)
  void rejectsMalformedRecordsWithValidChecksum(Compression codec) throws Exception {
    BatchWriter writer = new BatchWriter(codec, 4096);
    writer.tryAppend(1_700_000_000_000L, null, new byte[1000], List.of());
    ByteBuffer batch = writer.build(-1, (short) -1, -1);
    assertThat(produce(batch).hasError()).isFalse();

    batch
        .putInt(BatchHeader.RECORD_COUNT_OFFSET, 2)
        .putInt(BatchHeader.LAST_OFFSET_DELTA_OFFSET, 1);
    BatchWriter.restamp(batch, -1, (short) -1, -1);

    assertThat(ErrorCode.of(produce(batch).getError().getCode()))
        .isEqualTo(ErrorCode.INVALID_BATCH);
    assertThat(log.logEndOffset()).isEqualTo(1);
  }
}
