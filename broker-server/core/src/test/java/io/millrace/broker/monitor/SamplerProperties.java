package io.millrace.broker.monitor;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.util.List;
import java.util.stream.Collectors;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;

class SamplerProperties {

  @Property(tries = 100)
  void registryHoldsExactlyTheLastSample(
      @ForAll SampledMetric.Type type,
      @ForAll @Size(max = 5) List<@Size(max = 12) List<@IntRange(max = 50) Integer>> scrapes) {
    var registry = new SimpleMeterRegistry();
    var metric = new SampledMetric(registry, "lag", "", type);
    for (List<Integer> values : scrapes) {
      values.forEach(value -> metric.add(Tags.of("group", "g" + value % 7), value));
      metric.publish();

      var expected =
          values.stream()
              .collect(
                  Collectors.groupingBy(
                      value -> "g" + value % 7, Collectors.summarizingInt(value -> value)));
      assertThat(registry.getMeters()).hasSize(expected.size());
      for (Meter meter : registry.getMeters()) {
        var stats = expected.get(meter.getId().getTag("group"));
        double value =
            switch (type) {
              case SUM, COUNTER -> stats.getSum();
              case MAX -> stats.getMax();
              case MIN -> stats.getMin();
            };
        assertThat(meter.measure().iterator().next().getValue()).isEqualTo(value);
      }
    }
  }

  @Example
  void keepsTheMostUrgentSeriesAboveTheLimit() {
    var registry = new SimpleMeterRegistry();
    var sampler = new Sampler(registry);
    SampledMetric lag = sampler.metric(SampledMetric.Type.MAX, "lag", "");
    SampledMetric left = sampler.metric(SampledMetric.Type.MIN, "left", "");
    int limit = SampledMetric.MAX_SERIES;
    for (int i = 0; i < limit + 10; i++) {
      lag.add(Tags.of("group", "g" + i), i);
      left.add(Tags.of("group", "g" + i), i);
    }

    sampler.sample();

    assertThat(registry.get("lag").gauges()).hasSize(limit).allMatch(g -> g.value() >= 10);
    assertThat(registry.get("left").gauges()).hasSize(limit).allMatch(g -> g.value() < limit);
    assertThat(registry.get("millrace.omitted.series").gauge().value()).isEqualTo(20);
  }
}
