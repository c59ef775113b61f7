package io.millrace.tools.fault.torture.workload;

import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.TopicPartition;
import io.millrace.tools.fault.LoadRecords;
import io.millrace.tools.fault.LoadVerifier;
import io.millrace.tools.fault.ReadBack;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.Workload;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import io.millrace.tools.fault.torture.report.History;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.IntStream;

/**
 * Idempotent producers on the main topic, each followed by a reader, as in {@code millrace load}.
 * One producer retries through every outage. The other gives up early, so that some of its sends
 * fail or end with an unknown outcome.
 */
public final class RecordWorkload extends TortureWorkload implements Workload.AckListener {

  public static final String TOPIC = "torture";
  public static final List<TopicPartition> PARTITIONS =
      IntStream.range(0, 5).mapToObj(partition -> new TopicPartition(TOPIC, partition)).toList();

  /** Small, so that segments roll often. */
  static final int SEGMENT_BYTES = 64 * 1024;

  private static final int KEYS = 200;

  private record Load(Workload sender, ReadBack reader, LoadVerifier verifier) {}

  private final List<Load> loads = new ArrayList<>();

  public RecordWorkload(Context context) throws InterruptedException {
    super(context);
    TopicDescription topic =
        createTopic(
            TopicSpec.builder(TOPIC)
                .partitions(PARTITIONS.size())
                .replicas(3)
                .segmentBytes(SEGMENT_BYTES)
                .retention(Duration.ofDays(7)));
    latest(TOPIC, PARTITIONS); // Waits for the first leaders.
    start(topic, Duration.ofMinutes(5));
    start(topic, Duration.ofSeconds(3));
  }

  public static TopicPartition randomPartition(Random random) {
    return PARTITIONS.get(random.nextInt(PARTITIONS.size()));
  }

  private void start(TopicDescription topic, Duration deliveryTimeout) {
    var config =
        ProducerConfig.builder()
            .maxBlock(Duration.ofSeconds(1))
            .requestTimeout(Duration.ofSeconds(2))
            .deliveryTimeout(deliveryTimeout);
    var records = LoadRecords.ofSize(TOPIC, 100);
    var verifier = new LoadVerifier();
    var reader = ReadBack.open(context.client(), topic, records, verifier);
    var sender = new Workload(context.client().producer(config.build()), records, verifier);
    loads.add(new Load(sender, reader, verifier));
    reader.start(checker::observed);
    sender.start(KEYS, context.rate() / 2, Long.MAX_VALUE, this);
  }

  @Override
  public void onAck(RecordMetadata ack, long sentNanos) {
    TopicPartition partition = PARTITIONS.get(ack.partition());
    checker.acked(partition, ack.offset());
    history.completed(History.PRODUCE, partition + " -> " + ack.offset(), sentNanos, null);
  }

  @Override
  public void onFailure(Throwable error, long sentNanos) {
    history.completed(History.PRODUCE, TOPIC, sentNanos, error);
  }

  /** Ends the run early after a violation. The traffic itself runs in the background. */
  @Override
  public Duration step() {
    if (checker.violations().isEmpty()) {
      loads.forEach(load -> checker.include(load.verifier()));
    }
    return Duration.ofSeconds(1);
  }

  @Override
  public void finish() throws InterruptedException {
    for (Load load : loads) {
      load.sender().finish(TestCluster.RECOVERY_TIMEOUT, () -> false);
    }
    for (Load load : loads) {
      load.reader().finish(TestCluster.RECOVERY_TIMEOUT, () -> false);
      LoadVerifier.Counts counts = load.verifier().counts();
      checker.check(counts.isConclusive(), Violation.UNAVAILABLE, "%s", counts.verdict());
    }
    readAgain();
  }

  /** Finds records that were lost or replaced after the readers had passed them. */
  private void readAgain() throws InterruptedException {
    var ends = latest(TOPIC, PARTITIONS);
    for (TopicPartition partition : PARTITIONS) {
      long end = ends.get(partition).offset();
      long next = scan(Map.of(partition, 0L), Map.of(partition, end), checker::observed);
      long expected = checker.highWatermark(partition);
      checker.check(
          next == expected, Violation.LOST, "%s has %d of %d records", partition, next, expected);
    }
  }

  @Override
  public void close() {
    for (Load load : loads) {
      load.sender().close();
      load.reader().close();
      checker.include(load.verifier());
    }
  }
}
