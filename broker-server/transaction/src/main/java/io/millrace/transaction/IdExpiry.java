package io.millrace.transaction;

import static java.util.stream.Collectors.groupingBy;

import io.millrace.broker.limit.Quota;
import io.millrace.transaction.message.TransactionState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * Chooses the transactional ids that expire. Every id does after a long idle time. An owner that
 * uses more than half of its share also loses the excess early.
 *
 * <p>A Kafka producer does not survive the loss of its id, and without logins all applications are
 * one owner. So the ids that are least likely to be used again go first:
 *
 * <pre>
 * sink-0-1 ... sink-0-15000   one transaction each, in a long series    first, the oldest ones
 * payments                    one transaction so far                    next
 * billing-1, billing-2        several transactions                      last
 * </pre>
 *
 * <p>The choice depends only on replicated state, so a new coordinator makes the same one.
 */
final class IdExpiry {

  static final long IDLE_MILLIS = Duration.ofDays(7).toMillis();

  /** The least idle time before an early expiry. Flink uses a new id for every checkpoint. */
  static final long SCARCE_IDLE_MILLIS = Duration.ofMinutes(15).toMillis();

  private static final Comparator<TransactionState> OLDEST_FIRST =
      Comparator.comparingLong(TransactionState::getUpdatedMillis);

  /** Ids that differ only in hexadecimal digits, which is to say in a counter or a UUID. */
  private record Series(boolean reused, int nameHash) {
    static Series of(TransactionState state) {
      var fixed = state.getId().chars().filter(c -> Character.digit(c, 16) < 0);
      return new Series(isReused(state), fixed.reduce(0, (hash, c) -> 31 * hash + c));
    }
  }

  private IdExpiry() {}

  /** Returns the ids that should expire now. */
  static Stream<TransactionState> due(Stream<TransactionState> all, Quota memory, long nowMillis) {
    return all.collect(groupingBy(TransactionState::getOwner)).entrySet().stream()
        .flatMap(owned -> dueOf(owned.getKey(), owned.getValue(), memory, nowMillis));
  }

  private static Stream<TransactionState> dueOf(
      String owner, List<TransactionState> ids, Quota memory, long nowMillis) {
    long excessBytes = (memory.used(owner) - memory.open(owner).room()) / 2;
    var abandoned = idleSince(ids, nowMillis - IDLE_MILLIS).toList();
    // An id that is too young to expire still counts towards the excess. Otherwise a fast flood
    // would push out every idle application before the first of its own ids is old enough.
    return abandoned.isEmpty() && excessBytes > 0
        ? idleSince(leastNeeded(ids, excessBytes), nowMillis - SCARCE_IDLE_MILLIS)
        : abandoned.stream();
  }

  private static List<TransactionState> leastNeeded(List<TransactionState> ids, long bytes) {
    var allSeries =
        new ArrayList<>(ids.stream().sorted(OLDEST_FIRST).collect(groupingBy(Series::of)).values());
    allSeries.sort(
        Comparator.comparing((List<TransactionState> series) -> isReused(series.get(0)))
            .thenComparingInt(series -> -series.size())
            .thenComparing(series -> series.get(0), OLDEST_FIRST));
    List<TransactionState> ranked = allSeries.stream().flatMap(List::stream).toList();
    int count = 0;
    for (long freed = 0; freed < bytes && count < ranked.size(); count++) {
      freed += TransactionRegistry.bytes(ranked.get(count));
    }
    return ranked.subList(0, count);
  }

  private static boolean isReused(TransactionState state) {
    return state.getTransactions() > 1;
  }

  private static Stream<TransactionState> idleSince(List<TransactionState> ids, long millis) {
    return ids.stream()
        .filter(id -> !TransactionRegistry.isUnfinished(id) && id.getUpdatedMillis() <= millis);
  }
}
