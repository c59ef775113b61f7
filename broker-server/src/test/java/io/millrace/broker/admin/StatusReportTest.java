package io.millrace.broker.admin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.millrace.protocol.message.Gauge;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class StatusReportTest {

  private static List<Gauge> retention(Map<String, Long> leftMillis) {
    List<Gauge> gauges = new ArrayList<>();
    StatusReport.addRetention(leftMillis, gauges);
    return gauges;
  }

  @Test
  void reportsRetentionHeadroomPerGroupAndMinimum() {
    List<Gauge> gauges = retention(Map.of("billing", 5_000L, "audit", 700L));
    assertThat(gauges)
        .extracting(Gauge::getName, Gauge::getUsed)
        .containsExactly(
            tuple("groups.retention.left.millis", 700L),
            tuple("groups.retention.left.millis.audit", 700L),
            tuple("groups.retention.left.millis.billing", 5_000L));
  }

  @Test
  void retentionGaugesAreAlwaysPresentAndBounded() {
    assertThat(retention(Map.of()))
        .singleElement()
        .satisfies(gauge -> assertThat(gauge.getUsed()).isEqualTo(-1));
    Map<String, Long> many = new TreeMap<>();
    for (long i = 0; i < 5_000; i++) {
      many.put("group-" + i, 100_000 - i);
    }
    List<Gauge> gauges = retention(many);
    assertThat(gauges).hasSize(1 + StatusReport.MAX_GROUP_GAUGES);
    assertThat(gauges.get(1).getName()).isEqualTo("groups.retention.left.millis.group-4999");
    assertThat(gauges.get(0).getUsed()).isEqualTo(95_001);
  }
}
