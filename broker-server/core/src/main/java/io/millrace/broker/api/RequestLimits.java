package io.millrace.broker.api;

import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Limits on the counts in one request, so that a small frame cannot cause unbounded work. */
public final class RequestLimits {

  /** Also limits the batches of a produce request. */
  private static final int MAX_PARTITIONS = 2_000;

  private static final int MAX_TOPICS = 1_000;

  private RequestLimits() {}

  static void checkPartitions(int count) {
    check("partitions", count, MAX_PARTITIONS);
  }

  static void checkTopics(int count) {
    check("topics", count, MAX_TOPICS);
  }

  private static void check(String items, int count, int limit) {
    if (count > limit) {
      throw malformed("Request has %d %s, the limit is %d. Split the request", count, items, limit);
    }
  }

  /** A result can take 50 KB, so a request that repeats its partition could exhaust the heap. */
  static <T> void checkDistinct(List<T> items, Function<T, ?> partition) {
    if (items.stream().map(partition).distinct().count() < items.size()) {
      throw malformed("Request lists a partition more than once");
    }
  }

  static void notNegative(String field, long value) {
    if (value < 0) {
      throw malformed(field + " is " + value + ", it must not be negative");
    }
  }

  public static RejectedException unknownAction(int action) {
    return malformed("Action %d is not supported. Upgrade the broker", action);
  }

  public static RejectedException malformed(String text, @Nullable Object... args) {
    return new RejectedException(ErrorCode.MALFORMED_REQUEST, text, args);
  }
}
