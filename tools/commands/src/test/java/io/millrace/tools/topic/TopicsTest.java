package io.millrace.tools.topic;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.config.EditDistance;
import java.util.List;
import org.junit.jupiter.api.Test;

class TopicsTest {
  private static final List<String> NAMES = List.of("load", "orders", "orders-dlq", "payments");

  @Test
  void suggestsNameForTypo() {
    assertThat(EditDistance.likelyMeant("order", NAMES)).contains("orders");
    assertThat(EditDistance.likelyMeant("Orders", NAMES)).contains("orders");
    assertThat(EditDistance.likelyMeant("orders-dql", NAMES)).contains("orders-dlq");
    assertThat(EditDistance.likelyMeant("paymnets", NAMES)).contains("payments");
  }

  @Test
  void suggestsNothingForUnrelatedName() {
    assertThat(EditDistance.likelyMeant("clicks", NAMES)).isEmpty();
    assertThat(EditDistance.likelyMeant("x", NAMES)).isEmpty();
    assertThat(EditDistance.likelyMeant("orders", List.of())).isEmpty();
  }

  @Test
  void errorIncludesSuggestionAndListCommand() {
    assertThat(Topics.unknown("UNKNOWN_TOPIC: topic 'order' does not exist", "order", NAMES))
        .isEqualTo(
            "UNKNOWN_TOPIC: topic 'order' does not exist; did you mean orders?"
                + " (see: bin/millrace topic list)");
  }
}
