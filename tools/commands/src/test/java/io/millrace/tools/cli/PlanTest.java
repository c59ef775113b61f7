package io.millrace.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class PlanTest {
  private static Plan failingWith(ErrorCode code) {
    var lookup = CompletableFuture.failedFuture(new MillraceException(code, "failed"));
    return new Plan().add("orders", "records", lookup, 0);
  }

  @Test
  void unavailableStateIsUnknown() throws InterruptedException {
    assertThat(failingWith(ErrorCode.NOT_READY).rows(true).lines())
        .containsExactly(List.of("orders", "records", "unknown", 0));
  }

  /** A user may be allowed to purge a queue, but not to describe its topic. */
  @Test
  void rejectedLookupFailsOnlyADryRun() throws InterruptedException {
    Plan plan = failingWith(ErrorCode.NOT_AUTHORIZED);
    assertThat(plan.rows(false).lines()).isEmpty();
    assertThatThrownBy(() -> plan.rows(true)).isInstanceOf(MillraceException.class);
  }
}
