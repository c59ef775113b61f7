package io.millrace.cluster.kafka;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.ClusterFixture;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.ShrinkingMode;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.ProduceRequestData.PartitionProduceData;
import org.apache.kafka.common.message.ProduceRequestData.TopicProduceData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;

/** Pipelines requests without idempotence into a broker with tiny limits, whose disk stalls. */
class KafkaBackpressureIT {
  private static final String TOPIC = "orders";
  private static final int PARTITIONS = 3;
  private static final short VERSION = 9;

  /** One connection. Its batches go to the partitions in turn, and their keys are their numbers. */
  record Writer(
      short acks, int requests, int batchesPerRequest, int valueBytes, boolean compressed) {
    int batches() {
      return requests * batchesPerRequest;
    }
  }

  /** Sends far more than the broker's budgets and the sockets' buffers hold together. */
  private static final Writer FLOOD = new Writer((short) 0, 200, 1, 200_000, false);

  @Provide
  Arbitrary<List<Writer>> writers() {
    return Combinators.combine(
            Arbitraries.of((short) 0, (short) 1, (short) -1),
            Arbitraries.of(1, 5, 300),
            Arbitraries.of(0, 100, 2000),
            Arbitraries.of(true, false))
        .as(
            (acks, width, bytes, compressed) ->
                new Writer(acks, 3000 / width, width, bytes, compressed))
        .list()
        .ofMinSize(2)
        .ofMaxSize(4);
  }

  @Property(tries = 5, shrinking = ShrinkingMode.OFF)
  void everyPartitionKeepsTheOrderOfEachConnection(@ForAll("writers") List<Writer> random)
      throws Exception {
    List<Writer> writers = new ArrayList<>(random);
    writers.add(FLOOD);
    var disk = new SimulatedDisk(1);
    var builder =
        ClusterFixture.builder().brokers(1).kafka().disks(id -> disk).topic(TOPIC, PARTITIONS);
    Stream.of("max.frame", "network.in", "network.request", "append.inflight")
        .forEach(limit -> builder.setting(limit + ".bytes", "1MiB"));
    ExecutorService threads = Executors.newCachedThreadPool();
    var resumed = new CompletableFuture<Void>();
    try (var cluster = builder.start()) {
      List<Future<?>> sent = new ArrayList<>();
      try (var bystander = new KafkaSocket(cluster, 1)) {
        disk.beforeSync(path -> resumed.join());
        for (int i = 0; i < writers.size(); i++) {
          int id = i;
          sent.add(threads.submit(() -> send(cluster, id, writers.get(id), threads)));
        }
        Future<?> flood = sent.get(sent.size() - 1);
        await("the broker leaves the flood unread, and serves others")
            .pollInSameThread()
            .during(Duration.ofSeconds(1))
            .until(() -> !flood.isDone() && bystander.topicId(TOPIC) != null);
      } finally {
        resumed.complete(null);
      }
      for (Future<?> each : sent) {
        each.get();
      }
      assertStoredInOrder(cluster, writers);
      assertThat(cluster.fatalErrors()).isEmpty();
    } finally {
      threads.shutdownNow();
    }
  }

  @Example
  void requestAboveTheNativeFrameLimitGetsThrough() throws Exception {
    var wide = new Writer((short) -1, 1, 30, 1_000_000, false);
    try (var cluster =
        ClusterFixture.builder().brokers(1).kafka().topic(TOPIC, PARTITIONS).start()) {
      send(cluster, 0, wide, ForkJoinPool.commonPool());
      assertStoredInOrder(cluster, List.of(wide));
    }
  }

  /**
   * Sends everything without waiting for a response, and closes as soon as the last has arrived.
   */
  private static Void send(ClusterFixture cluster, int id, Writer writer, ExecutorService threads)
      throws Exception {
    try (var socket = new Socket("127.0.0.1", cluster.broker(1).kafkaAddress().port())) {
      socket.setSendBufferSize(64 << 10);
      var header = new RequestHeader(ApiKeys.PRODUCE, VERSION, "test", 0);
      Future<?> acked =
          threads.submit(
              () -> {
                var in = new DataInputStream(socket.getInputStream());
                for (int i = 0; writer.acks != 0 && i < writer.requests; i++) {
                  var response =
                      AbstractResponse.parseResponse(
                          ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
                  assertThat(response.errorCounts()).containsOnlyKeys(Errors.NONE);
                }
                return null;
              });
      var out = new DataOutputStream(socket.getOutputStream());
      for (int i = 0; i < writer.requests; i++) {
        ByteBuffer bytes =
            RequestUtils.serialize(
                header.data(), header.headerVersion(), request(id, writer, i), VERSION);
        out.writeInt(bytes.limit());
        out.write(bytes.array(), 0, bytes.limit());
      }
      acked.get();
      return null;
    }
  }

  private static ProduceRequestData request(int id, Writer writer, int index) {
    var topic = new TopicProduceData().setName(TOPIC);
    for (int i = 0; i < writer.batchesPerRequest; i++) {
      int number = index * writer.batchesPerRequest + i;
      var record =
          new SimpleRecord((id + ":" + number).getBytes(UTF_8), new byte[writer.valueBytes]);
      // Mixing the two kinds makes the batches of one connection change threads.
      Compression codec =
          writer.compressed && number % 2 == 0 ? Compression.gzip().build() : Compression.NONE;
      topic
          .partitionData()
          .add(
              new PartitionProduceData()
                  .setIndex(number % PARTITIONS)
                  .setRecords(MemoryRecords.withRecords(codec, record)));
    }
    var request = new ProduceRequestData().setAcks(writer.acks).setTimeoutMs(180_000);
    request.topicData().add(topic);
    return request;
  }

  private static void assertStoredInOrder(ClusterFixture cluster, List<Writer> writers) {
    int[][] stored = new int[writers.size()][PARTITIONS];
    var missing = new AtomicInteger(writers.stream().mapToInt(Writer::batches).sum());
    try (var reader = cluster.client().reader(Serdes.string(), Serdes.bytes())) {
      reader.assignAll(TOPIC);
      KafkaSocket.eventually()
          .until(
              () -> {
                for (var record : reader.poll(Duration.ofMillis(100))) {
                  int id = Integer.parseInt(record.key().substring(0, record.key().indexOf(':')));
                  int expected = stored[id][record.partition()]++ * PARTITIONS + record.partition();
                  assertThat(record.key()).isEqualTo(id + ":" + expected);
                  missing.decrementAndGet();
                }
                return missing.get();
              },
              count -> count == 0);
    }
  }
}
