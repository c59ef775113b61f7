package io.millrace.broker.partition;

import static io.millrace.broker.partition.FetchFixture.request;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.partition.FetchFixture.Fetch;
import io.millrace.broker.partition.read.FetchWaiter;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.RequestContext;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests when a fetch waits and which events end the wait. */
class LongPollTest {

  @TempDir private Path directory;

  private FetchFixture fixture;
  private PartitionFixture first;
  private PartitionFixture second;
  private final List<Fetch> fetches = new ArrayList<>();

  @BeforeEach
  void open() {
    open(1 << 20, 100);
  }

  private void open(long budgetBytes, int maxWaiting) {
    fixture = new FetchFixture(directory.resolve("w" + maxWaiting), 2, budgetBytes, maxWaiting);
    first = fixture.get(0);
    second = fixture.get(1);
  }

  @AfterEach
  void close() {
    fixture.close();
    fetches.stream().filter(Fetch::done).forEach(fetch -> fetch.response.release());
    assertThat(fixture.budget.used()).isZero();
    assertThat(fixture.coordinator.waiting()).isZero();
    assertThat(first.partition.waiterCount()).isZero();
    assertThat(second.partition.waiterCount()).isZero();
  }

  private Fetch fetch(FetchRequest.Builder request) {
    Fetch fetch = fixture.fetch(request);
    fetches.add(fetch);
    return fetch;
  }

  private Fetch fetchBoth() {
    return fetch(request(first.from(0), second.from(0)));
  }

  private long parked() {
    return (long) fixture.metrics.fetchesParked.count();
  }

  @Test
  void waitsForCommitInAnyPartition() {
    Fetch fetch = fetchBoth();
    assertThat(fetch.done()).isFalse();
    assertThat(fixture.coordinator.waiting()).isEqualTo(1);
    second.produce(Batches.plain(2, 10));
    assertThat(fetch.done()).as("not before the commit").isFalse();
    second.raft.commitAll();
    assertThat(fetch.done()).isTrue();
    assertThat(fetch.result(0).getSize()).isZero();
    assertThat(fetch.response.slices().get(0).nextOffset()).isEqualTo(2);
    assertThat(parked()).isEqualTo(1);
    assertThat(fixture.timer.waiting()).isZero();
  }

  @Test
  void wakesOncePerApplyBatch() {
    Fetch fetch = fetchBoth();
    first.produce(Batches.plain(2, 10));
    first.produce(Batches.plain(3, 10));
    first.raft.commitAll();
    assertThat(fetch.response.slices().get(0).nextOffset()).isEqualTo(5);
  }

  @Test
  void controlEntriesDoNotWakeFetches() {
    List<String> looked = new ArrayList<>();
    FetchWaiter waiter =
        new FetchWaiter() {
          @Override
          public void dataArrived() {
            looked.add("data");
          }

          @Override
          public void stateChanged() {
            looked.add("state");
          }
        };
    first.partition.addWaiter(waiter);
    first.raft.commitForeign(ControlBatch.encode(ControlType.NO_OP.code(), new byte[0]));
    assertThat(looked).isEmpty();
    first.store(1);
    assertThat(looked).containsExactly("data");
    first.raft.stepDown(2, 0);
    assertThat(looked).containsExactly("data", "state");
    first.partition.shutDown();
    assertThat(looked).containsExactly("data", "state", "state");
    first.partition.removeWaiter(waiter);
  }

  @Test
  void timeoutReturnsCurrentOffsets() {
    first.store(3);
    Fetch fetch = fetch(request(first.from(3), second.from(0)));
    fixture.timer.advance(499);
    assertThat(fetch.done()).isFalse();
    fixture.timer.advance(1);
    assertThat(fetch.done()).isTrue();
    assertThat(fetch.response.slices()).isEmpty();
    assertThat(fetch.result(0).getHighWatermark()).isEqualTo(3);
    assertThat(fetch.requestCode()).isEqualTo(ErrorCode.NONE);
    assertThat(fixture.metrics.fetchesExpired.count()).isEqualTo(1);
  }

  @Test
  void zeroWaitCompletesAtOnce() {
    assertThat(fetch(request(first.from(0)).setMaxWaitMillis(0)).done()).isTrue();
    assertThat(parked()).isZero();
  }

  @Test
  void requestDeadlineLimitsWait() {
    Fetch fetch =
        fetch(
            request(first.from(0)).setContext(RequestContext.newBuilder().setDeadlineMillis(100)));
    fixture.timer.advance(100);
    assertThat(fetch.done()).isTrue();
  }

  @Test
  void partitionErrorCompletesAtOnce() {
    second.raft.stepDown(2, 0);
    Fetch fetch = fetchBoth();
    assertThat(fetch.done()).isTrue();
    assertThat(fetch.code(0)).isEqualTo(ErrorCode.NONE);
    assertThat(fetch.code(1)).isEqualTo(ErrorCode.NOT_LEADER);
  }

  @Test
  void stepDownEndsWait() {
    Fetch fetch = fetchBoth();
    second.raft.stepDown(2, 0);
    assertThat(fetch.done()).isTrue();
    assertThat(fetch.code(1)).isEqualTo(ErrorCode.NOT_LEADER);
  }

  @Test
  void replicaRemovalEndsWait() {
    Fetch fetch = fetchBoth();
    second.partition.removed();
    assertThat(fetch.code(1)).isEqualTo(ErrorCode.UNKNOWN_PARTITION);
    Fetch another = fetchBoth();
    assertThat(another.code(1)).isEqualTo(ErrorCode.UNKNOWN_PARTITION);
  }

  @Test
  void completionDuringRegistrationLeaksNothing() {
    fixture.timer.duringSchedule = () -> first.store(1);
    Fetch fetch = fetchBoth();
    assertThat(fetch.done()).isTrue();
    assertThat(fixture.timer.waiting()).isZero();
    assertThat(fixture.coordinator.waiting()).isZero();
    assertThat(second.partition.waiterCount()).isZero();
  }

  @Test
  void cancelEndsWaitWithoutResponse() {
    Fetch fetch = fetchBoth();
    fetch.cancel.run();
    fetch.cancel.run();
    assertThat(fixture.coordinator.waiting()).isZero();
    assertThat(fixture.timer.waiting()).isZero();
    first.store(1);
    assertThat(fetch.done()).isFalse();
    assertThat(fixture.metrics.fetchesCancelled.count()).isEqualTo(1);
  }

  @Test
  void closeFailsWaitingAndLaterFetches() {
    Fetch fetch = fetchBoth();
    fixture.coordinator.close();
    assertThat(fetch.requestCode()).isEqualTo(ErrorCode.SHUTTING_DOWN);
    assertThat(fetchBoth().requestCode()).isEqualTo(ErrorCode.SHUTTING_DOWN);
  }

  @Test
  void waitingFetchesAreBounded() {
    fixture.close();
    open(1 << 20, 2);
    Fetch one = fetchBoth();
    Fetch two = fetchBoth();
    Fetch three = fetchBoth();
    assertThat(three.requestCode()).isEqualTo(ErrorCode.THROTTLED);
    assertThat(three.header.getContext().getThrottleMillis()).isPositive();
    one.cancel.run();
    assertThat(fetchBoth().done()).isFalse();
    assertThat(two.done()).isFalse();
  }

  @Test
  void waitsForMinBytes() {
    Fetch fetch = fetch(request(first.from(0), second.from(0)).setMinBytes(1000));
    first.store(1, 400);
    assertThat(fetch.done()).isFalse();
    second.store(1, 300);
    assertThat(fetch.done()).isFalse();
    first.store(1, 400);
    assertThat(fetch.done()).isTrue();
    assertThat(fetch.bytes()).isGreaterThanOrEqualTo(1000);
    assertThat(fetch.response.slices()).hasSize(2);
  }

  @Test
  void minBytesIncludesExistingRecords() {
    first.store(1, 400);
    Fetch fetch = fetch(request(first.from(0)).setMinBytes(1000));
    assertThat(fetch.done()).isFalse();
    first.store(1, 600);
    assertThat(fetch.done()).isTrue();
    Fetch timed = fetch(request(first.from(0)).setMinBytes(100_000));
    fixture.timer.advance(500);
    assertThat(timed.response.slices()).hasSize(1);
  }

  @Test
  void reachingALimitOverridesMinBytes() {
    first.store(1, 400);
    first.store(1, 400);
    assertThat(fetch(request(first.from(0)).setMinBytes(1000).setMaxBytes(500)).done()).isTrue();
    assertThat(fetch(request(first.from(0)).setMinBytes(1000).setPrefetchRecords(1)).done())
        .isTrue();
  }

  @Test
  void lateLocalWriteWakesFetchWithoutTimer() {
    first.raft.writeBeforeApply = false;
    Fetch fetch = fetchBoth();
    first.store(1);
    assertThat(fetch.done()).isFalse();
    fixture.timer.advance(5);
    assertThat(fetch.done()).as("not written yet").isFalse();
    first.raft.writeLog();
    assertThat(fetch.done()).isTrue();
    assertThat(fetch.response.slices().get(0).nextOffset()).isEqualTo(1);
  }

  @Test
  void lateLocalWriteWakesFetchThatArrivedAfterCommit() {
    first.raft.writeBeforeApply = false;
    first.store(1);
    Fetch fetch = fetchBoth();
    assertThat(fetch.done()).isFalse();
    first.raft.writeLog();
    assertThat(fetch.done()).isTrue();
  }

  @Test
  void fetchWithoutCreditIgnoresNewRecords() {
    Fetch records = fetch(request(first.from(0)).setPrefetchRecords(10).setInFlightRecords(10));
    Fetch bytes = fetch(request(first.from(0)).setPrefetchBytes(10).setInFlightBytes(10));
    first.store(5);
    assertThat(records.done()).isFalse();
    assertThat(bytes.done()).isFalse();
    fixture.timer.advance(500);
    assertThat(records.done()).isTrue();
    assertThat(records.response.slices()).isEmpty();
    assertThat(bytes.response.slices()).isEmpty();
    assertThat(records.result(0).getReadableEnd()).isEqualTo(5);
  }

  @Test
  void fetchWithoutCreditReportsStepDown() {
    Fetch fetch = fetch(request(first.from(0)).setPrefetchRecords(10).setInFlightRecords(10));
    first.raft.stepDown(2, 0);
    assertThat(fetch.code(0)).isEqualTo(ErrorCode.NOT_LEADER);
  }

  @Test
  void partitionWithoutCreditDoesNotBlockOthers() {
    Fetch fetch =
        fetch(request(first.from(0).setPrefetchRecords(5).setInFlightRecords(5), second.from(0)));
    first.store(3);
    assertThat(fetch.done()).isFalse();
    second.store(3);
    assertThat(fetch.done()).isTrue();
    assertThat(fetch.result(0).getSize()).isZero();
    assertThat(fetch.response.slices().get(0).nextOffset()).isEqualTo(3);
  }
}
