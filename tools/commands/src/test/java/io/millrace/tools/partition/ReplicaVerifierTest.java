package io.millrace.tools.partition;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.message.ReplicaStatus;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Tests the result when no entry could be compared. */
class ReplicaVerifierTest {

  private static ReplicaStatus replica(long first, long applied) {
    return ReplicaStatus.newBuilder().setFirstIndex(first).setAppliedIndex(applied).build();
  }

  @Test
  void emptyPartitionIsEqual() {
    var empty = replica(1, 0);

    assertThat(ReplicaVerifier.nothingCompared(Map.of(1, empty, 2, empty))).isEmpty();
  }

  /** Replicas delete segments at different times. */
  @Test
  void fullyDeletedLogWithSameEndIsEqual() {
    assertThat(ReplicaVerifier.nothingCompared(Map.of(1, replica(101, 100), 2, replica(1, 100))))
        .isEmpty();
  }

  @Test
  void reportsDisjointLogs() {
    assertThat(
            ReplicaVerifier.nothingCompared(
                Map.of(1, replica(5000, 9000), 2, replica(5000, 9001), 3, replica(1, 1000))))
        .isEqualTo("nothing could be compared: broker 3 ends at entry 1000, others begin at 5000");
  }

  @Test
  void reportsEntriesDeletedDuringComparison() {
    assertThat(ReplicaVerifier.nothingCompared(Map.of(1, replica(5, 9), 2, replica(7, 12))))
        .isEqualTo("nothing could be compared: entries 7 to 9 were deleted during the comparison");
  }
}
