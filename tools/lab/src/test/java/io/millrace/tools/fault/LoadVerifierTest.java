package io.millrace.tools.fault;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.common.Outcome;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class LoadVerifierTest {
  private final LoadVerifier verifier = new LoadVerifier();

  @BeforeEach
  void begin() {
    verifier.startsAt(0, 50);
  }

  @Test
  void ackAheadOfTheReaderIsUnreadNotLost() {
    verifier.send(0);
    verifier.acked(0, 0, 0, 50);

    assertThat(verifier.counts().unread()).isEqualTo(1);
    assertThat(verifier.counts().violations()).isEmpty();
    assertThat(verifier.counts().isVerified()).isFalse();
  }

  @Test
  void ackBeyondTheEndIsLost() {
    verifier.send(0);
    verifier.acked(0, 0, 0, 60);

    verifier.readToEnd(0);

    assertThat(verifier.counts().violations(Violation.LOST)).isEqualTo(1);
    assertThat(verifier.examples())
        .containsExactly("LOST: key 0 record 0, acked at partition 0 offset 60");
  }

  @Test
  void aLateRecordTurnsFromLostIntoReordered() {
    verifier.send(0);
    verifier.send(0);
    verifier.acked(0, 0, 0, 50);
    verifier.acked(0, 1, 0, 50);
    verifier.read(0, 1, 0, 50);
    assertThat(verifier.counts().violations(Violation.LOST)).isEqualTo(1);

    verifier.read(0, 0, 0, 51);

    assertThat(verifier.counts().violations(Violation.LOST)).isZero();
    assertThat(verifier.counts().violations(Violation.REORDERED)).isEqualTo(1);
    assertThat(verifier.counts().violations(Violation.MISPLACED)).isEqualTo(1);
  }

  @Test
  void anUnknownRecordMayAppearOnceAndNotTwice() {
    verifier.send(0);
    verifier.failed(0, 0, Outcome.UNKNOWN);
    verifier.read(0, 0, 0, 50);
    assertThat(verifier.counts().unknownAppeared()).isEqualTo(1);
    assertThat(verifier.counts().unknownAbsent()).isZero();
    assertThat(verifier.counts().violations()).isEmpty();

    verifier.read(0, 0, 0, 51);

    assertThat(verifier.counts().violations(Violation.DUPLICATED)).isEqualTo(1);
  }

  @Test
  void anUnknownRecordIsAbsentOnlyWhenEveryPartitionIsReadToItsEnd() {
    verifier.startsAt(1, 0);
    verifier.send(0);
    verifier.failed(0, 0, Outcome.UNKNOWN);
    verifier.readToEnd(0);
    assertThat(verifier.counts().unknownAbsent()).isZero();
    assertThat(verifier.counts().unknownUnchecked()).isEqualTo(1);

    verifier.readToEnd(1);

    assertThat(verifier.counts().unknownAbsent()).isEqualTo(1);
    assertThat(verifier.counts().unknownUnchecked()).isZero();
  }

  @Test
  void isIncompleteUntilTheEndIsRead() {
    verifier.send(0);
    verifier.acked(0, 0, 0, 50);
    verifier.read(0, 0, 0, 50);
    assertThat(verifier.counts().isVerified()).isFalse();
    assertThat(verifier.counts().verdict())
        .isEqualTo(
            "INCOMPLETE: no violation so far, 0 in flight, 0 unread; the end of the topic was not reached");

    verifier.readToEnd(0);

    assertThat(verifier.counts().isVerified()).isTrue();
    assertThat(verifier.counts().verdict()).startsWith("ok: ");
  }

  @Test
  void nothingAcknowledgedProvesNothing() {
    verifier.send(0);
    verifier.failed(0, 0, Outcome.NOT_DONE);
    verifier.readToEnd(0);

    assertThat(verifier.counts().violations()).isEmpty();
    assertThat(verifier.counts().isVerified()).isFalse();
  }

  @Test
  void aSkippedOffsetIsAGapEvenWithoutRecordsOfThisRun() {
    verifier.skipped(0, 50);
    verifier.skipped(0, 53);

    assertThat(verifier.counts().violations(Violation.GAP)).isEqualTo(1);
    assertThat(verifier.examples()).containsExactly("GAP: partition 0 offset 53, expected 51");
  }

  @Test
  void changedBytesAndReadErrorsAreViolations() {
    verifier.changed(0, 50, "key x");
    verifier.unreadable("LOG_TRUNCATED: 3 records are gone");

    assertThat(verifier.counts().violations(Violation.CHANGED)).isEqualTo(1);
    assertThat(verifier.counts().violations(Violation.UNREADABLE)).isEqualTo(1);
  }

  @Test
  void rejectsSecondOutcome() {
    verifier.send(1);
    verifier.acked(1, 0, 0, 50);

    assertThatThrownBy(() -> verifier.failed(1, 0, Outcome.UNKNOWN))
        .isInstanceOf(IllegalStateException.class)
        .hasMessageContaining("completed twice");
  }

  @Test
  void forgetsVerifiedRecords() {
    for (int offset = 50; offset < 1_000; offset++) {
      long number = verifier.send(0);
      verifier.acked(0, number, 0, offset);
      verifier.read(0, number, 0, offset);
    }

    assertThat(verifier.pendingCount()).isZero();
  }
}
