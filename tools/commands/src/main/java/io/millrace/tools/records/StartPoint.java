package io.millrace.tools.records;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.UsageException;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.TypeConversionException;

/** The value of {@code consume --from}. Exactly one of the two components is set. */
public record StartPoint(@Nullable OffsetSpec lookup, @Nullable Long offset) {
  static StartPoint parse(String text, ZoneId zone) {
    if (text.matches("\\d{1,18}")) {
      return new StartPoint(null, Long.valueOf(text));
    }
    try {
      return switch (text.toLowerCase(Locale.ROOT)) {
        case "earliest", "start", "beginning", "oldest" ->
            new StartPoint(OffsetSpec.earliest(), null);
        case "latest", "end", "newest" -> new StartPoint(OffsetSpec.latest(), null);
        default -> new StartPoint(OffsetSpec.atTime(time(text, zone)), null);
      };
    } catch (DateTimeException | ArithmeticException e) {
      throw new UsageException(
          "--from '%s' is not earliest, latest, an offset or a time such as 2026-01-31T08:00:00Z or 15m",
          text);
    }
  }

  /**
   * Converts {@code @SECONDS}, {@code @MILLIS}, an age such as {@code 15m} or {@code -15m}, an ISO
   * 8601 date or an ISO 8601 date and time to epoch milliseconds.
   *
   * @param zone applies if the text has no UTC offset
   * @throws DateTimeException if the text is malformed
   * @throws ArithmeticException if the result overflows
   */
  public static long time(String text, ZoneId zone) {
    if (text.matches("@\\d+")) {
      return epochMillis(text.substring(1));
    }
    if (text.matches("-?\\d{1,12}(ms|[smhd])")) {
      return Math.max(0, System.currentTimeMillis() - age(text).toMillis());
    }
    String dateTime = text.contains("T") ? text : text + "T00:00";
    return DateTimeFormatter.ISO_DATE_TIME
        .withZone(zone)
        .parse(dateTime, Instant::from)
        .toEpochMilli();
  }

  /**
   * Tells the unit by the number of digits, which is right from 1973 to 2286. Other numbers are
   * rejected: as milliseconds, 20260131 would rewind a group to its start, and a time in
   * microseconds would skip all its records.
   */
  private static long epochMillis(String digits) {
    if (!digits.matches("0|\\d{9,10}|\\d{12,13}")) {
      throw new UsageException(
          "@%s is neither epoch seconds (10 digits) nor milliseconds (13); use one of those, or"
              + " a time such as 2026-01-31T08:00:00Z",
          digits);
    }
    return Long.parseLong(digits) * (digits.length() <= 10 ? 1000 : 1);
  }

  private static Duration age(String text) {
    try {
      return Quantities.duration(text.replace("-", ""));
    } catch (TypeConversionException e) {
      throw new UsageException(String.valueOf(e.getMessage()));
    }
  }
}
