package io.millrace.transaction;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.message.ClaimCommand;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.state.GroupOffsets;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.transaction.message.TableEntry;
import io.millrace.transaction.message.TableImage;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class TransactionTableTest {

  private static final long PRODUCER = 7;
  private static final GroupOutcome ACCEPTED =
      new GroupOutcome(ErrorCode.NONE, "", GroupOffsets.NONE, false, 0, 0);

  private final List<Long> storedOffsets = new ArrayList<>();
  private final Quota quota = new Quota(TransactionExtension.PARTITION_MEMORY, 1 << 20);
  private final Quota offsetQuota = new Quota(Limit.OFFSET_MEMORY, 1 << 20);
  private final TableMemory memory = new TableMemory(quota, offsetQuota, "orders");
  private final TransactionTable table =
      new TransactionTable(
          commands -> commands.forEach(each -> storedOffsets.add(each.getCommit().getOffset())),
          memory);

  private void begin(long number) {
    begin(number, PRODUCER, "anna");
  }

  private void begin(long number, long producer, String owner) {
    var entry = TableEntry.newBuilder();
    entry
        .getBeginBuilder()
        .setId("id")
        .setNumber(number)
        .setOwner(owner)
        .getProducerBuilder()
        .setId(producer);
    table.apply(entry.build());
  }

  private static TransactionMarker marker(long number, boolean commit) {
    return TransactionMarker.newBuilder()
        .setProducerId(PRODUCER)
        .setNumber(number)
        .setCommit(commit)
        .build();
  }

  private void end(long number, boolean commit) {
    table.apply(TableEntry.newBuilder().setMarker(marker(number, commit)).build());
  }

  private ErrorCode stage(long offset) {
    return stage(offset, PRODUCER, false);
  }

  private ErrorCode stage(long offset, long producer, boolean rewind) {
    var command = GroupCommand.newBuilder().setGroup("billing").setUser("carl");
    var commit = command.getCommitBuilder().setOffset(offset).setRewind(rewind);
    commit.getTransactionBuilder().setId("id").setProducerId(producer);
    return table.apply(command.build(), ACCEPTED).error();
  }

  private ErrorCode claim() {
    var claim = GroupCommand.newBuilder().setClaim(ClaimCommand.getDefaultInstance());
    return table.apply(claim.setGroup("billing").build(), ACCEPTED).error();
  }

  @Test
  void abortCoversOnlyTheRecordsOfItsTransaction() {
    begin(812);
    table.applyBatch(PRODUCER, 0, 100, 102);
    table.applyBatch(PRODUCER, 0, 105, 106);
    assertThat(table.firstOpenOffset()).isEqualTo(100);

    end(812, false);

    assertThat(table.firstOpenOffset()).isEqualTo(Long.MAX_VALUE);
    assertThat(table.aborted().skip(100)).isEqualTo(102);
    assertThat(table.aborted().next(102)).isEqualTo(105);
  }

  @Test
  void lateMarkerDoesNotEndTheNextTransaction() {
    begin(812);
    end(812, true);
    begin(815);
    end(812, true);

    assertThat(table.accepts(PRODUCER, 0)).isTrue();
  }

  @Test
  void markerThatOvertakesTheCoordinatorsResponsePreventsBegin() {
    var enlistment = table.startEnlistment(PRODUCER);

    table.markerArrived(marker(812, false));

    assertThat(table.mayBegin(enlistment, 812)).isFalse();
    assertThat(table.mayBegin(enlistment, 815)).isTrue();
  }

  @Test
  void markerThatIsProposedBehindBeginKeepsBatchesOut() {
    var enlistment = table.startEnlistment(PRODUCER);
    assertThat(table.markerArrived(marker(812, false))).isTrue();

    begin(812);
    table.endEnlistment(enlistment);

    assertThat(table.accepts(PRODUCER, 0)).isFalse();
  }

  @Test
  void remembersAsManyAppliedMarkersAsCanBeInFlight() {
    int last = MarkerSender.MAX_IN_FLIGHT_PER_PARTITION + 1;
    for (int number = 1; number <= last; number++) {
      begin(number);
      table.markerArrived(marker(number, true));
      assertThat(table.hasApplied(marker(number, true))).isFalse();
      end(number, true);
      end(number, true); // A repetition takes no second place.
    }

    assertThat(table.hasApplied(marker(1, true))).isFalse();
    assertThat(table.hasApplied(marker(2, true))).isTrue();
    assertThat(table.hasApplied(marker(last, true))).isTrue();
  }

  /** A metadata log that has lost entries hands out their numbers again. */
  @Test
  void openTransactionNeedsItsMarkerEvenIfTheNumberHasEndedBefore() {
    end(812, true);
    begin(812);

    assertThat(table.hasApplied(marker(812, true))).isFalse();
  }

  /** Otherwise a client could fill the disk and the heap by adding partitions without writing. */
  @Test
  void markerOfATransactionWithoutWritesLeavesNoTrace() {
    assertThat(table.markerArrived(marker(812, true))).isFalse();
    assertThat(table.toImage().getSerializedSize()).isZero();
  }

  @Test
  void claimWaitsForStagedOffsetsWhichOnlyACommitStores() {
    begin(812);
    stage(20);
    assertThat(claim()).isEqualTo(ErrorCode.NOT_READY);
    end(812, false);
    assertThat(claim()).isEqualTo(ErrorCode.NONE);
    assertThat(stage(25)).isEqualTo(ErrorCode.CONCURRENT_TRANSACTION);

    begin(815);
    stage(30);
    end(815, true);

    assertThat(storedOffsets).containsExactly(30L);
    assertThat(quota.total().used()).isZero();
  }

  @Test
  void resetOfTheGroupWinsOverAnEarlierStagedOffset() {
    begin(812);
    stage(20);
    var reset = GroupCommand.newBuilder().setGroup("billing");
    reset.getCommitBuilder().setRewind(true);
    table.apply(reset.build(), ACCEPTED);

    end(812, true);

    assertThat(storedOffsets).isEmpty();
  }

  @Test
  void rewindReplacesOnlyTheStagedOffsetsOfItsOwnTransaction() {
    begin(811, PRODUCER + 1, "bert");
    stage(10, PRODUCER + 1, true);
    begin(812);
    stage(20, PRODUCER, true);
    long bytes = quota.total().used();

    stage(21, PRODUCER, true);

    assertThat(quota.total().used()).isEqualTo(bytes);
    end(812, true);
    assertThat(storedOffsets).containsExactly(21L);
    assertThat(table.hasStagedOffsets("billing")).as("the commit cancels bert's").isFalse();
    assertThat(offsetQuota.total().used()).isZero();
  }

  @Test
  void stagedCommitHoldsTheOffsetMemoryThatItWillNeed() {
    begin(812);
    stage(20);
    assertThat(offsetQuota.used("carl")).isPositive();

    end(812, false);

    assertThat(offsetQuota.total().used()).isZero();
  }

  @Test
  void ownersPayForTheirTransactionsAlsoAfterARestart() {
    abortOneRecord(811, "bert", 100);
    begin(812);
    table.applyBatch(PRODUCER, 0, 105, 106);
    stage(20);
    long annasBytes = quota.used("anna");
    assertThat(quota.total().used()).isEqualTo(annasBytes + 16);

    memory.close();
    assertThat(quota.total().used() + offsetQuota.total().used()).isZero();
    restore(table.toImage());

    assertThat(quota.used("anna")).isEqualTo(annasBytes);
    assertThat(quota.used("bert")).isEqualTo(16);
    assertThat(offsetQuota.used("carl")).isPositive();
  }

  @Test
  void retentionRefundsAbortedRanges() {
    abortOneRecord(811, "anna", 100);
    abortOneRecord(812, "bert", 105);

    table.applyLogStart(103);
    assertThat(quota.total().used()).isEqualTo(16);
    table.applyLogStart(106);

    assertThat(quota.total().used()).isZero();
    assertThat(table.toImage().getSerializedSize()).isZero();
  }

  @Test
  void topicPaysForACheckpointWithoutOwners() {
    restore(TableImage.newBuilder().addAborted(100).addAborted(1).build());

    assertThat(quota.used("topic orders")).isEqualTo(16);
  }

  private void abortOneRecord(long number, String owner, long offset) {
    begin(number, PRODUCER, owner);
    table.applyBatch(PRODUCER, 0, offset, offset + 1);
    end(number, false);
  }

  private void restore(TableImage image) {
    new TransactionTable(command -> {}, new TableMemory(quota, offsetQuota, "orders"))
        .restore(image);
  }
}
