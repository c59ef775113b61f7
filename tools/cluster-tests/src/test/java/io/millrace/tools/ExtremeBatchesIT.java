package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.github.luben.zstd.ZstdCompressCtx;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.net.RawClient;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.fault.torture.workload.ExtremeBatch;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * Sends batches that decompress to 20 MiB through every path that opens records, on 32 partitions
 * at once. The broker processes have a 256 MB heap. The test needs the whole CPU, or the requests
 * of its clients time out before they are served.
 */
@Tag("faults")
@Tag("torture")
class ExtremeBatchesIT {
  private static final int PARTITIONS = 32;
  private static final List<Compression> CODECS =
      List.of(Compression.ZSTD, Compression.GZIP, Compression.LZ4, Compression.SNAPPY);

  /** More processors mean more threads that could each open a batch. */
  @RegisterExtension
  static final RunningCluster CLUSTER =
      new RunningCluster(3, "--java-option", "-XX:ActiveProcessorCount=8");

  private final long now = System.currentTimeMillis();
  private final HttpClient http = HttpClient.newHttpClient();
  private Admin admin;

  @Test
  void noBrokerHalts() throws Exception {
    try (var client = MillraceClient.connect("127.0.0.1:" + CLUSTER.basePort())) {
      admin = client.admin();
      admin.createTopic(topic("jobs").build()).get();
      admin
          .createTopic(
              topic("table")
                  .cleanupPolicy(CleanupPolicy.COMPACT)
                  .segmentAge(Duration.ofSeconds(1))
                  .build())
          .get();
      var queue = QueueSpec.builder("workers", "jobs").filterKey("#");
      admin.queues().create(queue.build()).get();
      CLUSTER.awaitHealthy();

      ByteBuffer invalid = ExtremeBatch.TOO_MANY_HEADERS.build(Compression.ZSTD, now);
      List<ByteBuffer> batches = validBatches();
      List<Future<?>> tasks = new ArrayList<>();
      long jobs = 0;
      for (int i = 0; i < PARTITIONS; i++) {
        int partition = i;
        ByteBuffer batch = batches.get(i);
        // Working off millions of jobs would take minutes, so the queue gets the next kind instead.
        boolean tiny = BatchHeader.recordCount(batch, 0) == BatchWriter.MAX_RECORDS;
        ByteBuffer job = tiny ? batches.get(i + 1) : batch;
        jobs += BatchHeader.recordCount(job, 0);
        tasks.add(
            Threads.start(
                "extreme",
                () -> {
                  produce("jobs", partition, invalid, ErrorCode.INVALID_BATCH);
                  produce("table", partition, batch, ErrorCode.NONE);
                  produce("jobs", partition, job, ErrorCode.NONE);
                  lookUpAndSearch(new TopicPartition("table", partition));
                  return null;
                }));
      }
      tasks.add(Threads.start("tiny", this::filterTinyRecords));
      rejectSomeInAShareGroup();
      client.subscribeQueue(
          QueueConsumerConfig.builder("workers").prefetch(200).build(), job -> job.reject("bad"));
      for (Future<?> task : tasks) {
        task.get();
      }
      long sent = jobs;
      eventually().until(() -> counts("workers").deadLettered() + counts("workers").dead() >= sent);
      // Only the four jobs that no codec of the broker can shrink may stay behind.
      eventually().until(() -> counts("workers").deadLettered() >= sent - 4);
      assertThat(counts("workers").dead()).isGreaterThanOrEqualTo(4);
      eventually()
          .until(
              () ->
                  logs("broker.log").split("compacted the offsets below [1-9]").length
                      > 3 * PARTITIONS);
      CLUSTER.awaitHealthy();

      // Compaction has rewritten four batches at their full size, and a resync must copy them.
      CLUSTER.succeed("cluster", "stop", "3");
      CLUSTER.succeed("cluster", "wipe", "3");
      CLUSTER.succeed("cluster", "start", "3", "--timeout", "5m");
      CLUSTER.awaitHealthy();
    } finally {
      assertNoBrokerHalted();
    }
  }

  private static TopicSpec.Builder topic(String name) {
    return TopicSpec.builder(name).partitions(PARTITIONS).replicas(3).maxRecordBytes(8 << 20);
  }

  /** Returns eight kinds of batches for each of the four codecs. */
  private List<ByteBuffer> validBatches() {
    ByteBuffer distant = withDistantRepetitions();
    List<ByteBuffer> batches = new ArrayList<>();
    for (Compression codec : CODECS) {
      for (ExtremeBatch kind : ExtremeBatch.values()) {
        batches.add(kind == ExtremeBatch.TOO_MANY_HEADERS ? distant : kind.build(codec, now));
      }
    }
    return batches;
  }

  /** Returns a batch that needs a larger window than the broker's, so that its copy has 20 MiB. */
  private ByteBuffer withDistantRepetitions() {
    byte[] block = new byte[(5 << 19) - 100];
    new Random(1).nextBytes(block);
    ByteBuffer value = ByteBuffer.allocate(8 * block.length);
    while (value.hasRemaining()) {
      value.put(block);
    }
    var writer = new BatchWriter(Compression.NONE, BatchHeader.SIZE);
    writer.tryAppend(now, new byte[1], value.array(), List.of());
    byte[] plain = writer.build(-1, (short) -1, -1).array();
    try (var zstd = new ZstdCompressCtx()) {
      byte[] records =
          zstd.setLong(23).compress(Arrays.copyOfRange(plain, BatchHeader.SIZE, plain.length));
      ByteBuffer batch = ByteBuffer.allocate(BatchHeader.SIZE + records.length);
      batch.put(plain, 0, BatchHeader.SIZE).put(records).flip();
      batch.putInt(BatchHeader.BATCH_LENGTH_OFFSET, batch.limit() - BatchHeader.LOG_OVERHEAD);
      batch.putShort(BatchHeader.ATTRIBUTES_OFFSET, (short) Compression.ZSTD.id());
      BatchWriter.restamp(batch, -1, (short) -1, -1);
      return batch;
    }
  }

  private Void filterTinyRecords() throws Exception {
    admin.createTopic(topic("tiny").partitions(1).build()).get();
    admin.queues().create(QueueSpec.builder("picky", "tiny").filterKey("other").build()).get();
    produce("tiny", 0, ExtremeBatch.TINY_RECORDS.build(Compression.ZSTD, now), ErrorCode.NONE);
    eventually().until(() -> counts("picky").filtered() >= BatchWriter.MAX_RECORDS);
    return null;
  }

  private void produce(String name, int partition, ByteBuffer batch, ErrorCode expected) {
    byte[] bytes = Arrays.copyOf(batch.array(), batch.limit());
    eventually()
        .untilAsserted(
            () -> {
              var topic = admin.describeTopic(name).get();
              int port = CLUSTER.basePort() + topic.partitions().get(partition).leader() - 1;
              var request = ProduceRequest.newBuilder();
              request
                  .addBatchesBuilder()
                  .setTopicId(Uuids.toBytes(topic.id()))
                  .setPartition(partition)
                  .setCrc(BatchHeader.crc(batch, 0))
                  .setSize(bytes.length);
              try (var leader = new RawClient(new InetSocketAddress("127.0.0.1", port))) {
                leader.hello();
                leader.send(ApiKind.PRODUCE, 2, request.build(), bytes);
                var error = leader.read().header(ProduceResponse.parser()).getResults(0).getError();
                assertThat(ErrorCode.of(error.getCode())).as(error.getText()).isEqualTo(expected);
              }
            });
  }

  private void lookUpAndSearch(TopicPartition partition) {
    eventually()
        .until(
            () ->
                admin
                        .listOffsets(List.of(partition), OffsetSpec.atTime(now))
                        .get()
                        .get(partition)
                        .timestampMillis()
                    == now);
    int port = CLUSTER.basePort() + 100 + partition.partition() % 3;
    String page =
        "http://127.0.0.1:%d/api/records?topic=%s&partition=%d&offset=0"
            .formatted(port, partition.topic(), partition.partition());
    String search = page.replace("/records", "/search");
    for (String uri : List.of(page, search + "&value=absent", search + "&header=absent")) {
      eventually()
          .untilAsserted(
              () -> {
                var response =
                    http.send(
                        HttpRequest.newBuilder(URI.create(uri)).build(), BodyHandlers.ofString());
                assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
              });
    }
  }

  private static void rejectSomeInAShareGroup() {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            "127.0.0.1:" + (CLUSTER.basePort() + 200),
            "group.id",
            "workers",
            "share.acknowledgement.mode",
            "explicit",
            "max.poll.records",
            10);
    var bytes = new ByteArrayDeserializer();
    try (var consumer = new KafkaShareConsumer<>(config, bytes, bytes)) {
      consumer.subscribe(List.of("jobs"));
      Set<Integer> seen = new HashSet<>();
      eventually()
          .pollInSameThread()
          .until(
              () -> {
                for (var job : consumer.poll(Duration.ofMillis(100))) {
                  consumer.acknowledge(job, AcknowledgeType.REJECT);
                  seen.add(job.partition());
                }
                return seen.size() >= PARTITIONS / 4;
              });
    }
  }

  private QueueAdmin.Counts counts(String queue) {
    return admin.queues().describe(queue).join().counts();
  }

  /**
   * Retries failures, because a busy broker may reject a request or let it time out. On a slow
   * machine, that can last until the whole load has been worked off.
   */
  private static ConditionFactory eventually() {
    return await()
        .atMost(Duration.ofMinutes(15))
        .pollInterval(Duration.ofMillis(500))
        .ignoreExceptions()
        .failFast(ExtremeBatchesIT::assertNoBrokerHalted);
  }

  private static void assertNoBrokerHalted() throws IOException {
    assertThat(logs("broker.out")).doesNotContain("OutOfMemoryError");
  }

  private static String logs(String file) throws IOException {
    var text = new StringBuilder();
    for (int broker = 1; broker <= 3; broker++) {
      text.append(Files.readString(CLUSTER.home().resolve("broker-" + broker + "/log/" + file)));
    }
    return text.toString();
  }
}
