package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.KillPoints;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Crashes a repair between every two file operations. The next process must finish it unaided,
 * match the leader's log and preserve the old data.
 *
 * <p>{@code -Dmillrace.killPointSeeds=1000} sets the total number of random repairs.
 */
@Timeout(7200)
@Tag("faults")
class RepairKillPointsTest {

  private static final int SEEDS =
      Integer.getInteger("millrace.killPointSeeds", 20) / RepairScenario.Kind.values().length;

  @ParameterizedTest
  @EnumSource(RepairScenario.Kind.class)
  void survivesEveryKillPoint(RepairScenario.Kind kind) {
    long points = 0;
    for (long seed = 1; seed <= Math.max(1, SEEDS); seed++) {
      RepairScenario origin = new RepairScenario(kind, seed);
      points += KillPoints.everywhere(kind.toString(), seed, each -> origin.copy());
    }
    System.out.println(points + " kill points of " + SEEDS + " repairs of kind " + kind);
    assertThat(points).as("points").isGreaterThan(20);
  }
}
