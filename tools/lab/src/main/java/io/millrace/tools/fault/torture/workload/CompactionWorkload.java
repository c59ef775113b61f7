package io.millrace.tools.fault.torture.workload;

import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.RecordScanner;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/**
 * Updates and deletes keys in a topic that is compacted every few seconds. Every scan must find the
 * latest value of each live key. Deleted keys are never reused, so the final scan reveals any that
 * came back.
 */
public final class CompactionWorkload extends TortureWorkload {

  public static final String TOPIC = "torture-compacted";

  private static final TopicPartition PARTITION = new TopicPartition(TOPIC, 0);
  private static final int KEYS = 40;
  private static final int VALUE_BYTES = 4096;
  private static final Duration SCAN_TIMEOUT = Duration.ofSeconds(2);

  private final Producer<String, byte[]> producer;
  private final int[] generations = new int[KEYS];
  private final Map<String, ByteBuffer> live = new HashMap<>();
  private final Set<String> deleted = new HashSet<>();
  private long endOffset;
  private long scannedRecords;

  public CompactionWorkload(Context context) throws InterruptedException {
    super(context);
    createTopic(
        TopicSpec.builder(TOPIC)
            .partitions(1)
            .replicas(3)
            .cleanupPolicy(CleanupPolicy.COMPACT)
            .tombstoneRetention(Duration.ofSeconds(3))
            .maxCompactionLag(Duration.ofSeconds(3)));
    var config =
        ProducerConfig.builder()
            .requestTimeout(Duration.ofSeconds(2))
            .deliveryTimeout(Duration.ofSeconds(10))
            .build();
    producer = context.client().producer(config, Serdes.string(), Serdes.bytes());
  }

  @Override
  public Duration step() throws InterruptedException {
    byte[] value = new byte[VALUE_BYTES];
    random.nextBytes(value);
    // High slots are rarely written, so their values must survive many compactions.
    write(random.nextInt(1 + random.nextInt(KEYS)), random.nextInt(5) == 0 ? null : value);
    if (random.nextInt(20) == 0) {
      scan();
    }
    return Duration.ofMillis(100);
  }

  private void write(int slot, byte[] value) throws InterruptedException {
    String key = slot + "." + generations[slot];
    var ack =
        history.call(
            value == null ? "delete-key" : "update-key",
            key,
            () -> producer.trySend(ProducerRecord.of(TOPIC, key, value)));
    if (ack.isOk()) {
      endOffset = ack.value().offset() + 1;
    }
    if (ack.isOk() && value != null) {
      live.put(key, ByteBuffer.wrap(value));
      return;
    }
    // After a failed write, the key is no longer checked.
    live.remove(key);
    generations[slot]++;
    if (ack.isOk()) {
      deleted.add(key);
    }
  }

  /** Checks the live keys. Returns all keys that have a value, or null if the scan timed out. */
  private Set<String> scan() {
    var table = new HashMap<String, ByteBuffer>();
    scannedRecords = 0;
    try (var scanner =
        new RecordScanner(
            context.client(),
            Map.of(PARTITION, 0L),
            Map.of(PARTITION, endOffset),
            DataLossPolicy.FAIL)) {
      for (var record = scanner.poll(SCAN_TIMEOUT);
          record != null;
          record = scanner.poll(SCAN_TIMEOUT)) {
        table.put(
            Serdes.string().deserialize(record.key()),
            record.value() == null ? null : ByteBuffer.wrap(record.value()));
        scannedRecords++;
      }
      if (!scanner.isDone()) {
        return null;
      }
    }
    live.forEach(
        (key, value) ->
            checker.check(
                value.equals(table.get(key)),
                Violation.LOST,
                "%s lacks the latest value of key %s",
                PARTITION,
                key));
    table.values().removeIf(Objects::isNull);
    return table.keySet();
  }

  /** Retries, because a scan that outlasts the tombstone retention may miss a deletion. */
  @Override
  public void finish() throws InterruptedException {
    boolean clean =
        Waits.until(
            TestCluster.RECOVERY_TIMEOUT,
            500,
            () -> {
              Set<String> keys = scan();
              return keys != null
                  && Collections.disjoint(keys, deleted)
                  && scannedRecords <= keys.size() + 1;
            });
    checker.check(
        clean,
        Violation.STALE,
        "%s still holds old values or deleted keys: %d records for %d live keys",
        PARTITION,
        scannedRecords,
        live.size());
  }
}
