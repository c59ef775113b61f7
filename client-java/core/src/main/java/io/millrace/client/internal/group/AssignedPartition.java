package io.millrace.client.internal.group;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.internal.fetch.Fetcher;
import io.millrace.client.internal.group.Membership.Assigned;
import io.millrace.client.internal.metadata.Call;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.topic.ProcessedRanges;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * One period of consuming a partition. A seek or a repeated claim closes this instance and creates
 * another, so late results of old records cannot affect the new progress.
 *
 * <pre>
 *   CLAIMING --claim granted--&gt; ACTIVE --revoked--&gt; RELEASING --final commit--&gt; CLOSED
 *       |                         |                     |                          ^
 *       +-------------------------+---------------------+-- fenced, deleted, seek -+
 * </pre>
 *
 * <p>With a transactional handler, a seek waits for the records in flight, because closing the
 * instance would discard their results. The partition delivers nothing meanwhile. If it is revoked
 * too, its release follows the seek.
 *
 * <p>Guarded by the session lock.
 */
public final class AssignedPartition implements Fetcher.Filter {

  enum State {
    CLAIMING,
    ACTIVE,
    RELEASING,
    CLOSED
  }

  /** An at-most-once record that may be delivered once this progress version is committed. */
  record AwaitingCommit(PendingRecord record, long version) {}

  final Assigned assignment;
  final TopicPartition name;
  final boolean atMostOnce;
  final boolean manualAck;

  /** The pending records by offset. Filled only for manual acks, which look them up. */
  final Map<Long, PendingRecord> awaitingAck = new HashMap<>();

  final ArrayDeque<AwaitingCommit> awaitingCommit = new ArrayDeque<>();
  private final String group;
  private final GroupSession session;

  State state = State.CLAIMING;
  int pendingRecords;

  /** The pending records that wait for or behind a retry, and since when there have been any. */
  int parkedRecords;

  long parkedSinceNanos;

  // Null until the claim is granted.
  @Nullable PartitionProgress progress;
  Fetcher.@Nullable Handle fetch;

  /** The progress of the claim or of the latest successful commit. */
  @SuppressWarnings("NullAway.Init") // Set by startAt.
  ProcessedOffsets stored;

  /** The claim or commit in flight, or null. */
  @Nullable Call<?> request;

  /** Why the last claim or commit was rejected, or empty. */
  String rejection = "";

  /** When the current claim, commit or read error began. */
  long waitingSinceNanos = Ticks.now();

  /** The error that has stopped fetching until the application seeks, or null. */
  @Nullable MillraceException readError;

  boolean readErrorThrown;

  /** The instance before a seek. Its commit in flight must finish before this one commits. */
  @Nullable AssignedPartition predecessor;

  /** The offset of a seek that waits for the records in flight, or -1. */
  long seekOffset = -1;

  /** Whether the next commit replaces the stored progress instead of adding to it. */
  boolean rewind;

  /** Whether the final commit must undo the commit of undelivered at-most-once records. */
  boolean rewindOnRelease;

  /** The progress version after the latest acknowledgement. */
  long acknowledgedVersion;

  /** The progress version of the latest successful commit, or -1 after a seek. */
  long committedVersion;

  /** Whether another commit must follow the request in flight immediately. */
  boolean commitDue;

  /** Whether commits are suspended after a rejection. */
  boolean commitBackoff;

  /** The fetcher's position at the last check. It passes aborted records without a delivery. */
  long fetchPosition;

  long reportedRecordsLost;
  boolean paused;

  /** Whether intake has stopped because the leader's limit on processed ranges is reached. */
  boolean gapLimitReached;

  /** Whether records redriven for another group were skipped since the last check. */
  boolean skippedRecords;

  /** Whether the rebalance listener has been told of the assignment. */
  boolean announced;

  /** Whether the first records wait for the listener's {@code onAssigned}. */
  boolean awaitsAnnouncement;

  /** Whether the release waits for the listener's {@code onRevoked}. */
  boolean awaitsNotice;

  /** Whether this instance was closed by something other than a final commit or a seek. */
  boolean lost;

  /** Whether the partition gets no more records until some are acknowledged. */
  boolean outOfCredit;

  /** When a record has last succeeded while others waited for a retry. */
  public long succeededNanos;

  /** The {@code Failure.status()} of the record that was last retried. */
  public String lastFailure = "";

  AssignedPartition(Assigned assignment, GroupSession session) {
    ConsumerConfig config = session.config;
    this.session = session;
    this.assignment = assignment;
    this.name = new TopicPartition(assignment.topic(), assignment.id().partition());
    this.group = config.group();
    this.atMostOnce = config.ackMode() == AckMode.AT_MOST_ONCE;
    this.manualAck = config.ackMode() == AckMode.MANUAL;
  }

  public GroupSession session() {
    return session;
  }

  /** Returns whether the partition belongs to the member's assignment. */
  public boolean isAssigned() {
    return state == State.ACTIVE;
  }

  /** Returns whether the partition's records may start. */
  public boolean isActive() {
    return isAssigned() && !isSeeking();
  }

  boolean isSeeking() {
    return seekOffset >= 0;
  }

  public boolean isOutOfCredit() {
    return outOfCredit;
  }

  /** Returns whether progress can be committed. */
  public boolean isClaimed() {
    return progress != null && state != State.CLOSED;
  }

  /** Returns whether the application has processed all pending records. */
  boolean onlyAwaitsAcks() {
    return isClaimed()
        && pendingRecords == awaitingAck.size()
        && awaitingAck.values().stream().allMatch(record -> record.processed);
  }

  ByteString topicId() {
    return assignment.id().topicId();
  }

  void startAt(ProcessedOffsets start, boolean committed) {
    progress = new PartitionProgress(start, ProcessedRanges.MAX_STORED);
    stored = start;
    committedVersion = committed ? progress().version() : -1;
  }

  boolean hasUncommittedAcks() {
    return committedVersion < acknowledgedVersion || isSeeking();
  }

  /** Builds a commit of the given progress under this claim. */
  CommitPartition.Builder commitOf(ProcessedOffsets offsets) {
    CommitPartition.Builder commit =
        CommitPartition.newBuilder()
            .setTopicId(topicId())
            .setPartition(name.partition())
            .setClaimEpoch(assignment.claimEpoch())
            .setOffset(offsets.committed());
    for (ProcessedRange range : offsets.above()) {
      commit.addProcessed(OffsetRange.newBuilder().setFirst(range.first()).setEnd(range.end()));
    }
    return commit;
  }

  void releaseCredit(int records, long bytes) {
    fetch().release(records, bytes, progress().committed());
  }

  /** Takes the session lock once for a whole batch, because {@link #check} requires it. */
  @Override
  public boolean checkBatch(Supplier<Boolean> checks) {
    return session.lock.get(checks);
  }

  /** Decides whether the fetcher delivers a record, and opens its offset if it does. */
  @Override
  public Fetcher.Verdict check(RecordView record) {
    if (!isActive() || paused || awaitsAnnouncement) {
      return Fetcher.Verdict.PAUSE;
    }
    if (record.offset() < progress().position() || progress().isInherited(record.offset())) {
      return Fetcher.Verdict.SKIP;
    }
    if (!progress().mayTake()) {
      gapLimitReached = true;
      return Fetcher.Verdict.PAUSE;
    }
    progress().take(record.offset());
    if (!FailureHeaders.isAddressedTo(
        group, name.topic(), record.key(), record.value(), record.headers())) {
      progress().done(record.offset());
      skippedRecords = true;
      return Fetcher.Verdict.SKIP;
    }
    return Fetcher.Verdict.DELIVER;
  }

  /** Removes and returns the at-most-once records that are now committed. */
  List<PendingRecord> takeCommitted() {
    List<PendingRecord> committed = new ArrayList<>();
    while (!awaitingCommit.isEmpty() && awaitingCommit.peek().version() <= committedVersion) {
      committed.add(awaitingCommit.poll().record());
    }
    return committed;
  }

  /** Returns why the partition cannot be claimed, committed or read, or an empty string. */
  String lastError() {
    String error =
        request == null || request.lastError().isEmpty() ? rejection : request.lastError();
    if (!error.isEmpty()) {
      return (progress == null ? "cannot claim: " : "cannot commit: ") + error;
    }
    return readError == null ? "" : "cannot read: " + readError.getMessage();
  }

  /** Returns whether the partition is healthy and only waiting for new records. */
  boolean isCaughtUp() {
    return isActive()
        && !paused
        && lastError().isEmpty()
        && progress().open() == 0
        && fetch().isIdle();
  }

  boolean hasProblem() {
    return !lastError().isEmpty() || (isActive() && fetch().isRetrying());
  }

  String describeRetries() {
    return parkedRecords + " records wait for or behind a retry; " + lastFailure;
  }

  String health() {
    String text =
        switch (state) {
          case CLAIMING -> name + ": claiming with epoch " + assignment.claimEpoch();
          case ACTIVE ->
              isSeeking()
                  ? name + ": seeking after " + pendingRecords + " records in flight"
                  : fetch().health() + "; " + progress + (paused ? "; paused" : "");
          case RELEASING, CLOSED ->
              name
                  + ": releasing, "
                  + pendingRecords
                  + " records in flight"
                  + (awaitsNotice ? ", before the end of onRevoked" : "");
        };
    if (parkedRecords > 0) {
      text += "; " + describeRetries();
    }
    if (gapLimitReached) {
      text +=
          "; at the limit of "
              + ProcessedRanges.MAX_STORED
              + " commit gaps, waiting for offset "
              + progress().oldestOpen();
    }
    return lastError().isEmpty() ? text : text + " (" + lastError() + ")";
  }

  @Override
  public String toString() {
    return name.toString();
  }

  /** Call this only once the partition is claimed. */
  PartitionProgress progress() {
    return requireNonNull(progress);
  }

  /** Call this only once the partition is claimed. */
  Fetcher.Handle fetch() {
    return requireNonNull(fetch);
  }
}
