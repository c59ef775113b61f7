package io.millrace.tools.records;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class OutageCheckTest {
  private CompletableFuture<Void> leaders = CompletableFuture.completedFuture(null);
  private String consumerError;
  private long nanos;
  private final OutageCheck check = new OutageCheck(() -> leaders, () -> nanos);

  private boolean isIdleAfter(Duration time) {
    nanos += time.toNanos();
    return check.isIdle(true, () -> Optional.ofNullable(consumerError));
  }

  private void timeOut() {
    assertThat(isIdleAfter(Duration.ZERO)).isFalse();
  }

  @Test
  void anIdleTopicEndsTheRunAtOnce() {
    timeOut();
    assertThat(isIdleAfter(Duration.ZERO)).isTrue();
  }

  @Test
  void aSilentLeaderIsAnOutage() {
    leaders = new CompletableFuture<>();
    timeOut();
    assertThatThrownBy(() -> isIdleAfter(OutageCheck.GRACE)).hasMessageContaining("no leader");
  }

  @Test
  void aLastingErrorOfTheConsumerIsAnOutage() {
    consumerError = "no coordinator";
    timeOut();
    assertThatThrownBy(() -> isIdleAfter(OutageCheck.GRACE)).hasMessageContaining(consumerError);
  }

  @Test
  void aNewLeaderGetsTimeToDeliver() {
    leaders = CompletableFuture.failedFuture(new IllegalStateException("NOT_LEADER"));
    timeOut();
    leaders = CompletableFuture.completedFuture(null);
    assertThat(isIdleAfter(OutageCheck.GRACE.minusNanos(1))).isFalse();
    assertThat(isIdleAfter(Duration.ZERO)).isFalse();
    assertThat(isIdleAfter(OutageCheck.RECOVERY_WAIT)).isTrue();
  }

  @Test
  void aRecordDiscardsTheConfirmation() {
    timeOut();
    assertThat(check.isIdle(false, Optional::empty)).isFalse();
    leaders = new CompletableFuture<>();
    timeOut();
    assertThat(isIdleAfter(Duration.ZERO)).isFalse();
  }
}
