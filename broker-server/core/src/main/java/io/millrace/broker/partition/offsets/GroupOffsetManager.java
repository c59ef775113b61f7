package io.millrace.broker.partition.offsets;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.LimitExceededException;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.log.AbortedOffsets;
import io.millrace.broker.partition.append.Proposal;
import io.millrace.broker.partition.append.Sequencer;
import io.millrace.broker.partition.common.Callbacks;
import io.millrace.broker.partition.common.PartitionEnvironment;
import io.millrace.broker.partition.common.PartitionView;
import io.millrace.broker.partition.message.ClaimCommand;
import io.millrace.broker.partition.message.CommitCommand;
import io.millrace.broker.partition.message.EraseCommand;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.state.ConsumerGroupTable;
import io.millrace.broker.partition.state.GroupOffsets;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.broker.partition.state.ProcessedOffsets;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.StartPolicy;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Serves the claims and offset commits of consumer groups at a partition's leader.
 *
 * <p>Each command is an entry in the partition's own Raft log, so it is as durable as a record. The
 * response is sent when {@link ConsumerGroupTable} has applied it. Every command is safe to retry.
 * See {@code docs/inside/groups.md}.
 *
 * <p>Thread-safe. Callbacks run exactly once, on any thread.
 */
public final class GroupOffsetManager {

  /**
   * The number of deleted groups whose fences a partition keeps. They are not charged to a quota,
   * because deleting a flood of groups must free it.
   */
  static final int MAX_TOMBSTONES = 32;

  /**
   * A group's progress in this partition.
   *
   * @param status OK on success; otherwise the other values must not be used
   * @param fetchedUpTo the offset after the last record sent to the claim's holder, or -1 if
   *     unknown
   * @param lagMillis the age of the oldest unprocessed record
   */
  public record Progress(
      Status status,
      GroupOffsets offsets,
      long logStartOffset,
      long highWatermark,
      long fetchedUpTo,
      long lagRecords,
      long lagMillis) {

    /**
     * Returns the time until retention may delete an unprocessed record, or -1 if it never will.
     */
    public long retentionLeftMillis(long retentionMillis) {
      return lagRecords == 0 || retentionMillis == 0
          ? -1
          : Math.max(0, retentionMillis - lagMillis);
    }
  }

  /** Kept in memory for diagnostics only. A new leader learns it from the next fetch. */
  private record FetchPosition(long claimEpoch, long term, long offset) {}

  private final PartitionView partition;
  private final ConsumerGroupTable table;
  private final PartitionEnvironment environment;
  private final GroupCommandBatcher batcher;
  private final LogTimeline timeline = new LogTimeline();
  private final Map<String, FetchPosition> fetchPositions = new ConcurrentHashMap<>();

  public GroupOffsetManager(
      PartitionView partition,
      ConsumerGroupTable table,
      Sequencer sequencer,
      PartitionEnvironment environment) {
    this.partition = partition;
    this.table = table;
    this.environment = environment;
    this.batcher = new GroupCommandBatcher(partition.id(), sequencer, this::offsets, environment);
  }

  /**
   * Makes a member the partition's owner and fences all older claims.
   *
   * @param user pays for the group's state if it is new here
   */
  public void claim(String group, String user, ClaimCommand claim, Consumer<GroupReply> done) {
    boolean valid =
        claim.getEpoch() > 0
            && !claim.getMember().isEmpty()
            && claim.getStart() != StartPolicy.UNRECOGNIZED;
    submit(
        GroupCommand.newBuilder().setGroup(group).setUser(user).setClaim(claim),
        valid
            ? Status.OK
            : malformed(group, "a claim needs a member, a positive epoch and a known start policy"),
        done);
  }

  /**
   * Commits processed offsets, or stages them for a transaction. The commit time is set here. The
   * user pays as for a claim.
   */
  public void commit(String group, String user, CommitCommand commit, Consumer<GroupReply> done) {
    CommitCommand.Builder stored = commit.toBuilder().setTimeMillis(now());
    var command = GroupCommand.newBuilder().setGroup(group).setUser(user).setCommit(stored);
    // Check the leadership first, so that a follower does not enlist in the transaction.
    Status valid = partition.checkLeader().andThen(() -> checkCommit(group, commit));
    if (valid.isOk() && commit.hasTransaction()) {
      int bytes = commit.getSerializedSize();
      partition
          .transactions()
          .enlist(commit.getTransaction(), bytes, enlisted -> submit(command, enlisted, done));
    } else {
      submit(command, valid, done);
    }
  }

  /**
   * Deletes a group's offsets. The fence epoch is kept, to reject claims that arrive late.
   *
   * @param cutoffMillis keeps offsets that were committed after this log time, unless it is 0
   */
  public void erase(String group, long fenceEpoch, long cutoffMillis, Consumer<GroupReply> done) {
    Status valid =
        fenceEpoch < 1
            ? malformed(group, "fence epoch " + fenceEpoch + " is not positive")
            : Status.OK;
    EraseCommand.Builder erase =
        EraseCommand.newBuilder()
            .setFenceEpoch(fenceEpoch)
            .setMaxTombstones(MAX_TOMBSTONES)
            .setUnlessCommittedAfterMillis(cutoffMillis);
    submit(GroupCommand.newBuilder().setGroup(group).setErase(erase), valid, done);
  }

  private void submit(GroupCommand.Builder command, Status valid, Consumer<GroupReply> done) {
    if (partition.checkLeader().andThen(() -> valid) instanceof Failure error) {
      environment.metrics().countIfFenced(error);
      Callbacks.run(done, GroupReply.failed(error));
    } else if (command.hasErase()) {
      batcher.submit(command.build(), done);
    } else {
      submitWithinLimits(command, done);
    }
  }

  /** Reserves the memory that a claim or a commit may add, until the table has charged it. */
  private void submitWithinLimits(GroupCommand.Builder command, Consumer<GroupReply> done) {
    GroupOffsets current = offsets(command.getGroup()).adoptedBy(command.getUser());
    Quota.Charge reserved = environment.offsetMemory().open(current.owner());
    // Dropping the ranges only causes redelivery. A rewind keeps them, because it replaces ranges
    // that were already committed. So does a transaction, which promises no redelivery.
    CommitCommand commit = command.getCommit();
    boolean optionalRanges = command.hasCommit() && !commit.getRewind() && !commit.hasTransaction();
    // A group leaves as much room as it takes, so that its ranges cannot keep new groups out.
    long roomForRanges = reserved.room() - current.bytes(command.getGroup());
    if (optionalRanges && current.maxGrowth(command.build()) > roomForRanges) {
      command.getCommitBuilder().clearRanges();
    }
    Runnable releaseStaging;
    try {
      Limit.COMMIT_METADATA_CHARS.check(command.getCommit().getMetadata().length());
      reserved.resize(current.maxGrowth(command.build()));
      releaseStaging = partition.transactions().reserve(command.build());
    } catch (LimitExceededException e) {
      reserved.set(0);
      Callbacks.run(done, GroupReply.failed(error(e.code(), command.getGroup(), e.text())));
      return;
    }
    batcher.submit(
        command.build(),
        reply -> {
          reserved.set(0);
          releaseStaging.run();
          done.accept(reply);
        });
  }

  private Status checkCommit(String group, CommitCommand commit) {
    long claimEpoch = commit.getClaimEpoch();
    if (claimEpoch < 0 || commit.getFenceEpoch() < 0) {
      return malformed(group, "epochs must not be negative");
    }
    if (claimEpoch != 0 && commit.getFenceEpoch() != 0) {
      return malformed(group, "a commit has a claim epoch or a fence epoch, not both");
    }
    if (commit.hasTransaction() && commit.getRelease()) {
      return malformed(group, "a commit in a transaction cannot release the claim");
    }
    if (ProcessedOffsets.validate(commit) instanceof Failure error) {
      return malformed(group, error.message());
    }
    DiskSpace disk = environment.diskSpace();
    if (!disk.admitsCommits()) {
      String message = "the leader's disk is full (%s bytes free); delete records or add space";
      return partition.id().error(ErrorCode.DISK_FULL, message, disk.freeBytes());
    }
    // Fence epochs never decrease, so a fenced commit can be rejected without a log entry.
    return claimEpoch != 0 && claimEpoch < fenceEpoch(group)
        ? checkClaim(group, claimEpoch)
        : Status.OK;
  }

  /** Checks that the claim with this epoch currently owns the partition. */
  public Status checkClaim(String group, long claimEpoch) {
    GroupOffsets offsets = offsets(group);
    if (claimEpoch < offsets.fenceEpoch()) {
      return error(ErrorCode.CLAIM_FENCED, group, offsets.describeFenced(claimEpoch));
    }
    if (claimEpoch > offsets.fenceEpoch() || !offsets.held()) {
      return error(ErrorCode.NOT_CLAIMED, group, offsets.describeNotClaimed(claimEpoch));
    }
    return Status.OK;
  }

  private Failure malformed(String group, String message) {
    return error(ErrorCode.MALFORMED_REQUEST, group, message);
  }

  private Failure error(ErrorCode code, String group, String message) {
    return partition.id().error(code, "group %s: %s", group, message);
  }

  /** Returns the groups that have an offset or a claim here, in no particular order. */
  public List<String> names() {
    return table.names();
  }

  /** Returns the {@link #names} after the given one, sorted. */
  public List<String> namesAfter(String after) {
    return names().stream().filter(name -> name.compareTo(after) > 0).sorted().toList();
  }

  /** Returns true if the group has any state here, including the fence of a deleted group. */
  public boolean knows(String group) {
    return table.get(group) != null;
  }

  /** Returns the group's state in this replica, which may be behind the leader. */
  public GroupOffsets offsets(String group) {
    return Objects.requireNonNullElse(table.get(group), GroupOffsets.NONE);
  }

  /** Returns the group's fence epoch, or 0 if it has none. */
  public long fenceEpoch(String group) {
    return offsets(group).fenceEpoch();
  }

  /** Counts the offsets in {@code [from, to)} that the group has not committed. */
  public long countUnprocessed(String group, long from, long to) {
    ProcessedOffsets processed = offsets(group).progress(partition.highWatermark());
    return processed == null ? to - from : processed.countUnprocessed(from, to);
  }

  /** Returns the lowest offset in the log that the group has yet to process. */
  public long firstUnprocessed(String group) {
    ProcessedOffsets processed = offsets(group).progress(partition.highWatermark());
    return firstUnprocessed(processed == null ? ProcessedOffsets.upTo(0) : processed);
  }

  /** Steps over aborted records, because nobody will ever process them. */
  private long firstUnprocessed(ProcessedOffsets processed) {
    AbortedOffsets aborted = partition.transactions().aborted();
    long offset = processed.firstUnprocessed(partition.logStartOffset());
    while (aborted.contains(offset)) {
      offset = processed.firstUnprocessed(aborted.skip(offset));
    }
    return offset;
  }

  /** Counts the records in {@code [start, end)} that are neither processed nor aborted. */
  private long lag(ProcessedOffsets processed, long start, long end) {
    AbortedOffsets aborted = partition.transactions().aborted();
    long lag = processed.countUnprocessed(start, end);
    lag -= aborted.count(Math.max(start, processed.offset()), end);
    for (int i = 0; i < processed.ranges(); i++) {
      lag += aborted.count(Math.max(start, processed.first(i)), Math.min(end, processed.end(i)));
    }
    return lag;
  }

  /**
   * Returns the group's progress. It is certain to be current only after {@link
   * PartitionView#confirmLeader}.
   *
   * @param willStart whether the group will read from the log start if it has no offset
   */
  public Progress read(String group, boolean willStart) {
    Status leading = partition.checkLeader();
    GroupOffsets offsets = offsets(group);
    ProcessedOffsets processed =
        offsets.processed() == null && willStart ? ProcessedOffsets.upTo(0) : offsets.processed();
    long start = partition.logStartOffset();
    long end = partition.highWatermark();
    long lag = processed == null ? 0 : lag(processed, start, end);
    long age = processed == null || lag == 0 ? 0 : ageMillis(firstUnprocessed(processed));
    Status status = leading.andThen(partition::checkQuorumContact);
    return new Progress(status, offsets, start, end, fetchedUpTo(group, offsets), lag, age);
  }

  private long ageMillis(long offset) {
    long appended = timeline.timeOf(offset, partition.log().prefix().segments());
    return appended == LogTimeline.UNKNOWN ? 0 : Math.max(0, now() - appended);
  }

  /** Returns what the log time would be if a TIME entry were appended now. */
  private long now() {
    return Math.max(partition.logTime(), environment.clock().clusterMillis());
  }

  /** Records that the claim's holder has been sent all records below {@code offset}. */
  public void fetched(String group, long claimEpoch, long offset) {
    fetchPositions.merge(
        group,
        new FetchPosition(claimEpoch, partition.leaderTerm(), offset),
        (old, next) -> old.term == next.term && old.claimEpoch > claimEpoch ? old : next);
  }

  private long fetchedUpTo(String group, GroupOffsets offsets) {
    FetchPosition position = offsets.held() ? fetchPositions.get(group) : null;
    if (position == null || position.claimEpoch != offsets.fenceEpoch()) {
      return -1;
    }
    return position.term == partition.leaderTerm() ? position.offset : -1;
  }

  /** Stores the offsets of a transaction that has committed. Called on the apply thread. */
  public void applyStaged(List<GroupCommand> commands) {
    table.applyStaged(commands);
  }

  /** Called on the apply thread. Returns true if the commands may have ended a claim. */
  public boolean applied(
      List<GroupCommand> commands, List<GroupOutcome> outcomes, @Nullable ProposalCallback local) {
    if (local instanceof Proposal.OfCommand own) {
      own.outcomes.accept(outcomes);
    }
    boolean claimEnded = false;
    for (int i = 0; i < outcomes.size(); i++) {
      GroupCommand command = commands.get(i);
      if (command.hasErase()) {
        fetchPositions.remove(command.getGroup());
      }
      CommitCommand commit = command.getCommit();
      boolean fences = !command.hasCommit() || commit.getFenceEpoch() != 0 || commit.getRelease();
      if (fences && outcomes.get(i).accepted()) {
        claimEnded = true;
        // The group's offsets may be reset between claims.
        partition.barrierGates().reset(command.getGroup());
      }
    }
    return claimEnded;
  }

  public void timeApplied(long nextOffset, long logTime) {
    timeline.add(nextOffset, logTime);
  }

  public void stop() {
    batcher.stop();
    table.discard();
  }
}
