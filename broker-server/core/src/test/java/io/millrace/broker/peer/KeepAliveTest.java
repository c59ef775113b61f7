package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class KeepAliveTest {

  private boolean ready = true;
  private boolean responds = true;
  private long responses;
  private int asked;
  private int reopened;
  private final KeepAlive pulse =
      new KeepAlive(2, () -> ready, () -> responses, this::ask, () -> reopened++);

  private void ask() {

    asked++;
    if (responds) {
      responses++;
    }
  }

  private void ticks(int count) {
    for (int i = 0; i < count; i++) {
      pulse.tick();
    }
  }

  @Test
  void keepsAResponsiveConnection() {
    ticks(20);
    assertThat(asked).isEqualTo(20);
    assertThat(reopened).isZero();
  }

  @Test
  void reopensASilentConnection() {
    ticks(5);
    responds = false;
    ticks(KeepAlive.SILENT_TICKS);
    assertThat(reopened).isZero();
    ticks(1);
    assertThat(reopened).isEqualTo(1);
    ticks(KeepAlive.SILENT_TICKS);
    assertThat(reopened).isEqualTo(1);
    ticks(1);
    assertThat(reopened).isEqualTo(2);
  }

  /** On a busy connection, append responses can delay the probe's response. */
  @Test
  void anyResponseCounts() {
    responds = false;
    for (int i = 0; i < 10; i++) {
      ticks(KeepAlive.SILENT_TICKS);
      responses++;
    }
    assertThat(reopened).isZero();
  }

  @Test
  void doesNotProbeWhileDisconnected() {
    responds = false;
    ticks(KeepAlive.SILENT_TICKS);
    ready = false;
    ticks(10);
    assertThat(asked).isEqualTo(KeepAlive.SILENT_TICKS);
    ready = true;
    ticks(KeepAlive.SILENT_TICKS);
    assertThat(reopened).isZero();
  }
}
