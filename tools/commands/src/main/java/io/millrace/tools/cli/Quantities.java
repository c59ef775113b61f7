package io.millrace.tools.cli;

import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses and validates option values: durations, sizes, percentages and escaped text. */
public final class Quantities {
  private static final Pattern DURATION = Pattern.compile("(\\d{1,12})(ms|s|m|h|d)");
  private static final Pattern SIZE = Pattern.compile("(\\d{1,15})\\s*([kmg]?)(i?b)?");
  private static final Pattern PERCENT = Pattern.compile("(\\d{1,9}(\\.\\d{1,9})?)\\s*%?");
  private static final Pattern ESCAPE = Pattern.compile("\\\\[tnr0\\\\]");

  /** 100 years, which still fits a long in nanoseconds. */
  private static final Duration MAX_DURATION = Duration.ofDays(36_525);

  private Quantities() {}

  /** Parses a duration such as {@code 0}, {@code 200ms}, {@code 30s} or {@code 7d}. */
  public static Duration duration(String text) {
    if (text.strip().equals("0")) {
      return Duration.ZERO;
    }
    if (text.strip().matches("\\d+M")) {
      throw new TypeConversionException(
          "'" + text + "' can mean minutes or months; use m for minutes, or d for days");
    }
    Matcher matcher = match(DURATION, text, "a duration; use an integer with ms, s, m, h or d");
    long number = Long.parseLong(matcher.group(1));
    Duration duration =
        switch (matcher.group(2)) {
          case "ms" -> Duration.ofMillis(number);
          case "s" -> Duration.ofSeconds(number);
          case "m" -> Duration.ofMinutes(number);
          case "h" -> Duration.ofHours(number);
          default -> Duration.ofDays(number);
        };
    if (duration.compareTo(MAX_DURATION) > 0) {
      throw new TypeConversionException("'" + text + "' is above " + MAX_DURATION.toDays() + "d");
    }
    return duration;
  }

  /** Parses a size such as {@code 512}, {@code 128k} or {@code 1GiB}. Units are powers of 1024. */
  public static long bytes(String text) {
    Matcher matcher = match(SIZE, text, "a size; use an integer, optionally with k, m or g");
    int shift = 10 * List.of("", "k", "m", "g").indexOf(matcher.group(2));
    long number = Long.parseLong(matcher.group(1));
    if (number > Long.MAX_VALUE >> shift) {
      throw new TypeConversionException("'" + text + "' is too large; the limit is 8 EiB");
    }
    return number << shift;
  }

  /** Parses a decimal number. NaN and infinity are rejected. */
  public static double finiteNumber(String text) {
    if (!text.matches("[+-]?\\d{0,18}\\.?\\d{1,18}([eE][+-]?\\d{1,2})?")) {
      throw new TypeConversionException("'" + text + "' is not a finite number");
    }
    return Double.parseDouble(text);
  }

  private static Matcher match(Pattern pattern, String text, String expected) {
    Matcher matcher = pattern.matcher(text.strip().toLowerCase(Locale.ROOT));
    if (!matcher.matches()) {
      throw new TypeConversionException("'" + text + "' is not " + expected);
    }
    return matcher;
  }

  /** Replaces the escapes {@code \t \n \r \0 \\}. Other backslashes are kept. */
  public static String unescaped(String text) {
    return ESCAPE
        .matcher(text)
        .replaceAll(escape -> Matcher.quoteReplacement(escape.group().translateEscapes()));
  }

  /** Throws {@link UsageException} if the value is below {@code min}. Null is accepted. */
  public static <T extends Comparable<T>> void requireAtLeast(String option, T value, T min) {
    if (value != null && value.compareTo(min) < 0) {
      throw new UsageException("%s must be at least %s, but is %s", option, text(min), text(value));
    }
  }

  /** Throws {@link UsageException} if the value is outside the closed range. Null is accepted. */
  public static <T extends Comparable<T>> void requireInRange(
      String option, T value, T min, T max) {
    if (value != null && (value.compareTo(min) < 0 || value.compareTo(max) > 0)) {
      throw new UsageException(
          "%s must be between %s and %s, but is %s", option, text(min), text(max), text(value));
    }
  }

  /** Formats a value the way a user would type it. */
  public static String text(Object value) {
    if (!(value instanceof Duration duration)) {
      return value.toString();
    }
    if (duration.isZero()) {
      return "0";
    }
    if (duration.toMillisPart() != 0) {
      return duration.toMillis() + "ms";
    }
    if (duration.toSecondsPart() != 0) {
      return duration.toSeconds() + "s";
    }
    if (duration.toMinutesPart() != 0) {
      return duration.toMinutes() + "m";
    }
    return duration.toHoursPart() != 0 ? duration.toHours() + "h" : duration.toDays() + "d";
  }

  /** Formats a size the way a user would type it. */
  public static String sizeText(long bytes) {
    int power = bytes == 0 ? 0 : Math.min(3, Long.numberOfTrailingZeros(bytes) / 10);
    return (bytes >> (10 * power)) + List.of("", "k", "m", "g").get(power);
  }

  /** Converts a size to bytes. */
  public static final class BytesConverter implements ITypeConverter<Long> {
    @Override
    public Long convert(String text) {
      return bytes(text);
    }
  }

  /** Converts a percentage such as {@code 0.5%} to a number from 0 to 100. */
  public static final class PercentConverter implements ITypeConverter<Double> {
    @Override
    public Double convert(String text) {
      double percent = Double.parseDouble(match(PERCENT, text, "a percentage such as 1%").group(1));
      if (percent > 100) {
        throw new TypeConversionException("'" + text + "' is above 100%");
      }
      return percent;
    }
  }
}
