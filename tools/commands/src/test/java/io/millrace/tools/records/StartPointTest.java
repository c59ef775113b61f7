package io.millrace.tools.records;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.tools.cli.UsageException;
import java.time.ZoneId;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class StartPointTest {
  private static final ZoneId ZONE = ZoneId.of("Europe/Berlin");

  private static StartPoint parse(String text) {
    return StartPoint.parse(text, ZONE);
  }

  @Test
  void parsesAllFormats() {
    assertThat(parse("earliest")).isEqualTo(new StartPoint(OffsetSpec.earliest(), null));
    assertThat(parse("LATEST")).isEqualTo(new StartPoint(OffsetSpec.latest(), null));
    assertThat(parse("0")).isEqualTo(new StartPoint(null, 0L));
    assertThat(parse("123456789012")).isEqualTo(new StartPoint(null, 123_456_789_012L));
    assertThat(parse("@1700000000123"))
        .isEqualTo(new StartPoint(OffsetSpec.atTime(1_700_000_000_123L), null));
    assertThat(parse("2026-01-31T08:00:00Z"))
        .isEqualTo(new StartPoint(OffsetSpec.atTime(1_769_846_400_000L), null));
    assertThat(parse("2026-01-31T08:00:00.250+01:00"))
        .isEqualTo(new StartPoint(OffsetSpec.atTime(1_769_842_800_250L), null));
    assertThat(parse("2026-01-31T08:00"))
        .isEqualTo(new StartPoint(OffsetSpec.atTime(1_769_842_800_000L), null));
    assertThat(parse("2026-01-31"))
        .isEqualTo(new StartPoint(OffsetSpec.atTime(1_769_814_000_000L), null));
  }

  @Test
  void readsTenDigitsAsSeconds() {
    assertThat(parse("@1769846400")).isEqualTo(parse("2026-01-31T08:00:00Z"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"@20260131", "@17698464000", "@1769846400000000", "@1769846400000000000"})
  void rejectsAnEpochTimeInAnotherUnit(String text) {
    assertThatThrownBy(() -> parse(text))
        .isInstanceOf(UsageException.class)
        .hasMessageContaining("neither epoch seconds");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "-1",
        "1.5",
        "@",
        "@x",
        "yesterday",
        "2026-13-01",
        "T08:00",
        "12345678901234567890"
      })
  void rejectsMalformedValues(String text) {
    assertThatThrownBy(() -> parse(text))
        .isInstanceOf(UsageException.class)
        .hasMessageContaining("--from '" + text + "' is not earliest, latest, an offset");
  }
}
