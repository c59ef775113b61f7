package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class KeepAliveTest {

  private boolean ready = true;
  private boolean answers = true;
  private boolean memoryIsMissing;
  private long responses;
  private int asked;
  private int reopened;
  private final KeepAlive pulse =
      new KeepAlive(2, () -> ready, () -> responses, this::ask, () -> reopened++);

  private void ask() {
    if (memoryIsMissing) {
      throw new OutOfMemoryError("simulated");
    }
    asked++;
    if (answers) {
      responses++;
    }
  }

  private void ticks(int count) {
    for (int i = 0; i < count; i++) {
      pulse.tick();
    }
  }

  @Test
  void aConnectionThatAnswersStaysOpenAndIsNeverIdle() {
    ticks(20);
    assertThat(asked).isEqualTo(20);
    assertThat(reopened).isZero();
  }

  @Test
  void aSilentConnectionIsOpenedAnewAndGivenTimeAgain() {
    ticks(5);
    answers = false;
    ticks(KeepAlive.SILENT_TICKS);
    assertThat(reopened).isZero();
    ticks(1);
    assertThat(reopened).isEqualTo(1);
    ticks(KeepAlive.SILENT_TICKS);
    assertThat(reopened).isEqualTo(1);
    ticks(1);
    assertThat(reopened).isEqualTo(2);
  }

  /** Answers to entries, for instance, on a connection so busy that this one's wait. */
  @Test
  void anyResponseCounts() {
    answers = false;
    for (int i = 0; i < 10; i++) {
      ticks(KeepAlive.SILENT_TICKS);
      responses++;
    }
    assertThat(reopened).isZero();
  }

  @Test
  void whatCouldNotBeAskedIsNoSilenceAndEndsNothing() {
    memoryIsMissing = true;
    ticks(KeepAlive.SILENT_TICKS + 1);
    assertThat(reopened).isZero();
    memoryIsMissing = false;
    ticks(1);
    assertThat(asked).isEqualTo(1);
  }

  @Test
  void nothingIsAskedWithoutAConnection() {
    answers = false;
    ticks(KeepAlive.SILENT_TICKS);
    ready = false;
    ticks(10);
    assertThat(asked).isEqualTo(KeepAlive.SILENT_TICKS);
    ready = true;
    ticks(KeepAlive.SILENT_TICKS);
    assertThat(reopened).isZero();
  }
}
