package io.millrace.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.Producer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Tests topics that are deleted or recreated while a group consumes them. */
class ConsumerDeletedTopicsTest extends ConsumerFixture {

  private int heldByTheMember() {
    String member = cluster.members("g").get(0);
    return cluster.lastHeartbeat("g", member).getHeldCount();
  }

  @Test
  void deletedTopicIsDroppedAndDoesNotDelayClose() {
    produce("one", 0, 0, 3);
    Consumer<byte[], byte[]> consumer =
        client.consumer(config("one", "t").ackMode(AckMode.MANUAL).build());
    List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
    await()
        .until(() -> records.addAll(consumer.poll(Duration.ofMillis(10))) && records.size() == 3);
    await().until(() -> consumer.assignment().size() == 7);
    cluster.deleteTopic("one");
    await()
        .until(
            () -> {
              assertThat(consumer.poll(Duration.ofMillis(10))).isEmpty();
              return heldByTheMember() == 6;
            });
    assertThat(consumer.ack(records.get(0))).isFalse();
    assertThat(consumer.stats().unacknowledged()).isZero();
    // Longer than the time limit of the test.
    consumer.close(Duration.ofHours(1));
  }

  @Test
  void recreatedTopicIsConsumedAsANewTopic() {
    produce("one", 0, 0, 3);
    Consumer<byte[], byte[]> consumer =
        client.consumer(config("one").ackMode(AckMode.MANUAL).build());
    List<ConsumerRecord<byte[], byte[]>> old = new ArrayList<>();
    await().until(() -> old.addAll(consumer.poll(Duration.ofMillis(10))) && old.size() == 3);
    cluster.deleteTopic("one");
    cluster.createTopic("one", 1);
    // Use a client that has no metadata for the deleted topic.
    try (Producer<byte[], byte[]> producer = other().producer()) {
      producer.send(Records.to("one", 0, "v3"));
      producer.send(Records.to("one", 0, "v4"));
    }
    List<ConsumerRecord<byte[], byte[]>> fresh = new ArrayList<>();
    await().until(() -> fresh.addAll(consumer.poll(Duration.ofMillis(10))) && fresh.size() == 2);
    assertThat(fresh).extracting(ConsumerFixture::value).containsExactly("v3", "v4");
    assertThat(consumer.ack(old.get(0))).isFalse();
    assertThat(consumer.ack(fresh.get(0))).isTrue();
    await().until(() -> committed("one", 0) == 1);
    await().until(() -> heldByTheMember() == 1);
    assertThat(consumer.stats().unacknowledged()).isEqualTo(1);
  }
}
