package io.millrace.broker.partition.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.message.ClaimCommand;
import io.millrace.broker.partition.message.CommitCommand;
import io.millrace.broker.partition.message.EraseCommand;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.StartPolicy;
import java.util.List;
import org.junit.jupiter.api.Test;

class ConsumerGroupTableTest {

  private static final long LOG_START = 10;
  private static final long END = 100;

  private final Quota memory = new Quota(Limit.OFFSET_MEMORY, 1 << 20);
  private final ConsumerGroupTable table = new ConsumerGroupTable(memory);

  private GroupOutcome apply(GroupCommand.Builder command) {
    return table.apply(command.setGroup("billing").build(), LOG_START, END, END);
  }

  private GroupOutcome claim(long epoch, String member, StartPolicy start) {
    return apply(
        GroupCommand.newBuilder()
            .setClaim(
                ClaimCommand.newBuilder()
                    .setEpoch(epoch)
                    .setMember(member)
                    .setStart(start)
                    .setStartOffset(55)));
  }

  private GroupOutcome claim(long epoch, String member) {
    return claim(epoch, member, StartPolicy.START_EARLIEST);
  }

  private static CommitCommand.Builder at(long epoch, long offset, Long... ranges) {
    return CommitCommand.newBuilder()
        .setClaimEpoch(epoch)
        .setOffset(offset)
        .addAllRanges(List.of(ranges));
  }

  private GroupOutcome commit(CommitCommand.Builder commit) {
    return apply(GroupCommand.newBuilder().setCommit(commit));
  }

  private GroupOutcome erase(long fence) {
    return apply(
        GroupCommand.newBuilder().setErase(EraseCommand.newBuilder().setFenceEpoch(fence)));
  }

  private GroupOffsets now() {
    return table.get("billing");
  }

  @Test
  void stagedCommitsOfNewGroupsLeaveFewFences() {
    var commit = CommitCommand.newBuilder().setFenceEpoch(1).setOffset(20);
    commit.getTransactionBuilder().setId("id");
    for (int i = 0; i < 1000; i++) {
      var command = GroupCommand.newBuilder().setGroup("new-" + i).setCommit(commit).build();
      assertThat(table.apply(command, LOG_START, END, END).accepted()).isTrue();
    }

    assertThat(table.names()).isEmpty();
    assertThat(table.toImage()).hasSize(32);
  }

  @Test
  void firstClaimStoresItsStartOffset() {
    assertThat(claim(5, "a", StartPolicy.START_LATEST).started()).isTrue();
    assertThat(now().processed()).isEqualTo(ProcessedOffsets.upTo(END));
    // The start must be stored, or the next claim would resolve it again.
    GroupOutcome next = table.apply(claimOf(6, "b"), LOG_START, END + 50, END + 50);
    assertThat(next.started()).isFalse();
    assertThat(next.after().processed().offset()).isEqualTo(END);
  }

  private static GroupCommand claimOf(long epoch, String member) {
    return GroupCommand.newBuilder()
        .setGroup("billing")
        .setClaim(
            ClaimCommand.newBuilder()
                .setEpoch(epoch)
                .setMember(member)
                .setStart(StartPolicy.START_LATEST))
        .build();
  }

  @Test
  void clampsStartOffsetToLog() {
    assertThat(claim(5, "a", StartPolicy.START_OFFSET).after().processed().offset()).isEqualTo(55);
    table.apply(
        GroupCommand.newBuilder()
            .setGroup("low")
            .setClaim(
                ClaimCommand.newBuilder()
                    .setEpoch(1)
                    .setMember("m")
                    .setStart(StartPolicy.START_OFFSET)
                    .setStartOffset(3))
            .build(),
        LOG_START,
        END,
        END);
    assertThat(table.get("low").processed().offset()).isEqualTo(LOG_START);
  }

  @Test
  void claimWithoutStartPolicyRequiresCommittedOffset() {
    GroupOutcome rejected = claim(5, "a", StartPolicy.START_NONE);
    assertThat(rejected.error()).isEqualTo(ErrorCode.NO_OFFSET);
    assertThat(now()).isNull();
  }

  @Test
  void newerClaimFencesOlderOne() {
    claim(5, "a");
    commit(at(5, 40));
    assertThat(claim(7, "b").after().processed().offset()).isEqualTo(40);
    GroupOutcome late = commit(at(5, 60));
    assertThat(late.error()).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(late.text()).contains("billing", "epoch 5", "epoch 7", "member b");
    assertThat(claim(6, "a").error()).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(claim(7, "a").error()).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(now().processed().offset()).isEqualTo(40);
  }

  @Test
  void claimIsIdempotent() {
    claim(5, "a");
    commit(at(5, 40));
    GroupOutcome again = claim(5, "a");
    assertThat(again.accepted()).isTrue();
    assertThat(again.after().processed().offset()).isEqualTo(40);
  }

  @Test
  void processedOffsetsShrinkOnlyOnRewind() {
    claim(5, "a");
    commit(at(5, 40, 45L, 50L));
    commit(at(5, 30));
    assertThat(now().processed()).isEqualTo(ProcessedOffsets.of(40, List.of(45L, 50L)));
    commit(at(5, 45));
    assertThat(now().processed()).isEqualTo(ProcessedOffsets.upTo(50));
    commit(at(5, 20).setRewind(true));
    assertThat(now().processed()).isEqualTo(ProcessedOffsets.upTo(20));
  }

  @Test
  void aCommitNeedsItsClaim() {
    assertThat(commit(at(5, 40)).error()).isEqualTo(ErrorCode.NOT_CLAIMED);
    claim(5, "a");
    assertThat(commit(at(6, 40)).error()).isEqualTo(ErrorCode.NOT_CLAIMED);
    assertThat(commit(at(4, 40)).error()).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(now().processed().offset()).isEqualTo(LOG_START);
  }

  @Test
  void aReleaseEndsTheClaimAndCanBeSentTwice() {
    claim(5, "a");
    commit(at(5, 40).setRelease(true));
    assertThat(now().held()).isFalse();
    assertThat(commit(at(5, 40).setRelease(true)).accepted()).isTrue();
    assertThat(commit(at(5, 41)).error()).isEqualTo(ErrorCode.NOT_CLAIMED);
    assertThat(commit(at(5, 30).setRewind(true)).error()).isEqualTo(ErrorCode.NOT_CLAIMED);
    assertThat(now().processed().offset()).isEqualTo(40);
    claim(5, "a");
    assertThat(commit(at(5, 41)).accepted()).isTrue();
  }

  @Test
  void rejectsCommitAboveHighWatermark() {
    claim(5, "a");
    assertThat(commit(at(5, END)).accepted()).isTrue();
    GroupOutcome beyond = commit(at(5, END + 1));
    assertThat(beyond.error()).isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    assertThat(beyond.text()).contains("101", "100");
    assertThat(commit(at(5, 50, END, END + 1)).error()).isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
  }

  @Test
  void adminCommitRequiresInactiveGroupOrFence() {
    assertThat(commit(at(0, 30)).accepted()).isTrue();
    claim(5, "a");
    GroupOutcome rejected = commit(at(0, 50));
    assertThat(rejected.error()).isEqualTo(ErrorCode.GROUP_ACTIVE);
    assertThat(rejected.text()).contains("member a", "claim 5");
    assertThat(commit(at(0, 20).setFenceEpoch(4)).error()).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(commit(at(0, 20).setFenceEpoch(5)).error()).isEqualTo(ErrorCode.GROUP_ACTIVE);
    assertThat(commit(at(0, 20).setFenceEpoch(8).setRewind(true)).accepted()).isTrue();
    assertThat(now().processed().offset()).isEqualTo(20);
    assertThat(now().held()).isFalse();
    assertThat(commit(at(5, 60)).error()).isEqualTo(ErrorCode.CLAIM_FENCED);
    // A retry succeeds if no claim came in between.
    assertThat(commit(at(0, 20).setFenceEpoch(8).setRewind(true)).accepted()).isTrue();
    assertThat(claim(7, "late").error()).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(claim(9, "b").after().processed().offset()).isEqualTo(20);
  }

  @Test
  void lateCommandsDoNotReviveDeletedGroup() {
    claim(5, "a");
    commit(at(5, 40));
    assertThat(erase(4).error()).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(erase(6).accepted()).isTrue();
    assertThat(now().processed()).isNull();
    assertThat(table.names()).isEmpty();
    assertThat(commit(at(5, 60)).error()).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(claim(5, "a").error()).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(erase(6).accepted()).isTrue();
    assertThat(claim(7, "b", StartPolicy.START_EARLIEST).after().processed().offset())
        .isEqualTo(LOG_START);
    assertThat(table.names()).containsExactly("billing");
  }

  @Test
  void fencesOfDeletedGroupsAreBounded() {
    for (int i = 1; i <= 1000 + 3; i++) {
      table.apply(
          GroupCommand.newBuilder()
              .setGroup("g" + i)
              .setErase(EraseCommand.newBuilder().setFenceEpoch(i))
              .build(),
          0,
          0,
          0);
    }
    assertThat(table.toImage().size()).isEqualTo(1000);
    assertThat(table.get("g3")).isNull();
    assertThat(table.get("g4")).isNotNull();
  }

  @Test
  void rejectsMalformedCommandsAndThrowsOnUnknownOnes() {
    claim(5, "a");
    assertThat(commit(at(5, 40, 30L, 50L)).error()).isEqualTo(ErrorCode.MALFORMED_REQUEST);
    assertThatThrownBy(() -> apply(GroupCommand.newBuilder()))
        .isInstanceOf(UnknownControlEntryException.class)
        .hasMessageContaining("upgrade this broker");
    GroupCommand newer =
        GroupCommand.newBuilder()
            .setGroup("new")
            .setClaim(ClaimCommand.newBuilder().setEpoch(9).setMember("m").setStartValue(77))
            .build();
    assertThatThrownBy(() -> table.apply(newer, LOG_START, END, END))
        .isInstanceOf(UnknownControlEntryException.class);
    assertThat(table.get("new")).isNull();
  }

  @Test
  void restoresTableAndHeapUsageFromImage() {
    claim(5, "a");
    commit(at(5, 40, 45L, 50L).setMetadata("note").setTimeMillis(77));
    table.apply(
        GroupCommand.newBuilder()
            .setGroup("audit")
            .setErase(EraseCommand.newBuilder().setFenceEpoch(9))
            .build(),
        0,
        END,
        END);
    Quota copied = new Quota(Limit.OFFSET_MEMORY, 1); // State above the limit still opens.
    ConsumerGroupTable copy = new ConsumerGroupTable(copied);
    copy.restore(table.toImage());
    assertThat(copy.toImage()).isEqualTo(table.toImage());
    assertThat(copy.get("billing")).isEqualTo(now());
    assertThat(copied.total().used()).isEqualTo(memory.total().used()).isPositive();
    copy.discard();
    copy.discard();
    assertThat(copied.total().used()).isZero();
  }

  @Test
  void expiryKeepsAnOffsetThatWasCommittedAfterItsCutoff() {
    commit(at(0, 20).setTimeMillis(1001));
    var erase = EraseCommand.newBuilder().setFenceEpoch(9).setUnlessCommittedAfterMillis(1000);
    assertThat(apply(GroupCommand.newBuilder().setErase(erase)).accepted()).isFalse();
    assertThat(now().processed().offset()).isEqualTo(20);

    apply(GroupCommand.newBuilder().setErase(erase.setUnlessCommittedAfterMillis(1001)));
    assertThat(table.names()).isEmpty();
  }
}
