package io.millrace.examples.lessons;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.millrace.examples.harness.Sandbox;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;

/** In every lesson, the naive variant must show the fault and the right one must not. */
class LessonsIT {

  private static final Sandbox SHARED = Sandbox.embedded();

  @AfterAll
  static void stopCluster() throws IOException {
    SHARED.close();
  }

  @Test
  void onlyUnorderedWorkersInvertWalletEvents() throws Exception {
    var rows = new WalletOrdering().run(SHARED);

    assertThat(rows.get(1).inversions()).isPositive();
    assertThat(rows.get(1).declined()).isPositive();
    assertThat(List.of(rows.get(0), rows.get(2)))
        .extracting("events", "inversions", "declined")
        .containsOnly(tuple(WalletOrdering.EVENTS, 0, 0));
  }

  @Test
  void poisonMessageBlocksItsPartitionUnlessDeadLettered() throws Exception {
    var rows = new PoisonMessage().run(SHARED);

    assertThat(rows)
        .extracting("booked", "deadLettered")
        .containsExactly(tuple(9, 0L), tuple(99, 1L), tuple(100, 0L));
    assertThat(rows.get(1).failedAttempts()).isEqualTo(3);
  }

  @Test
  void crashesDoubleCountOnlyWithoutATransaction() throws Exception {
    assertThat(new ExactlyOnce().run(SHARED))
        .extracting("expectedRevenue", "revenue")
        .containsExactly(tuple(2000, 2200), tuple(2000, 2000));
  }

  @Test
  void fastWorkerGetsJobsAtAnyPrefetch() throws Exception {
    var rows = new PrefetchSize().run(SHARED);

    assertThat(rows).allMatch(row -> row.byFastWorker() > 0);
    assertThat(rows)
        .extracting(row -> row.bySlowWorker() + row.byFastWorker())
        .containsOnly(PrefetchSize.JOBS);
  }

  @Test
  void eachServiceNeedsItsOwnGroup() throws Exception {
    var rows = new FanOut().run(SHARED);

    assertThat(rows.get(0).billed() + rows.get(0).shipped()).isEqualTo(100);
    assertThat(rows.subList(1, 3))
        .extracting("billed", "shipped")
        .containsExactly(tuple(200L, 200L), tuple(100L, 100L));
    assertThat(rows.get(2).perInstance()).doesNotContain(0L);
  }

  @Test
  void logAbsorbsABurstWithinTheSameMemory() throws Exception {
    var rows = new LoadLevelling().run(SHARED);

    assertThat(rows.get(0).rejected()).isPositive();
    assertThat(rows.get(1).handled()).isEqualTo(LoadLevelling.ORDERS);
    assertThat(rows.get(1).peakInMemory()).isLessThanOrEqualTo(LoadLevelling.MAX_IN_MEMORY);
  }

  @Test
  void onlyIgnoredBackPressureLosesEventsSilently() throws Exception {
    var rows = new BackPressure().run(SHARED);

    assertThat(rows.get(0).silentlyLost()).isPositive();
    assertThat(rows.subList(1, 4)).extracting("silentlyLost").containsOnly(0);
    assertThat(rows.get(1).stored()).as("block").isEqualTo(BackPressure.EVENTS);
    assertThat(rows.get(2).turnedAway()).as("reject").isPositive();
    assertThat(rows.get(3).turnedAway()).as("shed").isPositive();
    assertThat(rows.get(3).paymentsStored()).as("shed").isEqualTo(BackPressure.PAYMENTS);
  }

  @Test
  void correlatedCallsEndWithTheirOwnReplyOrATimeout() throws Exception {
    var example = new RequestReply();
    example.timeoutMillis = 5_000;
    var rows = example.run(SHARED);

    assertThat(rows.get(0).wrong()).isPositive();
    assertThat(rows.get(0).waitingForever()).isOne();
    assertThat(rows.get(1).wrong()).isZero();
    assertThat(rows.get(1).correct()).isPositive();
    assertThat(rows.get(1).timedOut()).isPositive();
  }

  @Test
  void eventTimeWithGraceAgreesWithTheBatchReplay() throws Exception {
    assertThat(new EventTime().run(SHARED))
        .extracting("clicksPerMinute", "inOtherMinutes", "dropped")
        .containsExactly(
            tuple(List.of(0L, 0L, 0L, 0L, 0L), 300L, 0L),
            tuple(List.of(54L, 54L, 54L, 54L, 60L), 0L, 24L),
            tuple(List.of(60L, 60L, 60L, 60L, 60L), 0L, 0L),
            tuple(List.of(60L, 60L, 60L, 60L, 60L), 0L, 0L));
  }

  @Test
  void minorityAcknowledgesNothingUnderAQuorum() throws Exception {
    try (Sandbox sandbox = Sandbox.embedded()) {
      assertThat(new SplitBrain().run(sandbox))
          .extracting("sold", "byMinority", "soldTwice")
          .containsExactly(tuple(20, 10L, 10L), tuple(20, 0L, 0L), tuple(0, 0L, 0L));
    }
  }

  @Test
  void onlyFsyncAlwaysKeepsEveryAckAcrossPowerLoss() throws Exception {
    try (Sandbox sandbox = Sandbox.embedded()) {
      var example = new PowerLoss();
      example.fsyncIntervalMillis = 60_000; // No fsync may happen to follow the last write.
      var rows = example.run(sandbox);

      assertThat(rows.get(0).lost()).as("os").isPositive();
      assertThat(rows.get(1).lost()).as("interval").isPositive();
      assertThat(rows.get(2).lost()).as("always").isZero();
      assertThat(sandbox.cluster().fatalErrors()).isEmpty();
    }
  }
}
