package io.millrace.client.internal.dispatch;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.internal.dispatch.KeyQueues.KeyQueue;
import io.millrace.client.internal.util.Ticks;
import java.util.HashSet;
import java.util.Set;
import org.junit.jupiter.api.Test;

class KeyQueuesTest {

  private final KeyQueues<String> queues = new KeyQueues<>(new FairQueue<>(), item -> "partition");

  private static OrderingKey key(String key) {
    return new OrderingKey("t", key.getBytes(UTF_8));
  }

  private String takeAndFinish(long now) {
    queues.resumeDue(now, 1);
    KeyQueue<String> queue = queues.take();
    if (queue == null) {
      return null;
    }
    String item = queue.first();
    queues.done(queue);
    return item;
  }

  @Test
  void runsOneRecordPerKeyAtATime() {
    queues.add(key("a"), "a1");
    queues.add(key("a"), "a2");
    queues.add(key("b"), "b1");

    KeyQueue<String> a = queues.take();
    assertThat(a.first()).isEqualTo("a1");
    KeyQueue<String> b = queues.take();
    assertThat(b.first()).isEqualTo("b1");
    assertThat(queues.take()).isNull();

    queues.done(a);
    KeyQueue<String> again = queues.take();
    assertThat(again.first()).isEqualTo("a2");
    queues.done(again);
    queues.done(b);
    assertThat(queues.isEmpty()).isTrue();
  }

  @Test
  void longQueueDoesNotStarveOtherKeys() {
    queues.add(key("a"), "a1");
    queues.add(key("a"), "a2");
    queues.add(key("a"), "a3");
    queues.add(key("b"), "b1");
    assertThat(takeAndFinish(0)).isEqualTo("a1");
    assertThat(takeAndFinish(0)).isEqualTo("b1");
    assertThat(takeAndFinish(0)).isEqualTo("a2");
  }

  @Test
  void retryBlocksOnlyItsKey() {
    queues.add(key("a"), "a1");
    queues.add(key("a"), "a2");
    queues.retryAt(queues.take(), 50);
    queues.add(key("b"), "b1");
    assertThat(queues.nextDueNanos()).isEqualTo(50);
    assertThat(takeAndFinish(49)).isEqualTo("b1");
    assertThat(takeAndFinish(49)).isNull();
    assertThat(takeAndFinish(50)).isEqualTo("a1");
    assertThat(takeAndFinish(50)).isEqualTo("a2");
    assertThat(queues.nextDueNanos()).isEqualTo(Ticks.NEVER);
  }

  @Test
  void runningItemIsNeitherRemovedNorOvertaken() {
    queues.add(key("a"), "old1");
    queues.add(key("a"), "old2");
    KeyQueue<String> running = queues.take();
    assertThat(queues.remove(item -> item.startsWith("old"))).containsExactly("old2");
    queues.add(key("a"), "new1");
    assertThat(queues.take()).isNull();
    queues.done(running);
    assertThat(takeAndFinish(0)).isEqualTo("new1");
    assertThat(queues.isEmpty()).isTrue();
  }

  @Test
  void removingTheHeadCancelsItsBackoff() {
    queues.add(key("a"), "old");
    queues.retryAt(queues.take(), 1_000);
    queues.add(key("a"), "new");
    assertThat(queues.remove("old"::equals)).containsExactly("old");
    assertThat(takeAndFinish(0)).isEqualTo("new");
    assertThat(queues.nextDueNanos()).isEqualTo(Ticks.NEVER);
  }

  @Test
  void putBackKeepsTheQueueFirst() {
    queues.add(key("a"), "a1");
    queues.add(key("b"), "b1");
    queues.putBack(queues.take());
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
