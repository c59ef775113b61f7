package io.millrace.broker.cluster.controller;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs {@link MembershipSimulation} with many seeds, including those that once failed. */
class MembershipSimulationTest {

  @ParameterizedTest
  @ValueSource(longs = {1, 7, 42})
  void namedSeeds(long seed) throws InterruptedException {
    new MembershipSimulation(seed).run();
  }

  @Test
  void manySeeds() throws InterruptedException {
    long first = Long.getLong("millrace.membershipSeed", System.nanoTime());
    int nudged = 0;
    for (long seed = first; seed < first + 300; seed++) {
      MembershipSimulation simulation = new MembershipSimulation(seed);
      try {
        simulation.run();
        nudged += simulation.nudged();
      } catch (AssertionError e) {
        throw new AssertionError("seed " + seed, e);
      }
    }
    assertThat(nudged).as("changes that waited for an entry").isPositive();
  }
}
