package io.millrace.tools.where;

import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.internal.admin.Conversions;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.OffsetFetchResult;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The delivery state of one record in one group, as the partition's leader reports it.
 *
 * @param member the consumer that holds the record or its partition, or null
 * @param attempts the number of deliveries, or null if unknown
 * @param dueAt when a delay or a lease ends, or null
 * @param detail a one-line explanation
 */
record DeliveryStatus(
    String group,
    State state,
    @Nullable String member,
    @Nullable Integer attempts,
    @Nullable Instant dueAt,
    String detail) {

  enum State {
    WAITING,
    DELAYED,
    BLOCKED,
    IN_FLIGHT,
    /** The partition has an owner, but the leader does not know what it has fetched. */
    WAITING_OR_IN_FLIGHT,
    COMMITTED,
    /** A queue is done with the record. It does not store the reason. */
    FINISHED,
    /** The record has failed and is still in its queue. */
    DEAD,
    DEAD_LETTER,
    REMOVED,
    /** The record's transaction has aborted. */
    ABORTED
  }

  /** Translates the state that the leader keeps for a queue. */
  static DeliveryStatus of(String queue, QueueAdmin.RecordStatus record) {
    return switch (record.state()) {
      case ABSENT, READY -> of(queue, record, State.WAITING, "ready for a consumer");
      case IN_FLIGHT -> of(queue, record, State.IN_FLIGHT, "leased");
      case DELAYED ->
          of(
              queue,
              record,
              State.DELAYED,
              record.attempts() > 0 ? "waits for a retry" : "not due yet");
      case BLOCKED -> of(queue, record, State.BLOCKED, "waits for an earlier record with its key");
      case DEAD -> of(queue, record, State.DEAD, record.reason());
      case FINISHED ->
          of(
              queue,
              record,
              State.FINISHED,
              "acknowledged, filtered, deduplicated, expired or purged");
    };
  }

  private static DeliveryStatus of(
      String queue, QueueAdmin.RecordStatus record, State state, String detail) {
    String consumer = record.consumer().isEmpty() ? null : record.consumer();
    Integer attempts = state == State.FINISHED ? null : record.attempts();
    return new DeliveryStatus(
        queue, state, consumer, attempts, record.until().orElse(null), detail);
  }

  /** Derives the state from a consumer group's offsets. */
  static DeliveryStatus of(OffsetFetchResult offsets, long offset) {
    if (offsets.getCommitted() && Conversions.committed(offsets).isProcessed(offset)) {
      String detail =
          offset < offsets.getLogStartOffset()
              ? "processed, or skipped after retention deleted it"
              : "processed; the committed offset is " + offsets.getOffset();
      return of(offsets, State.COMMITTED, null, detail);
    }
    if (offset < offsets.getLogStartOffset()) {
      String lost = Formats.count(offsets.getRecordsLost(), "record");
      return of(offsets, State.REMOVED, null, "deleted unprocessed; the group lost " + lost);
    }
    String owner = offsets.getHolder();
    if (owner.isEmpty()) {
      return of(offsets, State.WAITING, null, "no member owns the partition");
    }
    if (offsets.getSentEnd() < 0) {
      return of(offsets, State.WAITING_OR_IN_FLIGHT, owner, "no fetch from the current leader yet");
    }
    return offset < offsets.getSentEnd()
        ? of(offsets, State.IN_FLIGHT, owner, "sent and not committed yet")
        : of(offsets, State.WAITING, owner, "the next offset to send is " + offsets.getSentEnd());
  }

  private static DeliveryStatus of(
      OffsetFetchResult offsets, State state, @Nullable String member, String detail) {
    return new DeliveryStatus(offsets.getGroup(), state, member, null, null, detail);
  }

  /** Adds the owner's notes that concern the record or its key, which may be null. */
  DeliveryStatus withNotes(
      List<MemberNote> notes, OffsetFetchResult offsets, long offset, byte @Nullable [] key) {
    DeliveryStatus status = this;
    for (MemberNote note : notes) {
      boolean here =
          note.getTopicId().equals(offsets.getTopicId())
              && note.getPartition() == offsets.getPartition();
      boolean sameKey = !note.getKey().isEmpty() && Arrays.equals(note.getKey().toByteArray(), key);
      String text = note.getText() + ", for " + Formats.millis(note.getSinceMillis());
      if (note.getTopicId().isEmpty()
          || (here && (note.getOffset() < 0 || note.getOffset() == offset))) {
        status = status.withDetail(text);
      } else if (here && sameKey && note.getOffset() < offset) {
        status =
            status.withDetail(
                "blocked by offset " + note.getOffset() + " with the same key: " + text);
      }
    }
    return status;
  }

  /**
   * Refines the state of a committed or finished record with its dead letter, which may be null.
   */
  DeliveryStatus withCopy(DeadLetterSearch.@Nullable Copy copy, boolean searchComplete) {
    if (copy == null) {
      return searchComplete ? this : withDetail("a dead letter is not ruled out");
    }
    if (!copy.isOpen()) {
      return withDetail("its dead letter was redriven or purged");
    }
    String reason = Objects.toString(copy.headers().reason(), "").lines().findFirst().orElse("");
    return new DeliveryStatus(
        group, State.DEAD_LETTER, null, copy.headers().attempts(), null, reason);
  }

  /** Replaces the state of an aborted record, which offsets show as waiting or processed. */
  DeliveryStatus aborted() {
    return new DeliveryStatus(
        group,
        State.ABORTED,
        null,
        null,
        null,
        "its transaction aborted, or a partial restore left it out; it is never delivered");
  }

  private DeliveryStatus withDetail(String more) {
    return new DeliveryStatus(group, state, member, attempts, dueAt, detail + "; " + more);
  }
}
