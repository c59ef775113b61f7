package io.millrace.tools.fault.torture.checker;

import static io.millrace.tools.fault.torture.checker.QueueChecker.Action.ACK;
import static io.millrace.tools.fault.torture.checker.QueueChecker.Action.EXTEND;
import static io.millrace.tools.fault.torture.checker.QueueChecker.Action.REJECT;
import static io.millrace.tools.fault.torture.checker.QueueChecker.Action.RETRY;
import static io.millrace.tools.fault.torture.report.History.Status.FAIL;
import static io.millrace.tools.fault.torture.report.History.Status.OK;
import static io.millrace.tools.fault.torture.report.History.Status.UNKNOWN;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.admin.QueueSpec;
import io.millrace.tools.fault.torture.checker.QueueChecker.Lease;
import io.millrace.tools.fault.torture.checker.QueueChecker.RecordId;
import io.millrace.tools.fault.torture.report.History;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** All records have the same key. Leases last ten seconds, and calls take half a second. */
class QueueCheckerTest {

  private final Checker checker = new Checker();
  private QueueChecker queue = create(false);
  private boolean skewed;

  private QueueChecker create(boolean ordered) {
    var spec =
        QueueSpec.builder("q", "t").lease(Duration.ofSeconds(10)).maxAttempts(3).ordered(ordered);
    return new QueueChecker(spec.build(), checker, (from, to) -> skewed);
  }

  private Lease receive(long offset, double time) {
    return queue.received(new RecordId(0, offset), "k", 0, time);
  }

  private Lease call(Lease lease, QueueChecker.Action action, History.Status status, double time) {
    queue.invoked(lease, action, time);
    queue.completed(lease, action, status, time, time + 0.5);
    return lease;
  }

  private Lease hold(long offset, double time) {
    return call(receive(offset, time), EXTEND, OK, time);
  }

  private List<String> violations(long records) {
    queue.verify(List.of(records));
    return checker.violations().stream().map(text -> text.split(":")[0]).toList();
  }

  @Test
  void acceptsRetriesExpiryLateResponsesAndUnknownOutcomes() {
    queue = create(true);
    call(hold(0, 1), RETRY, UNKNOWN, 2);
    Lease stalled = hold(0, 3);
    call(hold(0, 13), ACK, OK, 14);
    call(hold(1, 14.1), ACK, UNKNOWN, 15);
    call(stalled, ACK, OK, 16);
    call(receive(0, 17), EXTEND, FAIL, 17);
    call(hold(2, 18), REJECT, OK, 19);
    queue.deadLettered(new RecordId(0, 2), 1);
    queue.deadLettered(new RecordId(0, 3), 3);
    assertThat(violations(4)).isEmpty();
  }

  @Test
  void detectsRecordsThatWereNeitherAckedNorDeadLettered() {
    call(hold(0, 1), ACK, FAIL, 2);
    call(hold(1, 1), REJECT, OK, 2);
    assertThat(violations(3)).containsExactly("LOST", "LOST", "LOST");
  }

  @Test
  void detectsRedeliveryAfterAConfirmedAck() {
    call(hold(0, 1), ACK, UNKNOWN, 2);
    call(hold(0, 3), ACK, OK, 4);
    assertThat(violations(1)).isEmpty();
    hold(0, 5);
    assertThat(violations(1)).containsExactly("REDELIVERED");
  }

  @Test
  void detectsTwoConfirmedLeasesEvenWithSkewedClocks() {
    skewed = true;
    Lease first = receive(0, 1);
    Lease second = hold(0, 2);
    call(first, RETRY, OK, 3);
    call(second, ACK, OK, 4);
    assertThat(violations(1)).containsExactly("SHARED");
  }

  @Test
  void detectsAForgottenLeaseEvenWithSkewedClocks() {
    hold(0, 1);
    call(hold(0, 9), ACK, OK, 10);
    skewed = true;

    assertThat(violations(1)).containsExactly("SHARED");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void onlyAnUnorderedQueueMayShareAKey(boolean ordered) {
    queue = create(ordered);
    call(hold(0, 1), ACK, OK, 3);
    call(hold(1, 2), ACK, OK, 4);
    assertThat(violations(2)).isEqualTo(ordered ? List.of("SHARED", "REORDERED") : List.of());
  }

  @Test
  void detectsARecordThatOvertakesARetry() {
    queue = create(true);
    call(hold(0, 1), RETRY, OK, 2);
    call(hold(1, 3), ACK, OK, 4);
    call(hold(0, 5), REJECT, OK, 6);
    queue.deadLettered(new RecordId(0, 0), 2);
    assertThat(violations(2)).containsExactly("REORDERED");
  }

  @Test
  void detectsEarlyDeliveryAndEarlyDeadLettering() {
    call(queue.received(new RecordId(0, 0), "k", 5, 4), ACK, OK, 6);
    queue.deadLettered(new RecordId(0, 1), 2);
    assertThat(violations(2)).containsExactly("EARLY", "EARLY");
  }
}
