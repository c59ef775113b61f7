package io.millrace.tools.where;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.tools.where.GroupPlace.State;
import java.util.List;
import org.junit.jupiter.api.Test;

/** What is said of a record, from what is known. */
class GroupPlaceTest {

  private static final ByteString TOPIC_ID = ByteString.copyFrom(new byte[16]);

  /** Committed 10, processed 15 and 16, log from 5, claim 8 of m1. */
  private static OffsetFetchResult.Builder at() {
    return OffsetFetchResult.newBuilder()
        .setTopicId(TOPIC_ID)
        .setGroup("billing")
        .setCommitted(true)
        .setOffset(10)
        .addProcessed(OffsetRange.newBuilder().setFirst(15).setEnd(17))
        .setLogStart(5)
        .setCommittedEnd(40)
        .setFenceEpoch(8)
        .setHolder("m1")
        .setSentEnd(20);
  }

  private static GroupPlace.Asked asked(long offset) {
    return new GroupPlace.Asked(new RecordPlace("orders", 0, offset), "k".getBytes(UTF_8), 0);
  }

  private static GroupPlace of(long offset, OffsetFetchResult.Builder at, RecordCopy... copies) {
    return GroupPlace.of(asked(offset), at.build(), null, List.of(copies), true);
  }

  private static RecordCopy copy(int stage, boolean open, long dueMillis) {
    String topic = stage == 0 ? "orders.billing.dlq" : "orders.billing.retry-" + stage;
    long failedAt = 1000L * (stage == 0 ? 10 : stage);
    return new RecordCopy(
        new RecordPlace(topic, 0, 3),
        stage,
        open,
        new FailureHeaders(
            "orders",
            0,
            7,
            1,
            "billing",
            stage,
            4,
            FailureKind.UNKNOWN,
            "boom\nat x",
            null,
            900,
            failedAt,
            dueMillis));
  }

  @Test
  void whatIsProcessedIsCommittedAndSaidWhereThatStands() {
    GroupPlace below = of(9, at());
    assertThat(below.state()).isEqualTo(State.COMMITTED);
    assertThat(below.detail()).isEqualTo("below the committed offset 10");
    assertThat(below.member()).isNull();
    GroupPlace inRange = of(16, at());
    assertThat(inRange.state()).isEqualTo(State.COMMITTED);
    assertThat(inRange.detail())
        .isEqualTo("in the processed range 15 to 16 above the committed offset 10");
    assertThat(of(14, at()).state()).isEqualTo(State.IN_FLIGHT);
    assertThat(of(17, at()).state()).isEqualTo(State.IN_FLIGHT);
  }

  @Test
  void aSearchThatEndedEarlyRulesNothingOut() {
    GroupPlace place = GroupPlace.of(asked(9), at().build(), null, List.of(), false);
    assertThat(place.state()).isEqualTo(State.COMMITTED);
    assertThat(place.detail()).contains("is not ruled out");
    RecordCopy open = copy(1, true, 77);
    assertThat(GroupPlace.of(asked(9), at().build(), null, List.of(open), false).state())
        .isEqualTo(State.RETRY_DUE);
  }

  @Test
  void inFlightIsWhatWasSentUnderTheClaimInForceAndNoMore() {
    GroupPlace last = of(19, at());
    assertThat(last.state()).isEqualTo(State.IN_FLIGHT);
    assertThat(last.member()).isEqualTo("m1");
    assertThat(last.detail()).contains("claim 8", "not committed");
    GroupPlace next = of(20, at());
    assertThat(next.state()).isEqualTo(State.WAITING);
    assertThat(next.detail()).contains("sent up to offset 19 under claim 8");
  }

  @Test
  void aLeaderThatHasSeenNoFetchSaysThatItDoesNotKnow() {
    GroupPlace place = of(19, at().setSentEnd(-1));
    assertThat(place.state()).isEqualTo(State.WAITING_OR_IN_FLIGHT);
    assertThat(place.member()).isEqualTo("m1");
    assertThat(place.detail()).contains("has had no fetch");
  }

  @Test
  void withoutAHolderItWaits() {
    GroupPlace place = of(19, at().setHolder("").setSentEnd(-1));
    assertThat(place.state()).isEqualTo(State.WAITING);
    assertThat(place.member()).isNull();
    assertThat(place.detail()).isEqualTo("nobody holds the partition");
  }

  @Test
  void belowTheLogStartItIsRemovedUnlessItWasProcessed() {
    OffsetFetchResult.Builder at = at().setLogStart(30).setRecordsLost(18);
    GroupPlace lost = of(25, at);
    assertThat(lost.state()).isEqualTo(State.REMOVED);
    assertThat(lost.detail()).contains("log start 30", "lost to this group", "18 records");
    assertThat(of(16, at).state()).isEqualTo(State.COMMITTED);
  }

  @Test
  void anOpenCopySaysWhereTheRecordIsNow() {
    GroupPlace retry = of(7, at(), copy(1, false, 5), copy(2, true, 5555));
    assertThat(retry.state()).isEqualTo(State.RETRY_DUE);
    assertThat(retry.dueMillis()).isEqualTo(5555);
    assertThat(retry.copy().place()).hasToString("orders.billing.retry-2/0/3");
    assertThat(retry.detail()).isEqualTo("failed after 4 attempts: boom");
    GroupPlace dead = of(7, at(), copy(1, false, 5), copy(0, true, 0));
    assertThat(dead.state()).isEqualTo(State.DEAD_LETTER);
    assertThat(dead.copy().place()).hasToString("orders.billing.dlq/0/3");
    // A copy whose outcome was unknown may be there twice: what will be handled goes first.
    GroupPlace both = of(7, at(), copy(0, true, 0), copy(1, true, 8));
    assertThat(both.state()).isEqualTo(State.RETRY_DUE);
    assertThat(both.detail()).contains("open copies too: orders.billing.dlq/0/3");
  }

  @Test
  void copiesThatAreDealtWithLeaveItCommitted() {
    GroupPlace handled = of(7, at(), copy(1, false, 5));
    assertThat(handled.state()).isEqualTo(State.COMMITTED);
    assertThat(handled.detail()).contains("orders.billing.retry-1/0/3 is processed too");
    GroupPlace redriven = of(7, at(), copy(0, false, 0), copy(1, false, 5));
    assertThat(redriven.state()).isEqualTo(State.COMMITTED);
    assertThat(redriven.detail())
        .contains("dead letter orders.billing.dlq/0/3 was redriven or purged");
  }

  @Test
  void aRecordOfARetryTopicIsDueWhenItSays() {
    var place = new RecordPlace("orders.billing.retry-1", 0, 30);
    GroupPlace due =
        GroupPlace.of(new GroupPlace.Asked(place, null, 9999), at().build(), null, List.of(), true);
    assertThat(due.state()).isEqualTo(State.RETRY_DUE);
    assertThat(due.dueMillis()).isEqualTo(9999);
  }

  private static MemberNote.Builder note(long offset, String key, String text) {
    return MemberNote.newBuilder()
        .setTopicId(TOPIC_ID)
        .setOffset(offset)
        .setKey(ByteString.copyFromUtf8(key))
        .setSinceMillis(2_000)
        .setText(text);
  }

  @Test
  void whatTheMemberSaysOfTheRecordOrItsKeyIsTold() {
    GroupMemberInfo holder =
        GroupMemberInfo.newBuilder()
            .setMember("m1")
            .setSilentMillis(120)
            .addNotes(note(18, "k", "handling"))
            .addNotes(note(12, "k", "key paused"))
            .addNotes(note(13, "other", "key paused"))
            .addNotes(note(18, "k", "elsewhere").setPartition(1))
            .build();
    GroupPlace place = GroupPlace.of(asked(18), at().build(), holder, List.of(), true);
    assertThat(place.detail())
        .contains(
            "last heard of 120 ms ago",
            "; handling, for 2.0 s",
            "behind offset 12 of its key: key paused, for 2.0 s")
        .doesNotContain("offset 13", "elsewhere");
  }

  @Test
  void anAssignedMemberThatHasNotClaimedYetIsNamed() {
    GroupPlace place = GroupPlace.unclaimed("billing", "m2");
    assertThat(place.state()).isEqualTo(State.WAITING);
    assertThat(place.member()).isEqualTo("m2");
    assertThat(place.detail()).contains("neither claimed nor committed");
  }
}
