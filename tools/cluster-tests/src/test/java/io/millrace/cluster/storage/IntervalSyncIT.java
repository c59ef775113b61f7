package io.millrace.cluster.storage;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import io.millrace.simulation.platform.SimulatedDisk;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests periodic fsync with several logs. */
class IntervalSyncIT {

  @TempDir Path directory;

  @Test
  void aSlowSyncOfOneLogDoesNotHoldUpTheOthers() throws Exception {
    SimulatedDisk disk = new SimulatedDisk(1);
    Set<Path> syncing = ConcurrentHashMap.newKeySet();
    CountDownLatch both = new CountDownLatch(2);
    disk.beforeSync(
        path -> {
          if (Thread.currentThread().getName().startsWith("log-sync-")
              && syncing.add(path.getParent())) {
            both.countDown();
            await(both);
          }
        });
    try (ClusterFixture cluster =
            ClusterFixture.builder().brokers(1).directory(directory).disks(id -> disk).start();
        MillraceClient client = cluster.connect();
        Producer<byte[], byte[]> producer = client.producer()) {
      for (String topic : new String[] {"orders", "payments"}) {
        TopicSpec.Builder spec =
            TopicSpec.builder(topic).partitions(1).replicas(1).fsync(FsyncPolicy.INTERVAL);
        client.admin().createTopic(spec.fsyncInterval(Duration.ofMillis(50)).build()).get();
        producer.send(ProducerRecord.of(topic, new byte[10])).get();
      }
      await(both);
    }
  }

  /** Blocks each fsync until the other has started. */
  private static void await(CountDownLatch both) {
    try {
      if (!both.await(ClusterFixture.WAIT_MILLIS, TimeUnit.MILLISECONDS)) {
        throw new AssertionError("one log is synced only after the other");
      }
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }
}
