package io.millrace.inspect;

import java.math.BigDecimal;
import java.math.MathContext;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Says where a group's lag is heading, by comparing it with an earlier sample. The command line and
 * the console both show these texts. Thread-safe.
 */
public final class LagTrends {

  /** A rate needs more than the five seconds between two commits of a Kafka consumer. */
  public static final Duration MEASURING_TIME = Duration.ofSeconds(6);

  /** The text until two samples that know what was written are {@link #MEASURING_TIME} apart. */
  public static final String MEASURING = "measuring the rates";

  /** Less lag than this is normal, because consumers commit only every few seconds. */
  private static final long NORMAL_LAG_MILLIS = 10_000;

  private static final long MAX_SAMPLE_AGE_MILLIS = 30_000;

  /**
   * The lag of a group, or of one of its partitions.
   *
   * @param millis the age of the oldest unprocessed record
   * @param written a count that rises with each record that is written, or null if that is unknown
   */
  public record Lag(long records, long millis, boolean hasMembers, @Nullable Long written) {}

  private record Sample(long timeMillis, Lag lag) {}

  /** Rates are measured from the older sample, which the newer one replaces when it is too old. */
  private record Samples(Sample older, Sample newer) {}

  private final Map<String, Samples> samples = new HashMap<>();
  private final LongSupplier nowMillis;
  private long sweptMillis;

  public LagTrends() {
    this(() -> System.nanoTime() / 1_000_000);
  }

  LagTrends(LongSupplier nowMillis) {
    this.nowMillis = nowMillis;
    this.sweptMillis = nowMillis.getAsLong();
  }

  /** Notes the present lag of a subject, and explains it. */
  public synchronized String explain(String subject, Lag lag) {
    Sample now = new Sample(nowMillis.getAsLong(), lag);
    Sample earlier = remember(subject, now);
    double seconds = (now.timeMillis - earlier.timeMillis) / 1e3;
    double growth = (lag.records - earlier.lag.records) / seconds;
    if (lag.records == 0) {
      return "up to date";
    } else if (!lag.hasMembers && !(growth < 0)) {
      return "the group has no members";
    } else if (lag.millis < NORMAL_LAG_MILLIS) {
      return "only " + Formats.millis(lag.millis) + " behind";
    } else if (seconds < MEASURING_TIME.toSeconds()
        || lag.written == null
        || earlier.lag.written == null) {
      return MEASURING;
    }
    long written = lag.written - earlier.lag.written;
    long finished = written - (lag.records - earlier.lag.records);
    String producers = "producers write " + rate(written / seconds);
    if (finished < 0) {
      return "the group was recently moved back to earlier offsets";
    } else if (finished == 0) {
      return "stuck: %s and the group commits nothing; its consumer has stopped polling, or waits for one record"
          .formatted(producers);
    }
    return "%s and the group finishes %s, so %s"
        .formatted(producers, rate(finished / seconds), direction(lag, growth));
  }

  /** Returns the sample to compare with, which is the given one at first. */
  private Sample remember(String subject, Sample now) {
    if (now.timeMillis - sweptMillis >= MEASURING_TIME.toMillis()) {
      sweptMillis = now.timeMillis;
      samples
          .values()
          .removeIf(each -> now.timeMillis - each.newer.timeMillis > MAX_SAMPLE_AGE_MILLIS);
    }
    Samples known = samples.getOrDefault(subject, new Samples(now, now));
    if (now.timeMillis - known.newer.timeMillis >= MAX_SAMPLE_AGE_MILLIS / 2) {
      known = new Samples(known.newer, now);
    }
    samples.put(subject, known);
    return known.older;
  }

  private static String direction(Lag lag, double growth) {
    if (growth < 0) {
      return "it is catching up, done in about "
          + Formats.millis((long) (1e3 * lag.records / -growth));
    }
    return growth == 0 ? "the lag stays" : "the lag grows by " + rate(growth);
  }

  private static String rate(double perSecond) {
    return new BigDecimal(perSecond, new MathContext(2)).stripTrailingZeros().toPlainString()
        + "/s";
  }
}
