package io.millrace.kafka.group;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.apache.kafka.common.errors.InvalidRegularExpression;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TopicPatternsTest {

  private static final List<String> NAMES = List.of("orders", "orders.eu", "log-2026-12-27");

  @Test
  void patternMustMatchTheWholeName() {
    assertThat(TopicPatterns.matching("orders", NAMES)).containsExactly("orders");
    assertThat(TopicPatterns.matching("^ord.*", NAMES)).containsExactly("orders", "orders.eu");
    assertThat(TopicPatterns.matching("log-\\d{4}(-\\d{2}){2}", NAMES)).hasSize(1);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "[",
        "(?i)\\x{1C80}",
        "(?i)\u1C80",
        "(a)\\1",
        "((a{1000}){1000}){1000}",
        "(((a{1,999})*){999,}){999}",
        "a{1000}(?i){1000}(?i){1000}",
        "a{1000}\\Q\\E{1000}\\Q\\E{1000}",
        "a{1000}b{1000}c{1000}"
      })
  void invalidAndHugePatternsAreRejected(String pattern) {
    assertThatThrownBy(() -> TopicPatterns.matching(pattern, NAMES))
        .isInstanceOf(InvalidRegularExpression.class);
  }
}
