package io.millrace.cluster.topics;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.ConsumerRecord;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Checks that handlers see the versions 1, 2, 3 and so on of each key. Thread-safe. */
final class KeyVersions {
  private final Map<String, Integer> latest = new HashMap<>();
  private final List<String> violations = new ArrayList<>();
  private int count;

  synchronized void see(ConsumerRecord<byte[], byte[]> record) {
    String key = new String(record.key(), UTF_8);
    int version = Integer.parseInt(new String(record.value(), UTF_8));
    int previous = latest.getOrDefault(key, 0);
    if (version != previous + 1 && violations.size() < 10) {
      violations.add(
          "%s went from %s to %s in %s".formatted(key, previous, version, record.topicPartition()));
    }
    latest.put(key, version);
    count++;
  }

  synchronized int count() {
    return count;
  }

  synchronized void verify(int expected) {
    assertThat(violations).isEmpty();
    assertThat(count).isEqualTo(expected);
  }
}
