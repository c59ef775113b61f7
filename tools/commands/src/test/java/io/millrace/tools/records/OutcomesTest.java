package io.millrace.tools.records;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.errors.ClientClosedException;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class OutcomesTest {
  private final Outcomes outcomes = new Outcomes();

  @Test
  void groupsFailuresByError() {
    outcomes.track(CompletableFuture.completedFuture(null), (ack, error) -> {});
    fail(new MillraceException(ErrorCode.NOT_SENT_IN_TIME, "late"));
    fail(new MillraceException(ErrorCode.NOT_SENT_IN_TIME, "later"));
    fail(new MillraceException(ErrorCode.DELIVERY_TIMEOUT, "who knows"));

    assertThat(outcomes.done()).isEqualTo(1);
    assertThat(outcomes.notDone()).isEqualTo(2);
    assertThat(outcomes.unknown()).isEqualTo(1);
    assertThat(outcomes.failed()).isEqualTo(3);
    assertThat(outcomes.failures())
        .containsExactlyInAnyOrder(
            new Outcomes.Failure(
                ErrorCode.NOT_SENT_IN_TIME, Outcome.NOT_DONE, 2, 2, "NOT_SENT_IN_TIME: late"),
            new Outcomes.Failure(
                ErrorCode.DELIVERY_TIMEOUT, Outcome.UNKNOWN, 1, 4, "DELIVERY_TIMEOUT: who knows"));
  }

  @Test
  void unexpectedExceptionHasUnknownOutcome() {
    fail(new IllegalStateException("a defect"));

    assertThat(outcomes.unknown()).isEqualTo(1);
    assertThat(outcomes.notDone()).isZero();
  }

  @Test
  void separatesOutcomesOfTheSameError() {
    fail(new ClientClosedException("before sending", Outcome.NOT_DONE));
    fail(new ClientClosedException("after sending", Outcome.UNKNOWN));

    assertThat(outcomes.failures())
        .extracting(Outcomes.Failure::outcome)
        .containsExactly(Outcome.NOT_DONE, Outcome.UNKNOWN);
  }

  private void fail(Throwable error) {
    outcomes.track(CompletableFuture.failedFuture(error), (ack, cause) -> {});
  }
}
