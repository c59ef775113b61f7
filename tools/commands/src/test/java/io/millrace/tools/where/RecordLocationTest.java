package io.millrace.tools.where;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.tools.cli.UsageException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RecordLocationTest {

  @Test
  void parsesAndFormatsLocation() {
    RecordLocation location = RecordLocation.parse("orders.eu-1/7/4711");
    assertThat(location).isEqualTo(new RecordLocation("orders.eu-1", 7, 4711));
    assertThat(location).hasToString("orders.eu-1/7/4711");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"orders", "orders/1", "orders/1/", "orders/-1/2", "/1/2", "a/b/1/2", "orders/1/x"})
  void rejectsInvalidLocation(String text) {
    assertThatThrownBy(() -> RecordLocation.parse(text))
        .isInstanceOf(UsageException.class)
        .hasMessageContaining("'" + text + "'")
        .hasMessageContaining("orders/0/4711");
  }
}
