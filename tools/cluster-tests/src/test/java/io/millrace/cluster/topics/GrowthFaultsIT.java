package io.millrace.cluster.topics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.Producer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.cluster.groups.ConsumerTestBase;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Grows a topic from six partitions under load, while the controller and leaders are killed. */
@Tag("faults")
class GrowthFaultsIT extends ConsumerTestBase {
  private static final int KEYS = 200;

  /** Handlers stay this many records behind, so that there always are older records to overtake. */
  private static final int BACKLOG = 2000;

  private final Semaphore maySend = new Semaphore(2 * BACKLOG);
  private final Semaphore mayHandle = new Semaphore(-BACKLOG);
  private final KeyVersions versions = new KeyVersions();
  private volatile boolean stopped;

  @ParameterizedTest
  @ValueSource(ints = {12, 9})
  void consumerGroupKeepsKeyOrder(int partitions) throws Exception {
    createTopic(6);
    for (int i = 0; i < 3; i++) {
      newClient().subscribe(config().workers(4).build(), this::handle);
    }
    growWithKills(partitions);
  }

  @ParameterizedTest
  @ValueSource(ints = {12, 9})
  void orderedQueueKeepsKeyOrder(int partitions) throws Exception {
    createTopic(6);
    client.admin().queues().create(QueueSpec.builder(group, topic).ordered(true).build()).join();
    var config = QueueConsumerConfig.builder(group).workers(4).prefetch(50).build();
    for (int i = 0; i < 3; i++) {
      newClient().subscribeQueue(config, job -> handle(job.record()));
    }
    growWithKills(partitions);
  }

  private void handle(ConsumerRecord<byte[], byte[]> record) throws InterruptedException {
    mayHandle.acquire();
    versions.see(record);
    maySend.release();
  }

  private void growWithKills(int partitions) throws Exception {
    var producer = newClient().producer();
    var load = new FutureTask<>(() -> produceUntilStopped(producer));
    new Thread(load, "load").start();
    try {
      awaitProgress();
      client.admin().alterTopic(topic, TopicChange.builder().partitions(partitions).build());
      int controller = await().until(this::controller, id -> id > 0);
      // The first barrier is the start of the pause that other leaders have to end.
      await().pollInterval(Duration.ofMillis(1)).until(this::hasBarrier);
      cluster.kill(controller);
      await()
          .ignoreExceptions()
          .until(
              () -> client.admin().describeTopic(topic).join().partitions().size() == partitions);
      cluster.start(controller);
      for (int partition : List.of(1, partitions - 1)) {
        int leader = await().until(() -> cluster.leaderOf(topic, partition), id -> id > 0);
        cluster.kill(leader);
        awaitProgress();
        cluster.start(leader);
      }
      awaitProgress();
    } finally {
      stopped = true;
      maySend.release();
    }
    int sent = load.get();
    mayHandle.release(2 * BACKLOG);
    await().until(() -> versions.count() >= sent);
    versions.verify(sent);
    var ends =
        newClient()
            .admin()
            .listOffsets(partitions(partitions), OffsetSpec.latest())
            .join()
            .values();
    assertThat(ends).allMatch(end -> end.offset() > 0);
    assertThat(ends.stream().mapToLong(end -> end.offset()).sum()).isEqualTo(sent);
  }

  private int controller() {
    return cluster.ids().stream()
        .filter(id -> cluster.broker(id).leadsMetadata())
        .findAny()
        .orElse(0);
  }

  /** A new partition's barrier follows its first configuration entry. */
  private boolean hasBarrier() {
    return cluster.ids().stream()
        .flatMap(id -> cluster.broker(id).replicaStatus().stream())
        .anyMatch(r -> r.getTopic().equals(topic) && r.getPartition() >= 6 && r.getLastIndex() > 1);
  }

  private int produceUntilStopped(Producer<byte[], byte[]> producer) throws InterruptedException {
    List<CompletableFuture<?>> acks = new ArrayList<>();
    for (int i = 0; !stopped; i++) {
      maySend.acquire();
      acks.add(
          producer
              .send(record("k" + i % KEYS, String.valueOf(i / KEYS + 1)))
              .thenRun(mayHandle::release));
    }
    acks.forEach(CompletableFuture::join);
    return acks.size();
  }

  private void awaitProgress() {
    int target = versions.count() + BACKLOG;
    await().until(() -> versions.count() >= target);
  }
}
