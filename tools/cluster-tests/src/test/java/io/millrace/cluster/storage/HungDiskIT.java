package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.BrokerInternals;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.Gauge;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Hangs a leader's fsyncs while its heartbeats continue: an append's in one partition and a
 * checkpoint's in another. Hard state writes still work, because brokers in one JVM share those
 * threads.
 */
@Tag("faults")
class HungDiskIT extends DiskFaultTestBase {

  private static final TopicPartition ORDERS = new TopicPartition("orders", 0);

  HungDiskIT() {
    super(11);
    retentionCheckMillis = 50;
    deleteDelayMillis = 60_000;
  }

  @Test
  void movesLeadershipAndKeepsUnwrittenBytesInBudget() throws Exception {
    start(FsyncPolicy.ALWAYS);
    produce(20);
    int hung = leader();
    CountDownLatch diskResumes = new CountDownLatch(1);
    var checkpointStack = new CompletableFuture<String>();
    try (MillraceClient client = connect();
        Producer<byte[], byte[]> producer = client.producer()) {
      TopicSpec orders =
          TopicSpec.builder(ORDERS.topic()).partitions(1).replicas(3).fsync(FsyncPolicy.OS).build();
      client.admin().createTopic(orders).get();
      cluster.moveLeader(ORDERS.topic(), 0, hung);
      producer.send(order()).get();
      disks
          .get(hung)
          .beforeSync(
              path -> {
                if (path.toString().endsWith(".log") || path.endsWith("journal")) {
                  String stack = Arrays.toString(Thread.currentThread().getStackTrace());
                  if (stack.contains("Checkpointer")) {
                    checkpointStack.complete(stack);
                  }
                  await(diskResumes);
                }
              });
      // Deleting a segment requires a checkpoint.
      client.admin().deleteRecords(ORDERS, 1).get();
      assertThat(checkpointStack.get())
          .as("the thread that sends the acks does not wait")
          .doesNotContain("FSMCaller");
      CompletableFuture<RecordMetadata> inFlight = producer.send(order());

      produce(50);
      assertThat(unwrittenBytes(hung)).isPositive();
      cluster.await("another leader", () -> leader() != 0 && leader() != hung);
      produce(50);
      readAll();
      assertThat(inFlight.get().offset()).isEqualTo(1);
      assertThat(unwrittenBytes(hung)).as("still on the heap").isPositive();
    } finally {
      diskResumes.countDown();
    }
    cluster.await("released budget", () -> unwrittenBytes(hung) == 0);
    assertWhole();
  }

  private static ProducerRecord<byte[], byte[]> order() {
    return ProducerRecord.of(ORDERS.topic(), new byte[10]);
  }

  private static void await(CountDownLatch latch) {
    try {
      latch.await();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private long unwrittenBytes(int broker) {
    return BrokerInternals.gauges(cluster.broker(broker)).stream()
        .filter(gauge -> gauge.getName().equals("millrace.budget.used.bytes,budget=append"))
        .mapToLong(Gauge::getUsed)
        .sum();
  }
}
