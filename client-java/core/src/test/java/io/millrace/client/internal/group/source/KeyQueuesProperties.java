package io.millrace.client.internal.group.source;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.internal.engine.Lane;
import io.millrace.client.internal.group.source.KeyQueues.KeyQueue;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

/** Checks key order under random completions, retries and removals. */
class KeyQueuesProperties {

  private record Item(int key, int number, boolean stale) {}

  @Property(tries = 500)
  void everyKeyIsHandledInOrderOneAtATimeAndNothingIsLost(
      @ForAll long seed,
      @ForAll @IntRange(min = 1, max = 16) int workers,
      @ForAll @IntRange(min = 1, max = 6) int keys) {
    Random random = new Random(seed);
    KeyQueues<Item> queues = new KeyQueues<>(new FairQueue<>(), item -> item.number() % 3);
    Map<Integer, Integer> added = new HashMap<>();
    Map<Integer, List<Integer>> handled = new HashMap<>();
    List<KeyQueue<Item>> running = new ArrayList<>();
    Map<Integer, KeyQueue<Item>> queueOf = new HashMap<>();
    long now = 0;
    int steps = 400;
    for (int step = 0; ; step++) {
      boolean drain = step >= steps;
      if (drain && queues.isEmpty()) {
        break;
      }
      now++;
      switch (random.nextInt(drain ? 4 : 6)) {
        case 0, 1 -> {
          if (running.size() < workers) {
            List<Item> batch = queues.takeBatch(1, lane -> 0, now);
            if (!batch.isEmpty()) {
              Item item = batch.get(0);
              KeyQueue<Item> queue = queueOf.get(item.key());
              assertThat(running.stream().map(l -> l.first().key())).doesNotContain(item.key());
              running.add(queue);
            } else if (!drain) {
              // A ready queue would have been returned.
              assertThat(queues.hasReady()).isFalse();
            }
          }
        }
        case 2, 3 -> {
          if (!running.isEmpty()) {
            KeyQueue<Item> queue = running.remove(random.nextInt(running.size()));
            Item item = queue.first();
            if (random.nextInt(5) == 0) {
              queues.retryAt(queue, Lane.RETRY, now + random.nextInt(10));
            } else {
              if (!item.stale()) {
                handled.computeIfAbsent(item.key(), k -> new ArrayList<>()).add(item.number());
              }
              queues.done(queue);
            }
          }
        }
        case 4 -> {
          int k = random.nextInt(keys);
          boolean stale = random.nextInt(6) == 0;
          int number = stale ? -1 : added.merge(k, 1, Integer::sum);
          queueOf.put(k, queues.add(key(k), new Item(k, number, stale)));
        }
        default -> queues.remove(Item::stale);
      }
    }
    added.forEach(
        (k, count) -> {
          List<Integer> numbers = new ArrayList<>();
          for (int i = 1; i <= count; i++) {
            numbers.add(i);
          }
          assertThat(handled.get(k)).isEqualTo(numbers);
        });
  }

  private static OrderingKey key(int k) {
    return new OrderingKey("t", new byte[] {(byte) k});
  }
}
