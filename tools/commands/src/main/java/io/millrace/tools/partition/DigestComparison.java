package io.millrace.tools.partition;

import com.google.protobuf.ByteString;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.EntriesDigest;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * The result of comparing the digests of entry ranges across brokers.
 *
 * @param comparedFrom the first index that all brokers have, or 0 if there is none
 * @param comparedTo the index after the last compared entry
 * @param mismatch the first range that differs, or null if all are equal
 */
record DigestComparison(long comparedFrom, long comparedTo, @Nullable Mismatch mismatch) {

  /**
   * A range that differs between brokers. Upper bounds are exclusive.
   *
   * @param groups the brokers grouped by digest, largest group first
   */
  record Mismatch(long firstIndex, long nextIndex, long firstOffset, List<Set<Integer>> groups) {

    @Override
    public String toString() {
      List<String> sides = groups.stream().map(Formats::list).toList();
      String where =
          nextIndex - firstIndex == 1
              ? "entry " + firstIndex
              : "entries " + firstIndex + " to " + (nextIndex - 1);
      return where + ", offset " + firstOffset + ": brokers " + String.join(" against ", sides);
    }
  }

  private record Range(long first, long next) {}

  static DigestComparison of(Map<Integer, List<EntriesDigest>> byBroker) {
    Map<Range, Map<Integer, EntriesDigest>> ranges =
        new TreeMap<>(Comparator.comparingLong(Range::first).thenComparingLong(Range::next));
    for (var digests : byBroker.entrySet()) {
      for (EntriesDigest each : digests.getValue()) {
        var range = new Range(each.getFirstIndex(), each.getNextIndex());
        ranges.computeIfAbsent(range, absent -> new TreeMap<>()).put(digests.getKey(), each);
      }
    }
    long from = 0;
    long to = 0;
    for (Map.Entry<Range, Map<Integer, EntriesDigest>> range : ranges.entrySet()) {
      // Skip ranges that some broker has deleted or not yet received.
      if (range.getValue().size() < byBroker.size()) {
        continue;
      }
      from = from == 0 ? range.getKey().first() : from;
      to = range.getKey().next();
      if (range.getValue().values().stream().map(EntriesDigest::getDigest).distinct().count() > 1) {
        return new DigestComparison(from, to, mismatch(range.getKey(), range.getValue()));
      }
    }
    return new DigestComparison(from, to, null);
  }

  private static Mismatch mismatch(Range range, Map<Integer, EntriesDigest> digests) {
    Map<ByteString, Set<Integer>> groups = new HashMap<>();
    digests.forEach(
        (broker, each) ->
            groups.computeIfAbsent(each.getDigest(), digest -> new TreeSet<>()).add(broker));
    List<Set<Integer>> sorted = new ArrayList<>(groups.values());
    sorted.sort((a, b) -> b.size() - a.size());
    EntriesDigest any = digests.values().iterator().next();
    return new Mismatch(range.first(), range.next(), any.getFirstOffset(), List.copyOf(sorted));
  }
}
