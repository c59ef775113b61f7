package io.millrace.client.consumer;

import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.ConfigProperties;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Flow-control limits of a consumer or reader, for example {@code
 * Prefetch.of(200).withMaxPollRecords(50)}.
 *
 * <p>Partitions share the limits fairly. A partition that is the only busy one can use at least
 * seven eighths of {@code records}. The rest is reserved so that the others can always start. A
 * limit below eight has no such reserve.
 *
 * <p>A consumer that processes several times {@code records} in 250 ms also reads ahead by that
 * amount, within {@code bytes}. Those records are only buffered, not delivered. Setting {@code
 * records} below the default turns this off.
 *
 * <p>If one decoded batch of each partition does not fit into {@code bytes}, the partitions take
 * turns of up to a second. A batch that is not finished in its turn is decompressed again later.
 *
 * @param records the maximum number of delivered but unacknowledged records over all partitions,
 *     including those queued for a worker, but not those that wait for or behind a retry. Keep it
 *     well above the number of workers. Default: 1,000.
 * @param bytes the maximum compressed size of fetched but undelivered batches. Each request in
 *     flight may exceed it by one batch. The records that are decoded but not yet delivered may
 *     take as much again, plus one batch, whatever the number of partitions. So may the delivered
 *     records, including those that wait for or behind a retry, plus one batch per partition. A
 *     record that only waits for its manual ack does not count, because the client no longer holds
 *     its contents. Default: 32 MiB.
 * @param maxPollRecords the maximum number of records per poll, at most {@code records}. Default:
 *     500.
 */
public record Prefetch(int records, long bytes, int maxPollRecords) {

  public static final int DEFAULT_RECORDS = 1_000;
  public static final long DEFAULT_BYTES = 32L << 20;
  private static final int DEFAULT_MAX_POLL_RECORDS = 500;

  public Prefetch {
    Checks.atLeast("prefetch records", records, 1);
    Checks.atLeast("prefetch bytes", bytes, 1);
    Checks.between("maxPollRecords", maxPollRecords, 1, records);
  }

  /** Returns a limit of {@code records}, with defaults for the other values. */
  public static Prefetch of(int records) {
    return new Prefetch(records, DEFAULT_BYTES, Math.min(records, DEFAULT_MAX_POLL_RECORDS));
  }

  /** Reads the prefetch keys. {@code prefetch.records} defaults to at least two polls. */
  static Prefetch from(ConfigProperties properties) {
    var values =
        new Object() {
          @Nullable Integer records;
          @Nullable Integer maxPoll;
          long bytes = DEFAULT_BYTES;
        };
    properties
        .integer("prefetch.records", value -> values.records = value)
        .longValue("prefetch.bytes", value -> values.bytes = value)
        .integer("max.poll.records", value -> values.maxPoll = value);
    int twoPolls =
        values.maxPoll == null ? 0 : (int) Math.min(Integer.MAX_VALUE, 2L * values.maxPoll);
    int records = Objects.requireNonNullElse(values.records, Math.max(DEFAULT_RECORDS, twoPolls));
    int maxPoll = Objects.requireNonNullElse(values.maxPoll, of(records).maxPollRecords);
    return new Prefetch(records, values.bytes, maxPoll);
  }

  /** Returns a copy with another limit for buffered bytes. */
  public Prefetch withBytes(long bytes) {
    return new Prefetch(records, bytes, maxPollRecords);
  }

  /** Returns a copy with another limit for one poll. */
  public Prefetch withMaxPollRecords(int maxPollRecords) {
    return new Prefetch(records, bytes, maxPollRecords);
  }
}
