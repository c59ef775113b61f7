package io.millrace.broker.api;

import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Limits on the counts in one request, so that a small frame cannot cause unbounded work.
 *
 * @param maxPartitions the maximum number of partitions or batches
 * @param maxTopics the maximum number of topic names
 */
public record RequestLimits(int maxPartitions, int maxTopics) {

  public static final RequestLimits DEFAULT = new RequestLimits(2_000, 1_000);

  void checkPartitions(int count) {
    check("partitions", count, maxPartitions);
  }

  void checkTopics(int count) {
    check("topics", count, maxTopics);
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
