package io.millrace.transaction;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.state.GroupOffsets;
import io.millrace.broker.state.GroupOutcome;
import io.millrace.broker.state.message.ClaimCommand;
import io.millrace.broker.state.message.GroupCommand;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.transaction.message.TableEntry;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class TransactionTableTest {

  private static final long PRODUCER = 7;
  private static final GroupOutcome ACCEPTED =
      new GroupOutcome(ErrorCode.NONE, "", GroupOffsets.NONE, false, 0, 0);

  private final List<Long> storedOffsets = new ArrayList<>();
  private final TransactionTable table =
      new TransactionTable(command -> storedOffsets.add(command.getCommit().getOffset()));

  private void begin(long number) {
    var entry = TableEntry.newBuilder();
    entry.getBeginBuilder().setId("id").setNumber(number).getProducerBuilder().setId(PRODUCER);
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
    var command = GroupCommand.newBuilder().setGroup("billing");
    var commit = command.getCommitBuilder().setOffset(offset);
    commit.getTransactionBuilder().setId("id").setProducerId(PRODUCER);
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
    assertThat(table.bytes()).isZero();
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
}
