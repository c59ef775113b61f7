package io.millrace.cluster.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.io.LocalDisk;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.topic.TopicSetting;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.Stream;
import net.jqwik.api.EdgeCasesMode;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.lifecycle.AfterProperty;
import net.jqwik.api.lifecycle.BeforeProperty;
import net.jqwik.api.statistics.Statistics;

/**
 * Gives a topic a random history with incremental backups, restores it into another cluster, and
 * compares what readers see. {@code -Dmillrace.backup.histories=20} runs 20 times as many.
 */
class BackupHistoriesIT {

  private static final int HISTORIES_PER_SEED = Integer.getInteger("millrace.backup.histories", 1);
  private static final String HOUR = "3600000";

  private ClusterFixture original;
  private ClusterFixture replacement;
  private Path directory;
  private int topics;

  // The current history.
  private Random random;
  private MillraceClient source;
  private String topic;
  private boolean hasQueue;

  @BeforeProperty
  void start() throws Exception {
    original = oneBroker();
    replacement = oneBroker();
    directory = Files.createTempDirectory("backups");
  }

  private static ClusterFixture oneBroker() throws Exception {
    return ClusterFixture.builder()
        .brokers(1)
        .setting("retention.check.interval.millis", 50)
        .setting("segment.delete.delay.millis", 100)
        .start();
  }

  @AfterProperty
  void stop() throws IOException {
    original.close();
    replacement.close();
    new LocalDisk().deleteTree(directory);
  }

  @Property(tries = 6, shrinking = ShrinkingMode.OFF, edgeCases = EdgeCasesMode.NONE)
  void readersSeeTheSameAfterARestore(@ForAll long seed) throws IOException {
    random = new Random(seed);
    for (int i = 0; i < HISTORIES_PER_SEED; i++) {
      topic = "t" + ++topics;
      var backups = new Backups(directory.resolve(topic));
      try (var client = original.connect();
          var target = replacement.connect()) {
        source = client;
        runHistory(backups);
        restoreAndCompare(backups, target);
        for (var each : List.of(source, target)) {
          each.admin().listTopics().join().forEach(name -> each.admin().deleteTopic(name).join());
        }
      }
    }
  }

  private void runHistory(Backups backups) {
    var spec = TopicSpec.builder(topic).partitions(random.nextInt(1, 3)).segmentBytes(65_536);
    hasQueue = random.nextInt(5) < 2;
    if (!hasQueue && random.nextBoolean()) {
      spec.set("cleanup-policy", "compact").set("min-dirty-ratio", "0");
    }
    source.admin().createTopic(spec.build()).join();
    if (hasQueue) {
      var queue =
          QueueSpec.builder("q" + topic, topic)
              .ordered(random.nextBoolean())
              .dedupWindow(Duration.ofHours(random.nextInt(2)));
      source.admin().queues().create(queue.build()).join();
    }
    for (int step = 0; step < 30; step++) {
      switch (random.nextInt(14)) {
        case 0, 1, 2, 3 -> produce();
        case 4 -> commitTransaction();
        case 5 ->
            Backups.abort(
                source,
                records(),
                random.nextBoolean() ? () -> backups.backUp(original) : this::produce);
        case 6, 7, 8 -> changeSetting();
        case 9 -> alter(TopicChange.builder().partitions(partitions().size() + 1));
        case 10 -> deleteOrCommit();
        case 11, 12 -> work();
        default -> backups.backUp(original, "--keep=" + random.nextInt(1, 4));
      }
    }
  }

  private List<ProducerRecord<String, String>> records() {
    return Stream.generate(this::record).limit(random.nextInt(1, hasQueue ? 8 : 60)).toList();
  }

  private ProducerRecord<String, String> record() {
    byte[] bytes = new byte[random.nextInt(8000)];
    random.nextBytes(bytes);
    String value = random.nextInt(10) == 0 ? null : HexFormat.of().formatHex(bytes);
    ProducerRecord<String, String> record =
        ProducerRecord.of(topic, "k" + random.nextInt(30), value)
            .withMessageId("m" + random.nextInt(100));
    return random.nextInt(10) == 0 ? record.withDelay(Duration.ofDays(1)) : record;
  }

  private void produce() {
    var config = ProducerConfig.builder().compression(anyOf(List.of(Compression.values())));
    try (var producer = source.producer(config.build(), Serdes.string(), Serdes.string())) {
      records().stream().map(producer::send).toList().forEach(CompletableFuture::join);
    }
  }

  private void commitTransaction() {
    try (var producer = source.transactionalProducer(topic, Serdes.string(), Serdes.string())) {
      producer.transact(transaction -> records().forEach(transaction::send));
    }
  }

  /** The switch does not compile until a new setting has values here. */
  private void changeSetting() {
    TopicSetting setting = anyOf(List.of(TopicSetting.values()));
    List<String> values =
        switch (setting) {
          case FSYNC -> List.of("always", "interval", "os");
          case CLEANUP_POLICY -> List.of("delete", "compact", "compact,delete");
          case TIMESTAMP_TYPE -> List.of("create", "append");
          case MAX_RECORD_BYTES, SEGMENT_BYTES -> List.of("65536", "16777216");
          case RETENTION_BYTES -> List.of("1048576", "2097152");
          case MAX_PARTITION_BYTES -> List.of("1073741824");
          case FSYNC_INTERVAL_MILLIS, SEGMENT_MILLIS -> List.of("1000");
          case TOMBSTONE_RETENTION_MILLIS, MIN_COMPACTION_LAG_MILLIS, MAX_COMPACTION_LAG_MILLIS ->
              List.of("1", HOUR);
          case RETENTION_MILLIS, MAX_TIMESTAMP_AHEAD_MILLIS, MAX_TIMESTAMP_AGE_MILLIS ->
              List.of(HOUR);
          case MIN_DIRTY_RATIO -> List.of("0", "0.9");
        };
    var change = TopicChange.builder();
    alter(
        random.nextInt(6) == 0
            ? change.reset(setting.key())
            : change.set(setting.key(), anyOf(values)));
  }

  /** Some changes contradict the topic's other settings, its keys or its queue. */
  private void alter(TopicChange.Builder change) {
    try {
      source.admin().alterTopic(topic, change.build()).join();
      change.build().settings().keySet().forEach(Statistics.label("changed settings")::collect);
    } catch (CompletionException e) {
      assertThat(((MillraceException) e.getCause()).code())
          .as(e.getMessage())
          .isEqualTo(ErrorCode.INVALID_SETTING);
    }
  }

  private void deleteOrCommit() {
    TopicPartition partition = anyOf(partitions());
    long end = Backups.offset(source, partition, OffsetSpec.latest());
    long offset = random.nextLong(end + 1);
    if (random.nextBoolean()) {
      source.admin().deleteRecords(partition, offset).join();
    } else {
      var above =
          offset + 2 < end
              ? List.of(new ProcessedRange(offset + 1, end - 1))
              : List.<ProcessedRange>of();
      source.admin().markProcessed(topic, partition, offset, above).join();
    }
  }

  private void work() {
    if (!hasQueue) {
      produce();
      return;
    }
    try (var consumer =
        source.queueConsumer(QueueConsumerConfig.builder("q" + topic).prefetch(10).build())) {
      for (QueueRecord<byte[], byte[]> job : consumer.poll(Duration.ofMillis(100))) {
        switch (random.nextInt(5)) {
          case 0 -> job.retry(Duration.ofHours(1)).join();
          case 1 -> job.reject("bad").join();
          default -> job.ack().join();
        }
      }
    }
  }

  private void restoreAndCompare(Backups backups, MillraceClient target) throws IOException {
    Map<TopicPartition, List<RecordView>> before = new HashMap<>();
    partitions().forEach(each -> before.put(each, Backups.records(source, each)));
    backups.backUp(original);
    backups.restore(replacement);

    TopicEntry expected = original.broker(1).metadata().state().requireTopic(topic);
    assertThat(replacement.broker(1).metadata().state().requireTopic(topic))
        .returns(expected.overrides(), TopicEntry::overrides)
        .returns(expected.previousCounts(), TopicEntry::previousCounts);
    assertThat(target.admin().committedOffsets(topic, partitions()).join())
        .isEqualTo(source.admin().committedOffsets(topic, partitions()).join());
    boolean compacted = expected.settings().getEverCompacted();
    for (TopicPartition partition : partitions()) {
      assertThat(Backups.records(target, partition)).isSubsetOf(before.get(partition));
      // Retention and the queue may still have work to do, in both clusters.
      await()
          .untilAsserted(
              () ->
                  assertThat(view(target, partition, compacted))
                      .isEqualTo(view(source, partition, compacted)));
    }
    boolean hasCompactedFile = backups.files(".records").toString().contains("compacted");
    Statistics.label("queue, compacted file, growth")
        .collect(hasQueue, hasCompactedFile, !expected.previousCounts().isEmpty());
  }

  /** Compaction continues in both clusters, so only the latest value of a key must be in both. */
  private List<Object> view(MillraceClient client, TopicPartition partition, boolean compacted) {
    List<Object> view = new ArrayList<>();
    view.add(Backups.offset(client, partition, OffsetSpec.latest()));
    Map<Object, RecordView> records = new HashMap<>();
    for (RecordView record : Backups.records(client, partition)) {
      records.put(compacted ? ByteBuffer.wrap(record.key()) : record.offset(), record);
      if (hasQueue) {
        var job =
            client
                .admin()
                .queues()
                .where("q" + topic, partition.partition(), record.offset())
                .join();
        view.add(List.of(job.offset(), job.state(), job.attempts()));
      }
    }
    records.values().stream()
        .filter(record -> !compacted || record.value() != null)
        .map(RecordView::offset)
        .sorted()
        .forEach(view::add);
    return view;
  }

  private List<TopicPartition> partitions() {
    return source.admin().describeTopic(topic).join().partitions().stream()
        .map(each -> new TopicPartition(topic, each.partition()))
        .toList();
  }

  private <T> T anyOf(List<T> values) {
    return values.get(random.nextInt(values.size()));
  }
}
