package io.millrace.tools.partition;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.protocol.message.EntriesDigest;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class DigestComparisonTest {

  private static EntriesDigest run(long first, long next, String digest) {
    return EntriesDigest.newBuilder()
        .setFirstIndex(first)
        .setNextIndex(next)
        .setFirstOffset(first * 2)
        .setNextOffset(next * 2)
        .setDigest(ByteString.copyFromUtf8(digest))
        .build();
  }

  @Test
  void acceptsEqualRanges() {
    List<EntriesDigest> same = List.of(run(5, 10, "a"), run(10, 20, "b"));
    DigestComparison compared = DigestComparison.of(Map.of(1, same, 2, same, 3, same));
    assertThat(compared).isEqualTo(new DigestComparison(5, 20, null));
  }

  @Test
  void reportsFirstMismatchAndGroupsBrokers() {
    DigestComparison compared =
        DigestComparison.of(
            Map.of(
                1, List.of(run(5, 10, "a"), run(10, 20, "b"), run(20, 30, "c")),
                2, List.of(run(5, 10, "a"), run(10, 20, "x"), run(20, 30, "y")),
                3, List.of(run(5, 10, "a"), run(10, 20, "b"), run(20, 30, "c"))));
    assertThat(compared.mismatch().groups()).containsExactly(Set.of(1, 3), Set.of(2));
    assertThat(compared.mismatch())
        .hasToString("entries 10 to 19, offset 20: brokers 1, 3 against 2");
    assertThat(compared.comparedTo()).isEqualTo(20);
  }

  /** Retention can advance the log start during a comparison. */
  @Test
  void skipsRangesMissingOnAnyBroker() {
    DigestComparison compared =
        DigestComparison.of(
            Map.of(
                1, List.of(run(5, 10, "a"), run(10, 20, "b")),
                2, List.of(run(7, 10, "z"), run(10, 20, "b"))));
    assertThat(compared).isEqualTo(new DigestComparison(10, 20, null));
  }

  @Test
  void comparesNothingWithoutCommonRange() {
    assertThat(DigestComparison.of(Map.of(1, List.of(run(5, 6, "a")), 2, List.of())))
        .isEqualTo(new DigestComparison(0, 0, null));
  }
}
