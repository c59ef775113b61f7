package io.millrace.tools.where;

import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.tools.cli.Formats;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Where one record is for one group, from what the leader of its partition, the coordinator and the
 * search for copies told; nothing that none of them knows.
 *
 * @param member that holds the partition, when that matters; null = nobody, or it does not
 * @param dueMillis of a retry, since 1970; 0 = none, or at once
 * @param copy that makes the state; null = none
 * @param detail for people, one line
 */
record DeliveryStatus(
    String group, State state, String member, long dueMillis, RecordCopy copy, String detail) {

  enum State {
    WAITING("waiting"),
    IN_FLIGHT("in flight"),
    /** It has a holder, and whether that was sent the record is not known. */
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
   * What is asked about.
   *
   * @param key null = it has none, or it could not be read
   * @param ownDueMillis it stands in a retry topic and is not to be handled before; 0 = no
   */
  record Query(RecordLocation location, byte[] key, long ownDueMillis) {}

  /**
   * @param offsets what the group has at the partition, without error
   * @param holder what is known of the member that holds it; null = nothing
   * @param copies of the record for this group
   * @param searched all that could be a copy was looked at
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

  /** A group whose members are to work on the partition and have not claimed it. */
  static DeliveryStatus unclaimed(String group, String member) {
    return new DeliveryStatus(
        group,
        State.WAITING,
        member,
        0,
        null,
        "assigned to this member, which has neither claimed nor committed anything here yet");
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

  // ------------------------------------------------------------------------------------ processed

  private static DeliveryStatus processed(
      Query query, OffsetFetchResult offsets, List<RecordCopy> copies, boolean searched) {
    // A retry goes first: it will be handled, whatever else there is.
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
              : "; its copy " + last.get().location() + " is processed too";
    } else if (!searched) {
      detail += "; that a copy of it waits for a retry or is a dead letter is not ruled out";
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
    return open.isEmpty() ? "" : "; open copies too: " + String.join(", ", open);
  }

  private static String committedDetail(Query query, OffsetFetchResult offsets) {
    long offset = query.location().offset();
    if (offset < offsets.getLogStartOffset()) {
      return "below the committed offset "
          + offsets.getOffset()
          + "; the log begins at "
          + offsets.getLogStartOffset()
          + " by now, and whether the group processed it or was overtaken by retention is not kept";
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

  // -------------------------------------------------------------------------------- not processed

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
          "below the log start "
              + offsets.getLogStartOffset()
              + " and not processed: lost to this group, as "
              + Formats.count(offsets.getRecordsLost(), "record")
              + " here in all");
    }
    State state = stateOf(offsets, offset);
    List<String> detail = new ArrayList<>();
    detail.add(
        switch (state) {
          case IN_FLIGHT ->
              "sent under claim "
                  + offsets.getFenceEpoch()
                  + " and not committed: it waits there, is handled, or its commit is under way";
          case WAITING_OR_IN_FLIGHT ->
              "the partition is held with claim "
                  + offsets.getFenceEpoch()
                  + "; its leader has had no fetch with it and cannot say what was sent before";
          default ->
              offsets.getHolder().isEmpty()
                  ? "nobody holds the partition"
                  : "records were sent up to offset "
                      + (offsets.getSentEnd() - 1)
                      + " under claim "
                      + offsets.getFenceEpoch();
        });
    if (holder != null && holder.getHeartbeatAgeMillis() >= 0) {
      detail.add("last heard of " + Formats.millis(holder.getHeartbeatAgeMillis()) + " ago");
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
            (general || itself ? "" : "behind offset " + note.getOffset() + " of its key: ")
                + note.getText()
                + ", for "
                + Formats.millis(note.getSinceMillis()));
      }
    }
  }
}
