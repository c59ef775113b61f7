package io.millrace.tools.fault.torture.workload;

import io.millrace.client.admin.TopicSpec;
import io.millrace.common.Outcome;
import io.millrace.inspect.Calls;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.cli.Throttler;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.LoadRecords;
import io.millrace.tools.fault.LoadVerifier;
import io.millrace.tools.fault.ReadBack;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.cluster.Login;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import io.millrace.tools.fault.torture.report.History;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.GroupProtocol;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.GroupMaxSizeReachedException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Apache Kafka's Java client on its own topic: two idempotent producers, and a consumer group whose
 * members join and leave under one of its two group protocols. At the end, a native reader compares
 * the log with the acks and with the records that the group saw.
 */
public final class KafkaWorkload extends TortureWorkload {

  private static final int PARTITIONS = 3;
  private static final int KEYS = 100;
  private static final int MAX_MEMBERS = 3;

  /** Short, because the members share a thread and each must poll in time. */
  private static final Duration COMMIT_TIMEOUT = Duration.ofSeconds(1);

  private static final int HEARTBEAT_MILLIS = 500;

  /** The name of the topic and of the group. */
  private final String name;

  private final Map<String, Object> connection;
  private final Map<String, Object> memberSettings;
  private final LoadRecords records;
  private final LoadVerifier verifier = new LoadVerifier();
  private final ReadBack reader;
  private final List<KafkaProducer<byte[], byte[]>> producers;
  private final List<Member> members = new ArrayList<>();
  private final Future<Void> sender;

  /** The highest offset commit that was acknowledged for each partition. */
  private final long[] committed = new long[PARTITIONS];

  private volatile boolean stopped;

  public KafkaWorkload(Context context, Map<String, Object> connection, GroupProtocol protocol)
      throws InterruptedException {
    super(context);
    this.connection = connection;
    name = "torture-kafka-" + Formats.of(protocol);
    records = LoadRecords.ofSize(name, 100);
    memberSettings = memberSettings(history, connection, name, protocol);
    var spec =
        TopicSpec.builder(name)
            .partitions(PARTITIONS)
            .replicas(3)
            .segmentBytes(RecordWorkload.SEGMENT_BYTES);
    reader = ReadBack.open(context.client(), createTopic(spec), records, verifier);
    producers = List.of(newProducer("none"), newProducer("gzip"));
    sender = Threads.start("millrace-kafka-sender", this::sendAll);
    members.add(new Member());
  }

  /** Returns the settings with which any Kafka client reaches the cluster. */
  public static Map<String, Object> connection(List<String> addresses, Login loginOrNull) {
    var settings = new HashMap<String, Object>();
    settings.put("bootstrap.servers", addresses);
    if (loginOrNull != null) {
      settings.putAll(loginOrNull.kafkaSettings());
    }
    return settings;
  }

  /**
   * Returns the settings for a group's members. Under the consumer protocol their timeouts are
   * configs of the group, so this sets those.
   */
  static Map<String, Object> memberSettings(
      History history, Map<String, Object> connection, String group, GroupProtocol protocol)
      throws InterruptedException {
    Map<String, Object> timeouts =
        Map.of(
            "session.timeout.ms",
            (int) SESSION_TIMEOUT.toMillis(),
            "heartbeat.interval.ms",
            HEARTBEAT_MILLIS);
    var settings =
        new HashMap<String, Object>(Map.of("group.id", group, "group.protocol", protocol.name()));
    if (protocol == GroupProtocol.CLASSIC) {
      settings.putAll(timeouts);
      return settings;
    }
    Collection<AlterConfigOp> changes =
        timeouts.entrySet().stream()
            .map(each -> new ConfigEntry("consumer." + each.getKey(), each.getValue().toString()))
            .map(config -> new AlterConfigOp(config, AlterConfigOp.OpType.SET))
            .toList();
    var request = Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), changes);
    try (Admin admin = Admin.create(connection)) {
      history.retry("configure-group", group, () -> admin.incrementalAlterConfigs(request).all());
    }
    return settings;
  }

  /** The short request timeout causes retries of batches that are already stored. */
  private KafkaProducer<byte[], byte[]> newProducer(String compression) {
    var config = new HashMap<>(connection);
    config.put("compression.type", compression);
    config.put("request.timeout.ms", 2000);
    config.put("delivery.timeout.ms", 300_000);
    config.put("max.block.ms", 300_000);
    return new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
  }

  private Void sendAll() throws InterruptedException {
    var throttler = new Throttler(context.rate() / 4);
    for (int key = 0; !stopped; key = (key + 1) % KEYS) {
      send(producers.get(key % producers.size()), key, verifier.send(key));
      throttler.await();
    }
    producers.forEach(KafkaProducer::flush);
    return null;
  }

  private void send(KafkaProducer<byte[], byte[]> producer, int key, long number) {
    var record = records.record(key, number);
    long invoked = System.nanoTime();
    producer.send(
        new ProducerRecord<>(name, record.key(), record.value()),
        (ack, error) -> {
          history.completed("kafka-produce", String.valueOf(ack), invoked, error);
          if (error == null) {
            verifier.acked(key, number, ack.partition(), ack.offset());
            checker.observed(partition(ack.partition()), ack.offset(), record.value());
          } else {
            verifier.failed(key, number, Outcome.UNKNOWN);
            checker.check(stopped, Violation.UNAVAILABLE, "a Kafka producer gave up: %s", error);
          }
        });
  }

  @Override
  public synchronized Duration step() {
    if (random.nextInt(50) == 0 && !stopped) {
      if (members.size() < MAX_MEMBERS) {
        members.add(new Member());
      } else {
        members.remove(random.nextInt(MAX_MEMBERS)).close(Duration.ofSeconds(random.nextInt(2)));
      }
    }
    members.forEach(Member::consume);
    return Duration.ofMillis(100);
  }

  @Override
  public void finish() throws InterruptedException {
    stopped = true;
    Calls.await(sender, TestCluster.RECOVERY_TIMEOUT);
    reader.start(checker::observed);
    reader.finish(TestCluster.RECOVERY_TIMEOUT, () -> false);
    checker.include(verifier);
    LoadVerifier.Counts counts = verifier.counts();
    checker.check(counts.isConclusive(), Violation.UNAVAILABLE, "%s", counts.verdict());
    boolean drained =
        Waits.until(
            TestCluster.RECOVERY_TIMEOUT,
            () -> {
              step();
              return IntStream.range(0, PARTITIONS)
                  .allMatch(p -> checker.isFullyProcessed(partition(p)));
            });
    checker.check(drained, Violation.UNAVAILABLE, "the Kafka group did not receive every record");
  }

  /** After a failure, a step may still be running, and Kafka consumers are not thread-safe. */
  @Override
  public synchronized void close() {
    stopped = true;
    producers.forEach(producer -> producer.close(Duration.ZERO));
    members.forEach(member -> member.close(Duration.ZERO));
    members.clear();
    reader.close();
  }

  private io.millrace.common.TopicPartition partition(int number) {
    return new io.millrace.common.TopicPartition(name, number);
  }

  /**
   * Lets a caller recover from one exception that kafka-clients 4.3.1 has thrown with {@code
   * group.protocol=consumer}. The likely cause, which has not been reproduced on purpose, is that
   * its poll holds no lock between a check and an update:
   *
   * <pre>
   * application thread    checks that the partition has a valid position, and decodes its records
   * background thread     invalidates the position
   * application thread    advances the position, which throws
   * </pre>
   *
   * <p>The decoded records are not returned. So the caller replaces the consumer, as a restarted
   * application would, and the checkers still require every record.
   */
  static void rethrowUnlessPositionRace(IllegalStateException e) {
    if (!"Cannot set a new position without a valid current position".equals(e.getMessage())) {
      throw e;
    }
  }

  private final class Member implements ConsumerRebalanceListener {
    private KafkaConsumer<byte[], byte[]> consumer;

    /** The lowest offset that this member may receive next from each partition. */
    private final long[] next = new long[PARTITIONS];

    Member() {
      join();
    }

    private void join() {
      var config = new HashMap<>(connection);
      config.putAll(memberSettings);
      config.put("auto.offset.reset", "earliest");
      config.put("enable.auto.commit", false);
      config.put("request.timeout.ms", 5000);
      config.put("max.poll.interval.ms", 10_000);
      consumer =
          new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
      consumer.subscribe(List.of(name), this);
    }

    void consume() {
      try {
        var polled = consumer.poll(Duration.ofMillis(10));
        polled.forEach(this::process);
        if (!polled.isEmpty()) {
          commit(polled.nextOffsets());
        }
      } catch (GroupMaxSizeReachedException e) {
        // The greedy client has filled the memory for groups, which is fatal for a consumer.
        restartAfter("kafka-join", e);
      } catch (IllegalStateException e) {
        rethrowUnlessPositionRace(e);
        restartAfter("kafka-poll", e);
      } catch (KafkaException e) {
        checker.report(Violation.UNREADABLE, "a Kafka consumer failed: " + e);
      }
    }

    private void restartAfter(String operation, RuntimeException error) {
      history.completed(operation, "", System.nanoTime(), error);
      close(Duration.ZERO);
      join();
    }

    private void process(ConsumerRecord<byte[], byte[]> record) {
      int number = record.partition();
      checker.check(
          record.offset() >= next[number],
          Violation.REWOUND,
          "a Kafka consumer got offset %d of %s after reaching %d",
          record.offset(),
          partition(number),
          next[number]);
      next[number] = record.offset() + 1;
      checker.observed(partition(number), record.offset(), record.value());
      checker.processed(partition(number), record.offset());
    }

    /**
     * Commits the offsets after the records that were just polled. The commit is synchronous,
     * because Kafka's classic consumer can send asynchronous commits out of order. Any broker then
     * keeps the last one that it receives, which the checker would report as a lost commit:
     *
     * <pre>
     * commitAsync(10)     the coordinator is unknown, so the commit waits for a slow lookup
     *                     the heartbeat thread starts a second lookup, which is fast
     * commitAsync(20)     sent at once; the group's offset is 20
     *                     the first lookup ends and its commit is sent; the offset is 10
     * </pre>
     */
    private void commit(Map<TopicPartition, OffsetAndMetadata> offsets) {
      long invoked = System.nanoTime();
      KafkaException error = null;
      try {
        consumer.commitSync(offsets, COMMIT_TIMEOUT);
        offsets.forEach((key, value) -> acknowledged(key.partition(), value.offset()));
      } catch (KafkaException e) {
        error = e;
      }
      history.completed("kafka-commit", offsets.toString(), invoked, error);
    }

    private void acknowledged(int number, long offset) {
      committed[number] = Math.max(committed[number], offset);
      checker.committed(partition(number), committed[number]);
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
      assigned.forEach(key -> next[key.partition()] = committed[key.partition()]);
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> revoked) {}

    void close(Duration timeout) {
      consumer.close(CloseOptions.timeout(timeout));
    }
  }
}
