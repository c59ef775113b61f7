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
import io.millrace.tools.where.DeliveryStatus.State;
import java.util.List;
import org.junit.jupiter.api.Test;

class DeliveryStatusTest {

  private static final ByteString TOPIC_ID = ByteString.copyFrom(new byte[16]);

  /** Committed 10, processed 15 and 16, log from 5, claim 8 of m1. */
  private static OffsetFetchResult.Builder offsets() {
    return OffsetFetchResult.newBuilder()
        .setTopicId(TOPIC_ID)
        .setGroup("billing")
        .setCommitted(true)
        .setOffset(10)
        .addProcessed(OffsetRange.newBuilder().setFirst(15).setEnd(17))
        .setLogStartOffset(5)
        .setHighWatermark(40)
        .setFenceEpoch(8)
        .setHolder("m1")
        .setSentEnd(20);
  }

  private static DeliveryStatus.Query query(long offset) {
    return new DeliveryStatus.Query(
        new RecordLocation("orders", 0, offset), "k".getBytes(UTF_8), 0);
  }

  private static DeliveryStatus of(
      long offset, OffsetFetchResult.Builder offsets, RecordCopy... copies) {
    return DeliveryStatus.of(query(offset), offsets.build(), null, List.of(copies), true);
  }

  private static RecordCopy copy(int stage, boolean open, long dueMillis) {
    String topic = stage == 0 ? "orders.billing.dlq" : "orders.billing.retry-" + stage;
    long failedAt = 1000L * (stage == 0 ? 10 : stage);
    return new RecordCopy(
        new RecordLocation(topic, 0, 3),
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
  void processedRecordIsCommitted() {
    DeliveryStatus below = of(9, offsets());
    assertThat(below.state()).isEqualTo(State.COMMITTED);
    assertThat(below.detail()).isEqualTo("below the committed offset 10");
    assertThat(below.member()).isNull();
    DeliveryStatus inRange = of(16, offsets());
    assertThat(inRange.state()).isEqualTo(State.COMMITTED);
    assertThat(inRange.detail())
        .isEqualTo("in the processed range 15 to 16 above the committed offset 10");
    assertThat(of(14, offsets()).state()).isEqualTo(State.IN_FLIGHT);
    assertThat(of(17, offsets()).state()).isEqualTo(State.IN_FLIGHT);
  }

  @Test
  void reportsIncompleteSearch() {
    DeliveryStatus location =
        DeliveryStatus.of(query(9), offsets().build(), null, List.of(), false);
    assertThat(location.state()).isEqualTo(State.COMMITTED);
    assertThat(location.detail()).contains("is not ruled out");
    RecordCopy open = copy(1, true, 77);
    assertThat(DeliveryStatus.of(query(9), offsets().build(), null, List.of(open), false).state())
        .isEqualTo(State.RETRY_DUE);
  }

  @Test
  void recordSentUnderCurrentClaimIsInFlight() {
    DeliveryStatus last = of(19, offsets());
    assertThat(last.state()).isEqualTo(State.IN_FLIGHT);
    assertThat(last.member()).isEqualTo("m1");
    assertThat(last.detail()).contains("claim 8", "not committed");
    DeliveryStatus next = of(20, offsets());
    assertThat(next.state()).isEqualTo(State.WAITING);
    assertThat(next.detail()).contains("sent up to offset 19 under claim 8");
  }

  @Test
  void stateIsAmbiguousBeforeFirstFetch() {
    DeliveryStatus location = of(19, offsets().setSentEnd(-1));
    assertThat(location.state()).isEqualTo(State.WAITING_OR_IN_FLIGHT);
    assertThat(location.member()).isEqualTo("m1");
    assertThat(location.detail()).contains("has not fetched");
  }

  @Test
  void recordWithoutOwnerIsWaiting() {
    DeliveryStatus location = of(19, offsets().setHolder("").setSentEnd(-1));
    assertThat(location.state()).isEqualTo(State.WAITING);
    assertThat(location.member()).isNull();
    assertThat(location.detail()).isEqualTo("no member owns the partition");
  }

  @Test
  void deletedUnprocessedRecordIsRemoved() {
    OffsetFetchResult.Builder offsets = offsets().setLogStartOffset(30).setRecordsLost(18);
    DeliveryStatus lost = of(25, offsets);
    assertThat(lost.state()).isEqualTo(State.REMOVED);
    assertThat(lost.detail()).contains("log start offset 30", "the group lost", "18 records");
    assertThat(of(16, offsets).state()).isEqualTo(State.COMMITTED);
  }

  @Test
  void pendingCopyDeterminesState() {
    DeliveryStatus retry = of(7, offsets(), copy(1, false, 5), copy(2, true, 5555));
    assertThat(retry.state()).isEqualTo(State.RETRY_DUE);
    assertThat(retry.dueMillis()).isEqualTo(5555);
    assertThat(retry.copy().location()).hasToString("orders.billing.retry-2/0/3");
    assertThat(retry.detail()).isEqualTo("failed after 4 attempts: boom");
    DeliveryStatus dead = of(7, offsets(), copy(1, false, 5), copy(0, true, 0));
    assertThat(dead.state()).isEqualTo(State.DEAD_LETTER);
    assertThat(dead.copy().location()).hasToString("orders.billing.dlq/0/3");
    // An unknown outcome can leave two copies. The retry takes precedence.
    DeliveryStatus both = of(7, offsets(), copy(0, true, 0), copy(1, true, 8));
    assertThat(both.state()).isEqualTo(State.RETRY_DUE);
    assertThat(both.detail()).contains("other pending copies: orders.billing.dlq/0/3");
  }

  @Test
  void resolvedCopiesLeaveRecordCommitted() {
    DeliveryStatus handled = of(7, offsets(), copy(1, false, 5));
    assertThat(handled.state()).isEqualTo(State.COMMITTED);
    assertThat(handled.detail()).contains("orders.billing.retry-1/0/3 is also processed");
    DeliveryStatus redriven = of(7, offsets(), copy(0, false, 0), copy(1, false, 5));
    assertThat(redriven.state()).isEqualTo(State.COMMITTED);
    assertThat(redriven.detail())
        .contains("dead letter orders.billing.dlq/0/3 was redriven or purged");
  }

  @Test
  void retryRecordReportsItsDueTime() {
    var location = new RecordLocation("orders.billing.retry-1", 0, 30);
    DeliveryStatus due =
        DeliveryStatus.of(
            new DeliveryStatus.Query(location, null, 9999),
            offsets().build(),
            null,
            List.of(),
            true);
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
  void includesMemberNotesForRecordAndKey() {
    GroupMemberInfo holder =
        GroupMemberInfo.newBuilder()
            .setMember("m1")
            .setHeartbeatAgeMillis(120)
            .addNotes(note(18, "k", "handling"))
            .addNotes(note(12, "k", "key paused"))
            .addNotes(note(13, "other", "key paused"))
            .addNotes(note(18, "k", "elsewhere").setPartition(1))
            .build();
    DeliveryStatus location =
        DeliveryStatus.of(query(18), offsets().build(), holder, List.of(), true);
    assertThat(location.detail())
        .contains(
            "last heartbeat 120 ms ago",
            "; handling, for 2.0 s",
            "blocked by offset 12 with the same key: key paused, for 2.0 s")
        .doesNotContain("offset 13", "elsewhere");
  }

  @Test
  void namesAssignedMemberBeforeClaim() {
    DeliveryStatus location = DeliveryStatus.unclaimed("billing", "m2");
    assertThat(location.state()).isEqualTo(State.WAITING);
    assertThat(location.member()).isEqualTo("m2");
    assertThat(location.detail()).contains("not claimed yet");
  }
}
