package io.millrace.broker.api;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;

class TrafficProperties {

  @Property(tries = 100)
  void busyTopicStaysAmongManyAndNoTopicIsOvercharged(
      @ForAll @Size(min = 100, max = 500) List<@IntRange(max = 200) Integer> quietTopics) {
    var traffic = new Traffic();
    Map<String, Long> exact = new HashMap<>();
    for (int i = 0; i < quietTopics.size(); i++) {
      String topic = i % 50 == 49 ? "busy" : "quiet-" + quietTopics.get(i);
      long bytes = topic.equals("busy") ? 10_000 : 10;
      traffic.add(topic, i % 2 == 0, bytes, 1);
      exact.merge(topic, bytes, Long::sum);
    }

    assertThat(traffic.total.bytes()).isEqualTo(exact.values().stream().mapToLong(n -> n).sum());
    assertThat(traffic.only("busy").total.bytes()).isEqualTo(exact.get("busy"));
    assertThat(traffic.topics)
        .hasSizeLessThanOrEqualTo(Traffic.MAX_TOPICS)
        .allMatch(each -> each.bytes() <= exact.get(each.topic));
  }
}
