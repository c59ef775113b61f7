package io.millrace.fuzz;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Replays the seeds without Jazzer. Past findings are in the tests of each decoder. */
class FuzzSeedsTest {

  @ParameterizedTest
  @ValueSource(strings = {"frame", "batch", "kafka"})
  void seedsAreAcceptedAndTruncatedOnesAreHarmless(String name) throws Exception {
    FuzzTarget target = FuzzTarget.named(name);
    assertThat(target.seeds())
        .isNotEmpty()
        .allSatisfy(
            seed -> {
              assertThat(target.decode(seed.clone())).isTrue();
              Fuzzer.check(target, seed, Long.MAX_VALUE);
              Fuzzer.check(target, Arrays.copyOf(seed, seed.length - 1), Long.MAX_VALUE);
            });
  }
}
