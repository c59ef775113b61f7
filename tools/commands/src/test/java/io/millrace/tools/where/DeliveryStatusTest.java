package io.millrace.tools.where;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.tools.where.DeliveryStatus.State;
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

  private static DeliveryStatus of(long offset, OffsetFetchResult.Builder offsets) {
    return DeliveryStatus.of(offsets.build(), offset);
  }

  @Test
  void processedRecordIsCommitted() {
    DeliveryStatus below = of(9, offsets());
    assertThat(below.state()).isEqualTo(State.COMMITTED);
    assertThat(below.detail()).isEqualTo("processed; the committed offset is 10");
    assertThat(below.member()).isNull();
    DeliveryStatus inRange = of(16, offsets());
    assertThat(inRange.state()).isEqualTo(State.COMMITTED);
    assertThat(of(14, offsets()).state()).isEqualTo(State.IN_FLIGHT);
    assertThat(of(17, offsets()).state()).isEqualTo(State.IN_FLIGHT);
  }

  @Test
  void recordSentUnderCurrentClaimIsInFlight() {
    DeliveryStatus last = of(19, offsets());
    assertThat(last.state()).isEqualTo(State.IN_FLIGHT);
    assertThat(last.member()).isEqualTo("m1");
    assertThat(last.detail()).contains("not committed");
    DeliveryStatus next = of(20, offsets());
    assertThat(next.state()).isEqualTo(State.WAITING);
    assertThat(next.detail()).contains("the next offset to send is 20");
  }

  @Test
  void stateIsAmbiguousBeforeFirstFetch() {
    DeliveryStatus location = of(19, offsets().setSentEnd(-1));
    assertThat(location.state()).isEqualTo(State.WAITING_OR_IN_FLIGHT);
    assertThat(location.member()).isEqualTo("m1");
    assertThat(location.detail()).contains("no fetch");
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
    assertThat(lost.detail()).contains("the group lost", "18 records");
    assertThat(of(16, offsets).state()).isEqualTo(State.COMMITTED);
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
            .addNotes(note(18, "k", "handling"))
            .addNotes(note(12, "k", "slow"))
            .addNotes(note(13, "other", "slow"))
            .addNotes(note(18, "k", "elsewhere").setPartition(1))
            .build();
    DeliveryStatus location =
        of(18, offsets())
            .withNotes(holder.getNotesList(), offsets().build(), 18, "k".getBytes(UTF_8));
    assertThat(location.detail())
        .contains(
            "; handling, for 2.0 s", "blocked by offset 12 with the same key: slow, for 2.0 s")
        .doesNotContain("offset 13", "elsewhere");
  }
}
