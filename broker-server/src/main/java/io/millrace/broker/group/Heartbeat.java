package io.millrace.broker.group;

import io.millrace.broker.cluster.metadata.GroupPartition;
import io.millrace.broker.cluster.metadata.MemberEntry;
import io.millrace.broker.cluster.metadata.Subscription;
import io.millrace.broker.state.GroupNames;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.HeldPartition;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.RejectedClaim;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;

/**
 * A validated GROUP_HEARTBEAT request.
 *
 * @param held the member's partitions and their claim epochs
 * @param rejected the partitions whose claim was rejected, and their fence epochs
 * @param host the sender's address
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
    NavigableMap<GroupPartition, Long> held,
    Map<GroupPartition, Long> rejected,
    List<MemberNote> notes,
    String clientId,
    String host) {

  static final int DEFAULT_SESSION_MILLIS = 10_000;
  static final int MIN_SESSION_MILLIS = 500;
  static final int MAX_SESSION_MILLIS = 3_600_000;
  static final int MAX_TOPICS = 1000;
  static final int MAX_HELD = 20_000;
  static final int MAX_NOTES = 16;
  static final int MAX_NOTE_CHARS = 256;

  /** Limits the long poll, so that a session cannot expire while its heartbeat waits. */
  private static final int HEARTBEATS_PER_SESSION = 3;

  /** Why a heartbeat is refused; null = it is fine. */
  public static ErrorInfo validate(GroupHeartbeatRequest request) {
    String name = GroupNames.validate(request.getGroup());
    if (name != null) {
      return Errors.info(ErrorCode.INVALID_GROUP_NAME, name);
    }
    if (request.getKind() == HeartbeatKind.UNRECOGNIZED) {
      return malformed("heartbeat of unknown kind " + request.getKindValue());
    }
    if (tooLong(request.getMember()) || request.getMember().isEmpty()) {
      return malformed(
          "member id of "
              + request.getMember().length()
              + " characters; it must have 1 to "
              + GroupNames.MAX_CHARS);
    }
    if (tooLong(request.getInstance())) {
      return malformed(
          "instance id of "
              + request.getInstance().length()
              + " characters; it must have at most "
              + GroupNames.MAX_CHARS);
    }
    int session = request.getSessionTimeoutMillis();
    if (session != 0 && (session < MIN_SESSION_MILLIS || session > MAX_SESSION_MILLIS)) {
      return Errors.info(
          ErrorCode.INVALID_SETTING,
          "session timeout is "
              + session
              + " ms; it must be "
              + MIN_SESSION_MILLIS
              + " to "
              + MAX_SESSION_MILLIS);
    }
    if (request.getMaxWaitMillis() < 0 || request.getReleaseTimeoutMillis() < 0) {
      return malformed(
          "max_wait_millis is "
              + request.getMaxWaitMillis()
              + " and release_timeout_millis "
              + request.getReleaseTimeoutMillis()
              + "; they must not be negative");
    }
    if (Assignor.named(request.getAssignor()) == null) {
      return Errors.info(
          ErrorCode.INVALID_SETTING,
          "assignor is '" + request.getAssignor() + "'; it must be sticky, range or uniform");
    }
    return validateSizes(request);
  }

  private static ErrorInfo validateSizes(GroupHeartbeatRequest request) {
    int topics = request.getTopicsCount() + request.getPatternsCount() + request.getExcludedCount();
    if (topics > MAX_TOPICS) {
      return malformed("subscription of " + topics + " names and patterns; at most " + MAX_TOPICS);
    }
    boolean anyTooLong =
        request.getTopicsList().stream().anyMatch(Heartbeat::tooLong)
            || request.getPatternsList().stream().anyMatch(Heartbeat::tooLong)
            || request.getExcludedList().stream().anyMatch(Heartbeat::tooLong);
    if (anyTooLong) {
      return malformed(
          "a name or pattern of a subscription is longer than "
              + GroupNames.MAX_CHARS
              + " characters");
    }
    if (request.getHeldCount() > MAX_HELD || request.getRejectedCount() > MAX_HELD) {
      return malformed(
          "heartbeat with "
              + request.getHeldCount()
              + " held partitions and "
              + request.getRejectedCount()
              + " refused claims; at most "
              + MAX_HELD);
    }
    boolean longNote =
        request.getNotesCount() > MAX_NOTES
            || request.getNotesList().stream()
                .anyMatch(
                    note ->
                        note.getText().length() > MAX_NOTE_CHARS
                            || note.getKey().size() > MAX_NOTE_CHARS);
    if (longNote) {
      return malformed(
          "heartbeat with "
              + request.getNotesCount()
              + " notes; at most "
              + MAX_NOTES
              + ", with texts and keys of at most "
              + MAX_NOTE_CHARS);
    }
    for (HeldPartition held : request.getHeldList()) {
      if (GroupPartition.topicId(held.getTopicId()) == null) {
        return malformed(
            "a held partition's topic id has " + held.getTopicId().size() + " bytes, not 16");
      }
    }
    return null;
  }

  private static boolean tooLong(String name) {
    return name.length() > GroupNames.MAX_CHARS;
  }

  private static ErrorInfo malformed(String text) {
    return Errors.info(ErrorCode.MALFORMED_REQUEST, text);
  }

  /** Converts a request that has passed {@link #validate}. */
  public static Heartbeat of(GroupHeartbeatRequest request, String host) {
    int session =
        request.getSessionTimeoutMillis() == 0
            ? DEFAULT_SESSION_MILLIS
            : request.getSessionTimeoutMillis();
    NavigableMap<GroupPartition, Long> held = new TreeMap<>();
    for (HeldPartition each : request.getHeldList()) {
      held.put(
          new GroupPartition(GroupPartition.topicId(each.getTopicId()), each.getPartition()),
          each.getClaimEpoch());
    }
    Map<GroupPartition, Long> rejected = new TreeMap<>();
    for (RejectedClaim each : request.getRejectedList()) {
      UUID topicId = GroupPartition.topicId(each.getTopicId());
      if (topicId != null) {
        rejected.put(new GroupPartition(topicId, each.getPartition()), each.getFenceEpoch());
      }
    }
    return new Heartbeat(
        request.getGroup(),
        request.getMember(),
        request.getInstance(),
        request.getKind(),
        new Subscription(
            request.getTopicsList(), request.getPatternsList(), request.getExcludedList()),
        Assignor.named(request.getAssignor()).wireName(),
        session,
        Math.min(request.getMaxWaitMillis(), session / HEARTBEATS_PER_SESSION),
        request.getReleaseTimeoutMillis(),
        request.getRevision(),
        held,
        rejected,
        request.getNotesList(),
        request.getContext().getClientId(),
        host);
  }

  /** Returns the member's replicated state with the given partitions. */
  MemberEntry toMember(
      NavigableMap<GroupPartition, Long> target, NavigableMap<GroupPartition, Long> releasing) {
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
