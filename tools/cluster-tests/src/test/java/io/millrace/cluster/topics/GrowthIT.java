package io.millrace.cluster.topics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.common.Uuids;
import io.millrace.client.ClientConfig;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Ordering;
import io.millrace.client.producer.Producer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.cluster.groups.ConsumerTestBase;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.ClusterOperations;
import io.millrace.inspect.GroupView;
import io.millrace.inspect.LagTrends;
import io.millrace.protocol.message.TopicChanges;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Adding partitions, without faults. */
class GrowthIT extends ConsumerTestBase {
  private static final int KEYS = 50;
  private static final String HOLD =
      "the topic has grown: records from offset 0 wait for older records in partitions [0]";

  private int version;

  @Test
  void runningClientsFindTheNewPartitions() throws Exception {
    createTopic(2);
    var producer = newClient().producer();
    var idleProducer = newClient().producer();
    // The reader must notice the growth without a periodic refresh of its metadata.
    var reader =
        newClient(
                ClientConfig.builder(cluster.bootstrap())
                    .metadataMaxAge(Duration.ofHours(1))
                    .build())
            .reader();
    reader.assignAll(topic);
    KeyVersions versions = new KeyVersions();
    newClient().subscribe(config().build(), versions::see);
    updateAllKeys(idleProducer);
    updateAllKeys(producer);

    grow(3);
    updateAllKeys(producer);
    assertThat(idleProducer.send(record("explicit", "1").withPartition(2)).join().offset())
        .isPositive();

    int total = 3 * KEYS + 1;
    await().until(() -> versions.count() >= total);
    versions.verify(total);
    await()
        .until(
            () -> {
              reader.poll(Duration.ZERO).forEach(this::see);
              return seen.size() == total;
            });
  }

  @Test
  void laterGroupKeepsOrderAcrossRepeatedGrowthAndAReset() throws Exception {
    produceWhileGrowing(2, 3, 4);
    Map<TopicPartition, Long> start = new HashMap<>();
    partitions(4).forEach(partition -> start.put(partition, 0L));
    for (int pass = 0; pass < 2; pass++) {
      KeyVersions versions = new KeyVersions();
      try (var consumer = client.consumer(config().build())) {
        await()
            .until(
                () -> {
                  consumer.poll(Duration.ZERO).forEach(versions::see);
                  return versions.count() >= 3 * KEYS;
                });
      }
      versions.verify(3 * KEYS);
      client.admin().groups().reset(group, start, true).join();
    }
  }

  @Test
  void waitIsExplainedAndEndsWhenTheOlderRecordsAreDeleted() throws Exception {
    produceWhileGrowing(1, 2);
    AtomicInteger fromNewPartition = new AtomicInteger();
    var neverAcks = config().ackMode(AckMode.MANUAL).ordering(Ordering.NONE).build();
    client.subscribe(neverAcks, record -> fromNewPartition.addAndGet(record.partition()));

    await().ignoreExceptions().untilAsserted(() -> assertThat(why()).contains(HOLD));
    assertThat(fromNewPartition).hasValue(0);

    client.admin().deleteRecords(new TopicPartition(topic, 0), KEYS).join();
    await().until(() -> fromNewPartition.get() > 0);
    assertThat(why()).doesNotContain(HOLD);
  }

  @Test
  void groupAtLatestSkipsOldBarriersAndReadsLaterPartitionsFromTheStart() throws Exception {
    produceWhileGrowing(1, 2);
    var config = config().start(OffsetSpec.latest()).build();
    try (var first = client.subscribe(config, this::see)) {
      await().until(() -> first.assignment().size() == 2);
    }
    grow(3);
    updateAllKeys(client.producer());

    client.subscribe(config, this::see);
    await().untilAsserted(() -> assertThat(List.copyOf(seen)).hasSize(KEYS).containsOnly("3"));
  }

  @Test
  void orderedQueueWaitsVisiblyForOlderRecords() throws Exception {
    createTopic(1);
    var queues = client.admin().queues();
    queues.create(QueueSpec.builder(group, topic).ordered(true).startAtLatest(true).build()).join();
    KeyVersions versions = new KeyVersions();
    CountDownLatch resume = new CountDownLatch(1);
    newClient()
        .subscribeQueue(
            QueueConsumerConfig.builder(group).build(),
            job -> {
              resume.await();
              versions.see(job.record());
            });
    var producer = client.producer();
    updateAllKeys(producer);
    grow(2);
    updateAllKeys(producer);

    await()
        .untilAsserted(
            () ->
                assertThat(queues.describe(group).join().partitions())
                    .anyMatch(partition -> partition.problem().equals(HOLD)));
    resume.countDown();
    await().until(() -> versions.count() >= 2 * KEYS);
    versions.verify(2 * KEYS);
  }

  @Test
  void invalidCountChangesNothing() throws Exception {
    createTopic(2);
    assertThatThrownBy(() -> grow(1)).hasMessageContainingAll("INVALID_SETTING", "from 2 to 1");
    assertThatThrownBy(() -> grow(0)).hasMessageContaining("from 2 to 0");
    assertThatThrownBy(() -> grow(1001)).hasMessageContaining("2 to 1000");
    grow(2);
  }

  @Test
  void compactedTopicGrowsOnlyWhileItIsEmpty() throws Exception {
    createTopic(1);
    compact();
    grow(2);
    grow(3);
    updateAllKeys(client.producer());
    assertThatThrownBy(() -> grow(4)).hasMessageContaining("is compacted and has records");
  }

  @Test
  void grownTopicIsCompactedOnceItsOlderRecordsAreGone() throws Exception {
    produceWhileGrowing(1, 2);
    assertThatThrownBy(this::compact).hasMessageContaining("has records from before it grew");
    client.admin().deleteRecords(new TopicPartition(topic, 0), KEYS).join();
    compact();
  }

  @Test
  void producerCancelsAGrowthThatHasOnlySealedItsTopic() throws Exception {
    createTopic(1);
    compact();
    var metadata = (ClusterMetadata) cluster.broker(cluster.leaderOf(topic, 0)).metadata();
    await().until(() -> metadata.state().topic(topic).settings().getEverCompacted());
    var entry = metadata.state().topic(topic);
    var changes = TopicChanges.newBuilder().setPartitions(2).build();
    assertThat(metadata.keyCheck().check(entry, changes, true).join().getErrorText()).isEmpty();

    updateAllKeys(client.producer());

    var growth = MetadataCommands.alterTopic(topic, Uuids.toBytes(entry.id()), changes).toBuilder();
    growth.getAlterTopicBuilder().setCheckedSeal(entry.nextSeal());
    assertThat(metadata.submit(growth.build(), Integer.MAX_VALUE).join().getErrorText())
        .contains("is being written to");
  }

  private void compact() {
    client
        .admin()
        .alterTopic(topic, TopicChange.builder().set("cleanup-policy", "compact").build())
        .join();
  }

  private List<String> why() {
    var details = ClusterOperations.of(client.admin()).describeGroup(group).join();
    var view = GroupView.of(client, details, Duration.ZERO, new LagTrends());
    return view.partitions().stream().flatMap(each -> each.reasons().stream()).toList();
  }

  private void produceWhileGrowing(int... counts) throws Exception {
    createTopic(counts[0]);
    var producer = client.producer();
    for (int count : counts) {
      grow(count);
      updateAllKeys(producer);
    }
  }

  private void grow(int count) {
    var change = TopicChange.builder().partitions(count).build();
    assertThat(client.admin().alterTopic(topic, change).join().partitions()).hasSize(count);
  }

  private void updateAllKeys(Producer<byte[], byte[]> producer) {
    version++;
    List<CompletableFuture<?>> acks = new ArrayList<>();
    for (int key = 0; key < KEYS; key++) {
      acks.add(producer.send(record("k" + key, String.valueOf(version))));
    }
    acks.forEach(CompletableFuture::join);
  }
}
