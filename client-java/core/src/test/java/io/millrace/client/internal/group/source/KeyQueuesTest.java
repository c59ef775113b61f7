package io.millrace.client.internal.group.source;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.internal.engine.Lane;
import io.millrace.client.internal.group.source.KeyQueues.KeyQueue;
import io.millrace.client.internal.util.Ticks;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class KeyQueuesTest {

  private final KeyQueues<String> queues = new KeyQueues<>(new FairQueue<>(), item -> "partition");

  private final Map<String, KeyQueue<String>> queueOf = new HashMap<>();

  private static OrderingKey key(String key) {
    return new OrderingKey("t", key.getBytes(UTF_8));
  }

  private void add(OrderingKey key, String item) {
    queueOf.put(item, queues.add(key, item));
  }

  private KeyQueue<String> take(long now) {
    List<String> batch = queues.takeBatch(1, lane -> 0, now);
    return batch.isEmpty() ? null : queueOf.get(batch.get(0));
  }

  private String takeAndFinish(long now) {
    KeyQueue<String> queue = take(now);
    if (queue == null) {
      return null;
    }
    String item = queue.first();
    queues.done(queue);
    return item;
  }

  @Test
  void runsOneRecordPerKeyAtATime() {
    add(key("a"), "a1");
    add(key("a"), "a2");
    add(key("b"), "b1");

    KeyQueue<String> a = take(0);
    assertThat(a.first()).isEqualTo("a1");
    KeyQueue<String> b = take(0);
    assertThat(b.first()).isEqualTo("b1");
    assertThat(take(0)).isNull();

    queues.done(a);
    KeyQueue<String> again = take(0);
    assertThat(again.first()).isEqualTo("a2");
    queues.done(again);
    queues.done(b);
    assertThat(queues.isEmpty()).isTrue();
  }

  @Test
  void longQueueDoesNotStarveOtherKeys() {
    add(key("a"), "a1");
    add(key("a"), "a2");
    add(key("a"), "a3");
    add(key("b"), "b1");
    assertThat(takeAndFinish(0)).isEqualTo("a1");
    assertThat(takeAndFinish(0)).isEqualTo("b1");
    assertThat(takeAndFinish(0)).isEqualTo("a2");
  }

  @Test
  void retryBlocksOnlyItsKey() {
    add(key("a"), "a1");
    add(key("a"), "a2");
    queues.retryAt(take(0), Lane.RETRY, 50);
    add(key("b"), "b1");
    assertThat(queues.nextBatchNanos(lane -> lane == Lane.NEW ? Ticks.NEVER : 0)).isEqualTo(50);
    assertThat(takeAndFinish(49)).isEqualTo("b1");
    assertThat(takeAndFinish(49)).isNull();
    assertThat(takeAndFinish(50)).isEqualTo("a1");
    assertThat(takeAndFinish(50)).isEqualTo("a2");
    assertThat(queues.nextBatchNanos(lane -> lane == Lane.NEW ? Ticks.NEVER : 0))
        .isEqualTo(Ticks.NEVER);
  }

  @Test
  void runningItemIsNeitherRemovedNorOvertaken() {
    add(key("a"), "old1");
    add(key("a"), "old2");
    KeyQueue<String> running = take(0);
    assertThat(queues.remove(item -> item.startsWith("old"))).containsExactly("old2");
    add(key("a"), "new1");
    assertThat(take(0)).isNull();
    queues.done(running);
    assertThat(takeAndFinish(0)).isEqualTo("new1");
    assertThat(queues.isEmpty()).isTrue();
  }

  @Test
  void removingTheHeadCancelsItsBackoff() {
    add(key("a"), "old");
    queues.retryAt(take(0), Lane.RETRY, 1_000);
    add(key("a"), "new");
    assertThat(queues.remove("old"::equals)).containsExactly("old");
    assertThat(takeAndFinish(0)).isEqualTo("new");
    assertThat(queues.nextBatchNanos(lane -> lane == Lane.NEW ? Ticks.NEVER : 0))
        .isEqualTo(Ticks.NEVER);
  }

  @Test
  void putBackKeepsTheQueueFirst() {
    add(key("a"), "a1");
    add(key("b"), "b1");
    queues.putBack(take(0));
    assertThat(takeAndFinish(0)).isEqualTo("a1");
  }

  /** Keys that share a partition must not also share hash buckets. */
  @Test
  void keysThatDifferInFewBitsHashApart() {
    Set<Integer> buckets = new HashSet<>();
    for (int i = 0; i < 1_000; i++) {
      buckets.add(key("customer-" + i * 64).hashCode() & 1023);
    }
    assertThat(buckets.size()).isGreaterThan(550);
  }
}
