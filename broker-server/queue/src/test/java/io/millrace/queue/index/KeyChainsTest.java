package io.millrace.queue.index;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class KeyChainsTest {
  @TempDir Path directory;

  /** The most keys take several times the cache, so that rows are written and read again. */
  @ParameterizedTest
  @ValueSource(ints = {1, 50, 60_000})
  void behaveLikeAQueueForEachKey(int keys) {
    var random = new Random(keys);
    Map<Long, Deque<Long>> model = new HashMap<>();
    try (var store = new IndexStore(directory.resolve("index"), 16 << 20);
        var chains = new KeyChains(store)) {
      for (long offset = 0; offset < 120_000; offset++) {
        long key = random.nextInt(keys);
        Deque<Long> chain = model.computeIfAbsent(key, absent -> new ArrayDeque<>());
        assertThat(chains.append(new long[] {key, 0}, offset)).isEqualTo(!chain.isEmpty());
        chain.add(offset);
        Deque<Long> other = model.get((long) random.nextInt(keys));
        if (random.nextBoolean() && other != null && !other.isEmpty()) {
          removeHead(chains, other);
        }
      }
      for (var entry : model.entrySet()) {
        while (!entry.getValue().isEmpty()) {
          removeHead(chains, entry.getValue());
        }
      }
      for (long key : model.keySet()) {
        assertThat(chains.append(new long[] {key, 0}, 200_000 + key)).isFalse();
      }
    }
  }

  private static void removeHead(KeyChains chains, Deque<Long> chain) {
    long next = chains.removeHead(chain.remove());
    assertThat(next).isEqualTo(chain.isEmpty() ? KeyChains.NONE : chain.peek());
  }
}
