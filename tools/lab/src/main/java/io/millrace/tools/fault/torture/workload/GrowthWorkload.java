package io.millrace.tools.fault.torture.workload;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.TopicPartition;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.LoadRecords;
import io.millrace.tools.fault.LoadVerifier;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.Workload;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Future;
import java.util.stream.IntStream;

/**
 * Adds partitions to a topic while a producer and a consumer group use it. The verifier sees the
 * records in the order in which the group receives them, so it notices if a moved key's new records
 * overtake its old ones.
 */
public final class GrowthWorkload extends TortureWorkload {

  private static final String TOPIC = "torture-growth";
  private static final int KEYS = 20;

  /** The pause between growths rises with the count, so reaching this takes half an hour. */
  private static final int MAX_PARTITIONS = 40;

  private final LoadRecords records = LoadRecords.ofSize(TOPIC, 100);
  private final LoadVerifier verifier = new LoadVerifier();
  private final Workload sender;
  private final Consumer<byte[], byte[]> consumer;
  private int target = 2;
  private Stopwatch sinceGrowth = Stopwatch.start();

  public GrowthWorkload(Context context) throws InterruptedException {
    super(context);
    createTopic(TopicSpec.builder(TOPIC).partitions(1).replicas(3));
    IntStream.range(0, MAX_PARTITIONS).forEach(partition -> verifier.startsAt(partition, 0));
    var group =
        ConsumerConfig.builder(TOPIC, TOPIC).start(OffsetSpec.earliest()).ackMode(AckMode.MANUAL);
    consumer = context.client().consumer(group.build());
    var config =
        ProducerConfig.builder()
            .maxBlock(Duration.ofSeconds(1))
            .requestTimeout(Duration.ofSeconds(2));
    sender = new Workload(context.client().producer(config.build()), records, verifier);
    sender.start(KEYS, context.rate() / 4, Long.MAX_VALUE, Workload.AckListener.NONE);
  }

  /** Grows before it consumes, so that the group has a backlog on both sides of the barrier. */
  @Override
  public Duration step() throws InterruptedException {
    if (target < MAX_PARTITIONS && sinceGrowth.hasElapsed(Duration.ofSeconds(2L * target))) {
      sinceGrowth = Stopwatch.start();
      if (history.call("grow", target, this::grow).isOk()) {
        target++;
      }
    }
    consume();
    return Duration.ofSeconds(1);
  }

  private Future<Integer> grow() {
    var change = TopicChange.builder().partitions(target).build();
    return admin.alterTopic(TOPIC, change).thenApply(GrowthWorkload::count);
  }

  private static int count(TopicDescription topic) {
    return topic.partitions().size();
  }

  private void consume() {
    for (var record : consumer.poll(Duration.ZERO)) {
      // A group may receive a record again. A record that was stored twice has a new offset.
      if (record.offset() >= verifier.nextOffset(record.partition())) {
        records.verify(record, verifier);
      }
      consumer.ack(record);
    }
  }

  @Override
  public void finish() throws InterruptedException {
    history.retry("grow", target, this::grow);
    sender.finish(TestCluster.RECOVERY_TIMEOUT, () -> false);
    List<TopicPartition> partitions =
        IntStream.range(0, target).mapToObj(number -> new TopicPartition(TOPIC, number)).toList();
    var ends = latest(TOPIC, partitions);
    Waits.Condition<RuntimeException> drained =
        () -> {
          consume();
          return partitions.stream()
              .allMatch(each -> verifier.nextOffset(each.partition()) >= ends.get(each).offset());
        };
    if (Waits.until(TestCluster.RECOVERY_TIMEOUT, drained)) {
      IntStream.range(0, MAX_PARTITIONS).forEach(verifier::readToEnd);
    }
    LoadVerifier.Counts counts = verifier.counts();
    checker.check(
        counts.isConclusive(),
        Violation.UNAVAILABLE,
        "%s: %s; %s",
        TOPIC,
        counts.verdict(),
        consumer.health());
  }

  @Override
  public void close() {
    sender.close();
    checker.include(verifier);
  }
}
