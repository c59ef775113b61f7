package io.millrace.broker.replica.lifecycle;

import static io.millrace.broker.replica.lifecycle.ReplicaScenario.Step.APPEND;
import static io.millrace.broker.replica.lifecycle.ReplicaScenario.Step.APPEND_MANY;
import static io.millrace.broker.replica.lifecycle.ReplicaScenario.Step.CHECKPOINT;
import static io.millrace.broker.replica.lifecycle.ReplicaScenario.Step.DROP;
import static io.millrace.broker.replica.lifecycle.ReplicaScenario.Step.FAILED_FSYNC;
import static io.millrace.broker.replica.lifecycle.ReplicaScenario.Step.RECOVERY_POINT;
import static io.millrace.broker.replica.lifecycle.ReplicaScenario.Step.STOP_AND_START;
import static io.millrace.broker.replica.lifecycle.ReplicaScenario.Step.TRUNCATE;
import static io.millrace.broker.replica.lifecycle.ReplicaScenario.Step.VOTE;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.KillPoints;
import io.millrace.broker.replica.lifecycle.ReplicaScenario.Step;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.LongRange;
import net.jqwik.api.constraints.Size;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Crashes a replica between every two file operations and checks that acknowledged entries and
 * votes survive. Covers appends, rolls, truncations, checkpoints, votes and failed fsyncs.
 *
 * <p>{@code -Dmillrace.killPointSeeds=1000} sets the number of random scenarios.
 */
class ReplicaKillPointsTest {

  private static final int SEEDS = Integer.getInteger("millrace.killPointSeeds", 12);
  private static final int STEPS = 14;

  private static final List<Step> SCRIPT =
      List.of(
          APPEND,
          VOTE,
          APPEND_MANY,
          APPEND_MANY,
          RECOVERY_POINT,
          TRUNCATE,
          APPEND_MANY,
          CHECKPOINT,
          APPEND_MANY,
          VOTE,
          APPEND_MANY,
          TRUNCATE,
          APPEND,
          DROP,
          APPEND_MANY,
          FAILED_FSYNC,
          APPEND_MANY,
          RECOVERY_POINT,
          STOP_AND_START,
          APPEND_MANY,
          DROP,
          TRUNCATE,
          APPEND_MANY,
          APPEND_MANY,
          DROP,
          VOTE,
          STOP_AND_START,
          APPEND);

  @Test
  @Tag("faults")
  void survivesEveryKillPointOfFixedScenario() {
    long points = 0;
    for (long seed = 1; seed <= 3; seed++) {
      points += KillPoints.everywhere("script", seed, each -> new ReplicaScenario(each, SCRIPT));
    }
    assertThat(points).as("points").isGreaterThan(1000);
  }

  @Test
  @Timeout(7200)
  @Tag("faults")
  void survivesEveryKillPointOfRandomScenarios() {
    long points = 0;
    for (long seed = 100; seed < 100 + SEEDS; seed++) {
      points +=
          KillPoints.everywhere("random", seed, each -> new ReplicaScenario(each, steps(each)));
    }
    System.out.println(points + " kill points of " + SEEDS + " random replica scenarios");
    assertThat(points).isGreaterThan(100L * SEEDS);
  }

  private static List<Step> steps(long seed) {
    Random random = new Random(seed);
    List<Step> steps = new ArrayList<>(List.of(Step.values()));
    while (steps.size() < STEPS) {
      steps.add(Step.values()[random.nextInt(Step.values().length)]);
    }
    Collections.shuffle(steps, random);
    return steps;
  }

  @Property(tries = 60)
  void survivesStepsInAnyOrder(
      @ForAll @LongRange(min = 1, max = 1_000_000) long seed,
      @ForAll @Size(min = 1, max = 20) List<Step> steps) {
    KillPoints.somewhere("any order", seed, 8, each -> new ReplicaScenario(each, steps));
  }
}
