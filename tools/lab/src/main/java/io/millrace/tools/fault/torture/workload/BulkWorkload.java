package io.millrace.tools.fault.torture.workload;

import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.tools.fault.torture.cluster.Fault;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/**
 * Writes bursts of 8 MB during a {@link Fault#SLOW_LINK}. The other workloads write too little to
 * fill the socket buffers, which hold several megabytes.
 */
public final class BulkWorkload extends TortureWorkload {

  private static final String TOPIC = "torture-bulk";
  private static final int RECORDS_PER_BURST = 16;

  private final Producer<byte[], byte[]> producer;
  private final byte[] value = new byte[500_000];

  public BulkWorkload(Context context) throws InterruptedException {
    super(context);
    random.nextBytes(value);
    createTopic(
        TopicSpec.builder(TOPIC)
            .partitions(1)
            .replicas(context.brokers())
            .segmentBytes(1 << 20)
            .retentionBytes(16 << 20));
    var config =
        ProducerConfig.builder()
            .requestTimeout(Duration.ofSeconds(5))
            .deliveryTimeout(Duration.ofSeconds(10));
    producer = context.client().producer(config.build());
  }

  @Override
  public Duration step() throws InterruptedException {
    if (!history.wasActive(Fault.SLOW_LINK, history.seconds(), history.seconds())) {
      return Duration.ofMillis(50);
    }
    history.call("produce-bulk", TOPIC, this::sendBurst);
    return Duration.ofSeconds(3);
  }

  private CompletableFuture<Void> sendBurst() {
    return CompletableFuture.allOf(
        Stream.generate(() -> producer.trySend(ProducerRecord.of(TOPIC, null, value)))
            .limit(RECORDS_PER_BURST)
            .toArray(CompletableFuture<?>[]::new));
  }
}
