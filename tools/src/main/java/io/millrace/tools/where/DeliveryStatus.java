package io.millrace.tools.where;

import io.millrace.client.internal.inspect.Formats;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.OffsetRange;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * The delivery state of one record for one consumer group.
 *
 * @param member the partition's owner if the record is unprocessed, or null
 * @param dueMillis the epoch time of the next retry, or 0
 * @param copy the retry or dead-letter copy that determines the state, or null
 * @param detail a one-line explanation
 */
record DeliveryStatus(
    String group, State state, String member, long dueMillis, RecordCopy copy, String detail) {

  enum State {
    WAITING("waiting"),
    IN_FLIGHT("in flight"),
    /** The partition has an owner, but the leader does not know what it has fetched. */
    WAITING_OR_IN_FLIGHT("waiting or in flight"),
    COMMITTED("committed"),
    RETRY_DUE("retry due"),
    DEAD_LETTER("dead letter"),
    REMOVED("removed");

    private final String description;

    State(String description) {
      this.description = description;
    }

    String description() {
      return description;
    }
  }

  /**
   * The record to locate.
   *
   * @param key null if the record has no key or was deleted
   * @param ownDueMillis the due time if the record is itself in a retry topic, or 0
   */
  record Query(RecordLocation location, byte[] key, long ownDueMillis) {}

  /**
   * Determines the state.
   *
   * @param offsets the group's offsets in the record's partition
   * @param holder the partition's owner, or null if unknown
   * @param copies the group's copies of the record
   * @param searched whether the search for copies was complete
   */
  static DeliveryStatus of(
      Query query,
      OffsetFetchResult offsets,
      GroupMemberInfo holder,
      List<RecordCopy> copies,
      boolean searched) {
    return isProcessed(offsets, query.location().offset())
        ? processed(query, offsets, copies, searched)
        : notProcessed(query, offsets, holder);
  }

  /** Returns the state for a partition that is assigned but not yet claimed. */
  static DeliveryStatus unclaimed(String group, String member) {
    return new DeliveryStatus(
        group, State.WAITING, member, 0, null, "assigned to this member but not claimed yet");
  }

  static boolean isProcessed(OffsetFetchResult offsets, long offset) {
    return offsets.getCommitted()
        && (offset < offsets.getOffset() || rangeOf(offsets, offset) != null);
  }

  private static OffsetRange rangeOf(OffsetFetchResult offsets, long offset) {
    return offsets.getProcessedList().stream()
        .filter(range -> range.getFirst() <= offset && offset < range.getEnd())
        .findFirst()
        .orElse(null);
  }

  private static DeliveryStatus processed(
      Query query, OffsetFetchResult offsets, List<RecordCopy> copies, boolean searched) {
    // A pending retry takes precedence, because it will be processed in any case.
    Optional<RecordCopy> open =
        copies.stream()
            .filter(RecordCopy::isPending)
            .max(Comparator.comparing((RecordCopy c) -> !c.isDeadLetter()).thenComparing(newest()));
    if (open.isPresent()) {
      RecordCopy copy = open.get();
      return new DeliveryStatus(
          offsets.getGroup(),
          copy.isDeadLetter() ? State.DEAD_LETTER : State.RETRY_DUE,
          null,
          copy.isDeadLetter() ? 0 : copy.headers().dueMillis(),
          copy,
          failures(copy) + others(copies, copy));
    }
    String detail = committedDetail(query, offsets);
    Optional<RecordCopy> last = copies.stream().max(newest());
    if (last.isPresent()) {
      detail +=
          last.get().isDeadLetter()
              ? "; its dead letter " + last.get().location() + " was redriven or purged"
              : "; its copy " + last.get().location() + " is also processed";
    } else if (!searched) {
      detail += "; a retry or dead-letter copy is not ruled out";
    }
    return new DeliveryStatus(
        offsets.getGroup(), State.COMMITTED, null, 0, last.orElse(null), detail);
  }

  private static Comparator<RecordCopy> newest() {
    return Comparator.comparingLong((RecordCopy c) -> c.headers().lastFailureMillis())
        .thenComparing(RecordCopy::isDeadLetter)
        .thenComparingInt(RecordCopy::stage)
        .thenComparingLong(c -> c.location().offset());
  }

  private static String failures(RecordCopy copy) {
    String reason = copy.headers().reason();
    return "failed after "
        + Formats.count(copy.headers().attempts(), "attempt")
        + (reason == null ? "" : ": " + reason.lines().findFirst().orElse(""));
  }

  private static String others(List<RecordCopy> copies, RecordCopy shown) {
    List<String> open =
        copies.stream()
            .filter(copy -> copy.isPending() && copy != shown)
            .map(copy -> copy.location().toString())
            .toList();
    return open.isEmpty() ? "" : "; other pending copies: " + String.join(", ", open);
  }

  private static String committedDetail(Query query, OffsetFetchResult offsets) {
    long offset = query.location().offset();
    if (offset < offsets.getLogStartOffset()) {
      return "below the committed offset "
          + offsets.getOffset()
          + " and the log start offset "
          + offsets.getLogStartOffset()
          + "; the record was either processed or lost to retention";
    }
    OffsetRange range = offset < offsets.getOffset() ? null : rangeOf(offsets, offset);
    return range == null
        ? "below the committed offset " + offsets.getOffset()
        : "in the processed range "
            + range.getFirst()
            + " to "
            + (range.getEnd() - 1)
            + " above the committed offset "
            + offsets.getOffset();
  }

  private static DeliveryStatus notProcessed(
      Query query, OffsetFetchResult offsets, GroupMemberInfo holder) {
    long offset = query.location().offset();
    String group = offsets.getGroup();
    if (offset < offsets.getLogStartOffset()) {
      return new DeliveryStatus(
          group,
          State.REMOVED,
          null,
          0,
          null,
          "below the log start offset "
              + offsets.getLogStartOffset()
              + " and never processed; the group lost "
              + Formats.count(offsets.getRecordsLost(), "record")
              + " in this partition");
    }
    State state = stateOf(offsets, offset);
    List<String> detail = new ArrayList<>();
    detail.add(
        switch (state) {
          case IN_FLIGHT ->
              "sent under claim " + offsets.getFenceEpoch() + " and not committed yet";
          case WAITING_OR_IN_FLIGHT ->
              "the partition is owned under claim "
                  + offsets.getFenceEpoch()
                  + ", but its owner has not fetched from the current leader";
          default ->
              offsets.getHolder().isEmpty()
                  ? "no member owns the partition"
                  : "records were sent up to offset "
                      + (offsets.getSentEnd() - 1)
                      + " under claim "
                      + offsets.getFenceEpoch();
        });
    if (holder != null && holder.getHeartbeatAgeMillis() >= 0) {
      detail.add("last heartbeat " + Formats.millis(holder.getHeartbeatAgeMillis()) + " ago");
    }
    addNotes(query, offsets, holder, detail);
    boolean retry = query.ownDueMillis() > 0;
    return new DeliveryStatus(
        group,
        retry && state == State.WAITING ? State.RETRY_DUE : state,
        offsets.getHolder().isEmpty() ? null : offsets.getHolder(),
        query.ownDueMillis(),
        null,
        String.join("; ", detail));
  }

  private static State stateOf(OffsetFetchResult offsets, long offset) {
    if (offsets.getHolder().isEmpty()) {
      return State.WAITING;
    }
    if (offsets.getSentEnd() < 0) {
      return State.WAITING_OR_IN_FLIGHT;
    }
    return offset < offsets.getSentEnd() ? State.IN_FLIGHT : State.WAITING;
  }

  private static void addNotes(
      Query query, OffsetFetchResult offsets, GroupMemberInfo holder, List<String> detail) {
    if (holder == null) {
      return;
    }
    for (MemberNote note : holder.getNotesList()) {
      boolean here =
          note.getTopicId().equals(offsets.getTopicId())
              && note.getPartition() == offsets.getPartition();
      boolean general = note.getTopicId().isEmpty() || here && note.getOffset() < 0;
      boolean itself = note.getOffset() == query.location().offset();
      boolean blockedByKey =
          note.getOffset() < query.location().offset()
              && !note.getKey().isEmpty()
              && Arrays.equals(note.getKey().toByteArray(), query.key());
      if (general || here && (itself || blockedByKey)) {
        detail.add(
            (general || itself
                    ? ""
                    : "blocked by offset " + note.getOffset() + " with the same key: ")
                + note.getText()
                + ", for "
                + Formats.millis(note.getSinceMillis()));
      }
    }
  }
}
