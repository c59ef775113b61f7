package io.millrace.broker.group;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.Subscription;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.HeldPartition;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.RejectedClaim;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;

/**
 * A validated GROUP_HEARTBEAT request. {@link MemberSession} removes the partitions that the member
 * was never given from its two maps.
 *
 * @param held the member's partitions and their claim epochs
 * @param rejected the partitions whose claim was rejected, and their fence epochs
 * @param host the sender's address
 * @param user the sender's user name, or empty without a login
 * @param kafka whether the sender is a Kafka client (KIP-848). It echoes no revision, so {@code
 *     held} must list everything that it may still own.
 */
public record Heartbeat(
    String group,
    String member,
    String instance,
    HeartbeatKind kind,
    Subscription subscription,
    String assignor,
    int sessionMillis,
    int waitMillis,
    int releaseMillis,
    long revision,
    NavigableMap<PartitionKey, Long> held,
    Map<PartitionKey, Long> rejected,
    List<MemberNote> notes,
    String clientId,
    String host,
    String user,
    boolean kafka) {

  static final int DEFAULT_SESSION_MILLIS = 10_000;
  static final int MIN_SESSION_MILLIS = 500;
  static final int MAX_SESSION_MILLIS = 3_600_000;

  static final int MAX_HELD = 20_000;
  static final int MAX_NOTES = 16;
  static final int MAX_NOTE_CHARS = 256;

  /** The size of the notes that a session keeps. They are diagnostics, so the rest is dropped. */
  static final int MAX_NOTE_BYTES = 2048;

  /** Limits the long poll, so that a session cannot expire while its heartbeat waits. */
  private static final int HEARTBEATS_PER_SESSION = 3;

  /** Throws {@link MillraceException} if a field is invalid. The caller checks the group name. */
  public static void validate(GroupHeartbeatRequest request) {
    if (request.getKind() == HeartbeatKind.UNRECOGNIZED) {
      throw new MillraceException(
          ErrorCode.MALFORMED_REQUEST, "Unknown heartbeat kind " + request.getKindValue());
    }
    int session = request.getSessionTimeoutMillis();
    if (session != 0 && (session < MIN_SESSION_MILLIS || session > MAX_SESSION_MILLIS)) {
      throw new MillraceException(
          ErrorCode.INVALID_SETTING,
          "Session timeout is %s ms; it must be %s to %s"
              .formatted(session, MIN_SESSION_MILLIS, MAX_SESSION_MILLIS));
    }
    if (Assignor.named(request.getAssignor()) == null) {
      throw new MillraceException(
          ErrorCode.INVALID_SETTING,
          "Unknown assignor '" + request.getAssignor() + "'. Use sticky, range or uniform");
    }
    checkRange("Member id length", request.getMember().length(), 1, GroupNames.MAX_CHARS);
    checkRange("Instance id length", request.getInstance().length(), 0, GroupNames.MAX_CHARS);
    checkRange("max_wait_millis", request.getMaxWaitMillis(), 0, Integer.MAX_VALUE);
    checkRange("release_timeout_millis", request.getReleaseTimeoutMillis(), 0, Integer.MAX_VALUE);
    List<String> names = new ArrayList<>(request.getTopicsList());
    names.addAll(request.getPatternsList());
    names.addAll(request.getExcludedList());
    Limit.SUBSCRIBED_NAMES.check(names.size());
    Limit.CLIENT_ID_CHARS.check(request.getContext().getClientId().length());
    for (String name : names) {
      checkRange("Topic name or pattern length", name.length(), 0, GroupNames.MAX_CHARS);
    }
    checkRange("Number of held partitions", request.getHeldCount(), 0, MAX_HELD);
    checkRange("Number of rejected claims", request.getRejectedCount(), 0, MAX_HELD);
    checkRange("Number of notes", request.getNotesCount(), 0, MAX_NOTES);
    for (MemberNote note : request.getNotesList()) {
      checkRange("Note length", note.getText().length(), 0, MAX_NOTE_CHARS);
      checkRange("Note key length", note.getKey().size(), 0, MAX_NOTE_CHARS);
    }
    for (HeldPartition held : request.getHeldList()) {
      checkRange("Topic id length", held.getTopicId().size(), 16, 16);
    }
  }

  private static void checkRange(String field, int value, int min, int max) {
    if (value < min || value > max) {
      throw new MillraceException(
          ErrorCode.MALFORMED_REQUEST,
          field + " is " + value + "; it must be " + min + " to " + max);
    }
  }

  /** Converts a request that has passed {@link #validate}. */
  public static Heartbeat of(
      GroupHeartbeatRequest request, String host, String user, boolean kafka) {
    int session =
        request.getSessionTimeoutMillis() == 0
            ? DEFAULT_SESSION_MILLIS
            : request.getSessionTimeoutMillis();
    NavigableMap<PartitionKey, Long> held = new TreeMap<>();
    for (HeldPartition each : request.getHeldList()) {
      held.put(
          new PartitionKey(Uuids.of(each.getTopicId()), each.getPartition()), each.getClaimEpoch());
    }
    Map<PartitionKey, Long> rejected = new TreeMap<>();
    for (RejectedClaim each : request.getRejectedList()) {
      UUID topicId = Uuids.orNull(each.getTopicId());
      if (topicId != null) {
        rejected.put(new PartitionKey(topicId, each.getPartition()), each.getFenceEpoch());
      }
    }
    return new Heartbeat(
        request.getGroup(),
        request.getMember(),
        request.getInstance(),
        request.getKind(),
        new Subscription(
            request.getTopicsList(), request.getPatternsList(), request.getExcludedList()),
        requireNonNull(Assignor.named(request.getAssignor())).wireName(),
        session,
        Math.min(request.getMaxWaitMillis(), session / HEARTBEATS_PER_SESSION),
        request.getReleaseTimeoutMillis(),
        request.getRevision(),
        held,
        rejected,
        firstNotes(request.getNotesList()),
        request.getContext().getClientId(),
        host,
        user,
        kafka);
  }

  private static List<MemberNote> firstNotes(List<MemberNote> notes) {
    int count = 0;
    for (int bytes = 0; count < notes.size(); count++) {
      bytes += notes.get(count).getSerializedSize();
      if (bytes > MAX_NOTE_BYTES) {
        break;
      }
    }
    return List.copyOf(notes.subList(0, count));
  }

  /** Returns the member's replicated state with the given partitions. */
  public MemberEntry toMember(
      NavigableMap<PartitionKey, Long> target, NavigableMap<PartitionKey, Long> releasing) {
    return new MemberEntry(
        member,
        instance,
        clientId,
        sessionMillis,
        releaseMillis,
        assignor,
        subscription,
        target,
        releasing);
  }

  int heartbeatMillis() {
    return sessionMillis / HEARTBEATS_PER_SESSION;
  }
}
