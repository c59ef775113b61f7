package io.millrace.cluster.time;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.QueueSpec;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.serialization.Serdes;
import io.millrace.cluster.groups.ConsumerTestBase;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Sets the wall clocks of all brokers at once, as happens when they share a machine. */
class ClockStepIT extends ConsumerTestBase {

  private static final Duration SHORT = Duration.ofSeconds(2);
  private static final Duration HOUR = Duration.ofHours(1);

  @AfterEach
  void correctClocks() {
    setClocks(Duration.ZERO);
  }

  @Test
  void stepBackProlongsNoLeaseOrDelay() throws Exception {
    createTopic(1);
    client.admin().declareQueue(QueueSpec.builder(group, topic).lease(HOUR).build()).get();
    var producer = client.producer();
    producer.send(record("a", "leased")).get();
    var worker = client.queueConsumer(QueueConsumerConfig.builder(group).prefetch(1).build());
    worker.poll(LONG).get(0).extend(SHORT).get();
    producer.send(record("b", "delayed").withDelay(SHORT)).get();

    setClocks(HOUR.negated());
    work();
    await().untilAsserted(() -> assertThat(seen).contains("leased", "delayed"));
  }

  @Test
  void stepBackProlongsNoTransaction() throws Exception {
    createTopic(1);
    var config = ProducerConfig.builder().transactionTimeout(SHORT).build();
    var hung = client.transactionalProducer(group, config, Serdes.string(), Serdes.string());
    var stored = new CompletableFuture<Void>();
    var released = new CompletableFuture<Void>();
    // On a slow machine, the transaction may time out before it stores its record.
    CompletableFuture.runAsync(
            () ->
                hung.transact(
                    tx -> {
                      tx.send(ProducerRecord.of(topic, "never")).join();
                      stored.complete(null);
                      released.join();
                    }),
            task -> new Thread(task).start())
        .whenComplete((done, failure) -> stored.complete(null));
    stored.get();

    setClocks(HOUR.negated());
    produce(0, 1, 1);
    await().until(() -> readAll(topic).size() == 1);
    released.complete(null);
  }

  @Test
  void stepForwardAndFailoverDropNoJobAndEndNoWindow() throws Exception {
    createTopic(1);
    client
        .admin()
        .declareQueue(QueueSpec.builder(group, topic).ttl(HOUR).dedupWindow(HOUR).build())
        .get();
    var producer = client.producer();
    producer.send(record("a", "first").withMessageId("id").withTtl(HOUR)).get();

    setClocks(Duration.ofDays(365));
    int leader = cluster.leaderOf(topic, 0);
    cluster.kill(leader);
    producer.send(record("a", "duplicate").withMessageId("id")).get();
    cluster.start(leader);
    producer.send(record("a", "last")).get();
    work();
    await().until(() -> seen.contains("last"));
    assertThat(seen).containsExactly("first", "last");
  }

  private void work() {
    client.subscribeQueue(QueueConsumerConfig.builder(group).build(), job -> see(job.record()));
  }

  private void setClocks(Duration error) {
    cluster.ids().forEach(id -> cluster.broker(id).faults().skewClock(error.toMillis()));
  }
}
