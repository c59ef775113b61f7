package io.millrace.client.internal.dispatch;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.CircuitBreaker;
import io.millrace.client.internal.dispatch.CircuitState.State;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class CircuitStateTest {

  private static final long OPEN_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  private final CircuitState circuit =
      new CircuitState(new CircuitBreaker(10, 0.8, Duration.ofMillis(100), 2));

  private void call(boolean success, long now) {
    int phase = circuit.begin(now);
    assertThat(phase).isNotNegative();
    if (success) {
      circuit.succeeded(phase);
    } else {
      circuit.failed(phase, now);
    }
  }

  private void open() {
    for (int i = 0; i < 10; i++) {
      call(false, 0);
    }
    assertThat(circuit.state()).isEqualTo(State.OPEN);
  }

  @Test
  void opensAtTheFailureRatio() {
    for (int i = 0; i < 10; i++) {
      call(i < 3, 0);
    }
    assertThat(circuit.state()).isEqualTo(State.CLOSED);
    // The oldest call, a success, falls out of the window.
    call(false, 0);
    assertThat(circuit.state()).isEqualTo(State.OPEN);
    assertThat(circuit.openCount()).isEqualTo(1);
  }

  @Test
  void staysClosedUntilTheWindowIsFull() {
    for (int i = 0; i < 9; i++) {
      call(false, 0);
    }
    assertThat(circuit.state()).isEqualTo(State.CLOSED);
  }

  @Test
  void rejectsAttemptsWhileOpenThenAllowsTrials() {
    open();
    assertThat(circuit.begin(OPEN_NANOS - 1)).isNegative();
    assertThat(circuit.retryNanos()).isEqualTo(OPEN_NANOS);
    int first = circuit.begin(OPEN_NANOS);
    int second = circuit.begin(OPEN_NANOS);
    assertThat(circuit.begin(OPEN_NANOS)).isNegative();
    circuit.succeeded(first);
    assertThat(circuit.state()).isEqualTo(State.HALF_OPEN);
    circuit.succeeded(second);
    assertThat(circuit.state()).isEqualTo(State.CLOSED);
    // The window has been reset.
    for (int i = 0; i < 9; i++) {
      call(false, OPEN_NANOS);
    }
    assertThat(circuit.state()).isEqualTo(State.CLOSED);
  }

  @Test
  void failedTrialsReopen() {
    open();
    call(false, OPEN_NANOS);
    assertThat(circuit.state()).isEqualTo(State.HALF_OPEN);
    call(false, OPEN_NANOS);
    assertThat(circuit.state()).isEqualTo(State.OPEN);
    assertThat(circuit.begin(OPEN_NANOS + 1)).isNegative();
    assertThat(circuit.openCount()).isEqualTo(2);
    assertThat(circuit.failingSinceNanos()).isZero();
  }

  /** A handler that fails often, but below the ratio, must not stay suspended. */
  @Test
  void trialsUseTheSameFailureRatio() {
    open();
    call(false, OPEN_NANOS);
    call(true, OPEN_NANOS);
    assertThat(circuit.state()).isEqualTo(State.CLOSED);
  }

  @Test
  void ignoredTrialAllowsAnother() {
    open();
    int first = circuit.begin(OPEN_NANOS);
    circuit.begin(OPEN_NANOS);
    circuit.ignored(first);
    assertThat(circuit.begin(OPEN_NANOS)).isNotNegative();
  }

  @Test
  void callsOfAnEarlierPhaseDoNotCount() {
    int old = circuit.begin(0);
    open();
    int trial = circuit.begin(OPEN_NANOS);
    circuit.failed(old, OPEN_NANOS);
    assertThat(circuit.state()).isEqualTo(State.HALF_OPEN);
    circuit.succeeded(trial);
    circuit.succeeded(old);
    assertThat(circuit.state()).isEqualTo(State.HALF_OPEN);
  }

  @Test
  void canBeSwitchedOff() {
    CircuitState never = new CircuitState(CircuitBreaker.DISABLED);
    for (int i = 0; i < 1_000; i++) {
      never.failed(never.begin(0), 0);
    }
    assertThat(never.state()).isEqualTo(State.CLOSED);
  }
}
