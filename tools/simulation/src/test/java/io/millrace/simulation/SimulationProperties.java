package io.millrace.simulation;

import io.millrace.broker.common.Mark;
import io.millrace.tools.fault.torture.cluster.Step;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.Tag;

/**
 * New scenarios in every run. jqwik removes the features and steps that a failure does not need.
 */
@Tag("faults")
class SimulationProperties {

  @Property(tries = 100, shrinking = ShrinkingMode.FULL)
  void everyScenarioKeepsTheGuarantees(@ForAll("scenarios") Scenario scenario)
      throws InterruptedException {
    SimulationTest.check(scenario);
  }

  @Provide
  Arbitrary<Scenario> scenarios() {
    // A smaller seed is no simpler, so it is not shrunk.
    Arbitrary<Long> seeds = Arbitraries.randomValue(random -> (long) random.nextInt(1_000_000_000));
    Arbitrary<Integer> millis =
        Arbitraries.of(0, 30, 300, 1000, 3000, 6000, 8000, Scenario.LASTING_MILLIS);
    Arbitrary<Step> steps =
        Combinators.combine(
                Arbitraries.of(Scenario.FAULTS),
                Arbitraries.integers().between(0, 999),
                millis,
                Arbitraries.of(Step.Then.class))
            .as(Step::new);
    return Combinators.combine(
            seeds,
            Arbitraries.of(Feature.class).set().ofMaxSize(4),
            steps.list().ofMaxSize(10),
            Arbitraries.of(Mark.class).set())
        .as(Scenario::new);
  }
}
