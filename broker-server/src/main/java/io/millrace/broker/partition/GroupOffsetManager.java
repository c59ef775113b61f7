package io.millrace.broker.partition;

import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.partition.PartitionCounters.Counter;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.state.ConsumerGroupTable;
import io.millrace.broker.state.GroupNames;
import io.millrace.broker.state.GroupOffsets;
import io.millrace.broker.state.GroupOutcome;
import io.millrace.broker.state.ProcessedOffsets;
import io.millrace.broker.state.message.ClaimCommand;
import io.millrace.broker.state.message.CommitCommand;
import io.millrace.broker.state.message.EraseCommand;
import io.millrace.broker.state.message.GroupCommand;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupEraseResult;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.OffsetRange;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * Claims and committed offsets of groups at one partition: what members and tools ask of its
 * leader.
 *
 * <p>Owns: the commands on their way into the log, and what is remembered of fetches and of when
 * records were appended. The table itself is part of the partition's replicated state.
 *
 * <p>Threads: any; {@link #applied} and {@link #timeApplied} on the FSM thread.
 *
 * <p>Durability: a claim or commit is answered when its entry is applied, so it is on a majority.
 *
 * <p>Errors: see {@code docs/inside/groups.md}; refusals are certain, everything can be sent again.
 */
public final class GroupOffsetManager {

  /** Groups that a leader lets in; replicas keep what the log says. */
  static final int MAX_GROUPS = 10_000;

  static final int MAX_METADATA_CHARS = 4096;

  private final Partition partition;
  private final ConsumerGroupTable table;
  private final PartitionEnvironment environment;
  private final RaftGroup raft;
  private final PartitionLog log;
  private final GroupCommandBatcher writes;
  private final LogTimeline timeline = new LogTimeline();
  private final GroupFetchPositions sent = new GroupFetchPositions();

  GroupOffsetManager(
      Partition partition,
      ConsumerGroupTable table,
      Sequencer sequencer,
      PartitionEnvironment environment,
      RaftGroup raft,
      PartitionLog log) {
    this.partition = partition;
    this.table = table;
    this.environment = environment;
    this.raft = raft;
    this.log = log;
    this.writes = new GroupCommandBatcher(partition.id(), sequencer, environment);
  }

  // ------------------------------------------------------------------------------------ requests

  /**
   * Makes a claim the newest one, and says where its owner starts.
   *
   * @param done gets the result exactly once, on any thread
   */
  public void claim(
      String group, String member, ClaimPartition request, Consumer<ClaimResult> done) {
    ErrorInfo rejection = partition.checkLeader();
    if (rejection == null && (request.getEpoch() < 1 || member.isEmpty())) {
      rejection =
          malformed(
              group,
              "claim of member '"
                  + member
                  + "' with epoch "
                  + request.getEpoch()
                  + ": both needed");
    }
    if (rejection == null && member.length() > GroupNames.MAX_CHARS) {
      rejection =
          malformed(
              group,
              "claim of a member whose name has "
                  + member.length()
                  + " characters; at most "
                  + GroupNames.MAX_CHARS);
    }
    if (rejection == null) {
      rejection = roomFor(group);
    }
    if (rejection != null) {
      Callbacks.run(done, claimResult().setError(rejection).build());
      return;
    }
    ClaimCommand claim =
        ClaimCommand.newBuilder()
            .setEpoch(request.getEpoch())
            .setMember(member)
            .setStart(request.getStart())
            .setStartOffset(request.getStartOffset())
            .build();
    writes.submit(
        GroupCommand.newBuilder().setGroup(group).setClaim(claim).build(),
        reply -> Callbacks.run(done, claimed(reply)));
  }

  private ClaimResult claimed(GroupReply reply) {
    ClaimResult.Builder result = claimResult();
    count(reply, Counter.CLAIMS_ACCEPTED);
    if (reply.rejection() != null) {
      result.setError(reply.rejection());
    }
    GroupOutcome outcome = reply.outcome();
    if (outcome == null) {
      return result.build();
    }
    GroupOffsets now = outcome.after();
    result
        .setFenceEpoch(now.fenceEpoch())
        .setHolder(now.held() ? now.member() : "")
        .setLogStart(outcome.logStartOffset())
        .setCommittedEnd(outcome.highWatermark());
    if (outcome.accepted()) {
      result
          .setOffset(now.processed().offset())
          .addAllProcessed(ranges(now.processed()))
          .setRecordsLost(now.processed().countUnprocessed(0, outcome.logStartOffset()))
          .setStarted(outcome.started())
          .setMetadata(now.metadata());
    }
    return result.build();
  }

  /** As {@link #claim}, for what is processed. */
  public void commit(
      String group, String member, CommitPartition request, Consumer<CommitResult> done) {
    ErrorInfo rejection = partition.checkLeader();
    if (rejection == null) {
      rejection = commitRefusal(group, request);
    }
    if (rejection != null) {
      CommitResult.Builder rejected = commitResult().setError(rejection);
      if (rejection.getCode() == ErrorCode.CLAIM_FENCED.number()) {
        environment.counters().increment(Counter.GROUP_REQUESTS_FENCED);
        rejected.setFenceEpoch(fenceEpoch(group));
      }
      Callbacks.run(done, rejected.build());
      return;
    }
    CommitCommand.Builder commit =
        CommitCommand.newBuilder()
            .setClaimEpoch(request.getClaimEpoch())
            .setOffset(request.getOffset())
            .setRewind(request.getRewind())
            .setRelease(request.getRelease())
            .setMetadata(request.getMetadata())
            .setFenceEpoch(request.getFenceEpoch())
            .setTimeMillis(now());
    // Without them records come again; behind a rewind that would be some that were handled.
    if (request.getRewind() || !environment.groupBudget().isUsedUp()) {
      for (OffsetRange range : request.getProcessedList()) {
        commit.addRanges(range.getFirst()).addRanges(range.getEnd());
      }
    }
    writes.submit(
        GroupCommand.newBuilder().setGroup(group).setCommit(commit).build(),
        reply -> Callbacks.run(done, committed(reply)));
  }

  private ErrorInfo commitRefusal(String group, CommitPartition request) {
    if (request.getClaimEpoch() < 0 || request.getFenceEpoch() < 0) {
      return malformed(
          group,
          "claim_epoch is "
              + request.getClaimEpoch()
              + " and fence_epoch "
              + request.getFenceEpoch()
              + "; they must not be negative");
    }
    if (request.getClaimEpoch() != 0 && request.getFenceEpoch() != 0) {
      return malformed(group, "a commit has a claim_epoch or a fence_epoch, not both");
    }
    if (request.getMetadata().length() > MAX_METADATA_CHARS) {
      return malformed(
          group,
          "metadata of "
              + request.getMetadata().length()
              + " characters; at most "
              + MAX_METADATA_CHARS
              + " are stored");
    }
    List<Long> bounds = new ArrayList<>(2 * request.getProcessedCount());
    for (OffsetRange range : request.getProcessedList()) {
      bounds.add(range.getFirst());
      bounds.add(range.getEnd());
    }
    String fault = ProcessedOffsets.validate(request.getOffset(), bounds);
    if (fault != null) {
      return malformed(group, fault);
    }
    String disk = environment.appendBudget().criticalDisk();
    if (disk != null) {
      return ErrorCode.DISK_FULL.toInfo(
          partition.id() + ": the disk of its leader is full: " + disk);
    }
    return request.getClaimEpoch() == 0 ? roomFor(group) : claimRefusal(group, request);
  }

  /** A commit that the log would refuse for sure is refused here: fences never go back. */
  private ErrorInfo claimRefusal(String group, CommitPartition request) {
    GroupOffsets known = table.get(group);
    return known == null || request.getClaimEpoch() >= known.fenceEpoch()
        ? null
        : fenced(group, request.getClaimEpoch(), known);
  }

  private CommitResult committed(GroupReply reply) {
    CommitResult.Builder result = commitResult();
    count(reply, Counter.COMMITS_ACCEPTED);
    if (reply.rejection() != null) {
      result.setError(reply.rejection());
    }
    if (reply.outcome() != null) {
      GroupOffsets now = reply.outcome().after();
      result.setFenceEpoch(now.fenceEpoch()).setHolder(now.held() ? now.member() : "");
      if (now.processed() != null) {
        result.setOffset(now.processed().offset());
      }
    }
    return result.build();
  }

  /** Forgets a group here, but for the fence that keeps late claims out. */
  public void erase(String group, long fenceEpoch, Consumer<GroupEraseResult> done) {
    ErrorInfo rejection = partition.checkLeader();
    if (rejection == null && fenceEpoch < 1) {
      rejection = malformed(group, "fence_epoch is " + fenceEpoch + "; it must be at least 1");
    }
    if (rejection != null) {
      Callbacks.run(done, eraseResult().setError(rejection).build());
      return;
    }
    writes.submit(
        GroupCommand.newBuilder()
            .setGroup(group)
            .setErase(EraseCommand.newBuilder().setFenceEpoch(fenceEpoch))
            .build(),
        reply -> {
          GroupEraseResult.Builder result = eraseResult();
          if (reply.rejection() != null) {
            result.setError(reply.rejection());
          }
          Callbacks.run(done, result.build());
        });
  }

  private ErrorInfo roomFor(String group) {
    if (table.get(group) != null) {
      return null;
    }
    if (table.size() >= MAX_GROUPS) {
      return ErrorCode.REJECTED.toInfo(
          partition.id()
              + ": offsets of "
              + table.size()
              + " groups are kept here, the limit is "
              + MAX_GROUPS
              + "; delete groups that nobody uses");
    }
    return environment.groupBudget().isUsedUp()
        ? ErrorCode.REJECTED.toInfo(
            partition.id()
                + ": the offsets of groups take "
                + environment.groupBudget().usedBytes()
                + " of "
                + environment.groupBudget().limitBytes()
                + " bytes of the leader's memory; delete groups that nobody uses, or give it more"
                + " heap")
        : null;
  }

  private void count(GroupReply reply, Counter taken) {
    ErrorInfo rejection = reply.rejection();
    if (rejection == null) {
      environment.counters().increment(taken);
    } else if (rejection.getCode() == ErrorCode.CLAIM_FENCED.number()
        || rejection.getCode() == ErrorCode.NOT_CLAIMED.number()) {
      environment.counters().increment(Counter.GROUP_REQUESTS_FENCED);
    }
  }

  // --------------------------------------------------------------------------------------- reads

  /** Groups with an offset or a claim here, in no order. */
  public List<String> names() {
    return table.names();
  }

  /** The first of {@link #names} in their order behind one of them; empty = from the first on. */
  public List<String> namesAfter(String after, int atMost) {
    return table.names().stream()
        .filter(name -> name.compareTo(after) > 0)
        .sorted()
        .limit(atMost)
        .toList();
  }

  /** True if there is anything of the group here, be it only the fence of a deleted one. */
  public boolean knows(String group) {
    return table.get(group) != null;
  }

  /**
   * What is known of a group; fresh, or an error.
   *
   * @param retentionMillis age at which records of the topic go, 0 = never
   */
  public OffsetFetchResult read(String group, long retentionMillis) {
    ErrorInfo notServing = partition.checkLeader();
    if (notServing != null) {
      return fetchResult().setError(notServing).build();
    }
    GroupOffsets known = table.get(group);
    OffsetFetchResult.Builder result =
        fetchResult().setGroup(group).setSentEnd(GroupFetchPositions.UNKNOWN);
    if (known != null) {
      result.setFenceEpoch(known.fenceEpoch()).setHolder(known.held() ? known.member() : "");
      if (known.held()) {
        result.setSentEnd(sent.end(group, known.fenceEpoch(), partition.leaderTerm()));
      }
    }
    long logStartOffset = partition.logStartOffset();
    long end = partition.highWatermark();
    result.setLogStart(logStartOffset).setCommittedEnd(end);
    if (known != null && known.processed() != null) {
      describe(known, logStartOffset, end, retentionMillis, result);
    }
    // After the values were read: leadership held when they were.
    ErrorInfo notFresh = notFresh();
    return notFresh == null ? result.build() : fetchResult().setError(notFresh).build();
  }

  /** Null when a majority confirms that what was read here before this call was the newest. */
  public ErrorInfo notFresh() {
    boolean confirmed = raft.hasQuorumContact();
    ErrorInfo notServing = partition.checkLeader();
    if (notServing != null || confirmed) {
      return notServing;
    }
    return ErrorCode.NOT_READY.toInfo(
        partition.id() + ": no majority confirms this leader, so its offsets may be old");
  }

  private void describe(
      GroupOffsets known,
      long logStartOffset,
      long end,
      long retentionMillis,
      OffsetFetchResult.Builder result) {
    ProcessedOffsets processed = known.processed();
    long lag = processed.countUnprocessed(logStartOffset, end);
    long age = lag == 0 ? 0 : ageMillis(processed.firstUnprocessed(logStartOffset));
    result
        .setCommitted(true)
        .setOffset(processed.offset())
        .addAllProcessed(ranges(processed))
        .setMetadata(known.metadata())
        .setCommitLogTimeMillis(known.commitTimeMillis())
        .setLagRecords(lag)
        .setLagMillis(age)
        .setRecordsLost(processed.countUnprocessed(0, logStartOffset))
        .setRetentionLeftMillis(
            lag == 0 || retentionMillis == 0 ? -1 : Math.max(0, retentionMillis - age));
  }

  /**
   * How long it takes at least until retention by age may take something that a group has not
   * processed; for gauges, so without asking whether this leader is still one.
   *
   * @param retentionMillis as for {@link #read}
   * @return -1 = never, or there is nothing
   */
  public long retentionLeftMillis(String group, long retentionMillis) {
    GroupOffsets known = table.get(group);
    if (retentionMillis == 0 || known == null || known.processed() == null) {
      return -1;
    }
    long logStartOffset = partition.logStartOffset();
    ProcessedOffsets processed = known.processed();
    return processed.countUnprocessed(logStartOffset, partition.highWatermark()) == 0
        ? -1
        : Math.max(0, retentionMillis - ageMillis(processed.firstUnprocessed(logStartOffset)));
  }

  private long ageMillis(long offset) {
    long appended = timeline.timeOf(offset, log.prefix().segments());
    return appended == LogTimeline.UNKNOWN ? 0 : Math.max(0, now() - appended);
  }

  /** Log time if a TIME entry were written now. */
  private long now() {
    return Math.max(partition.logTime(), environment.clock().millis());
  }

  /** Why a fetch with this claim is refused; null = it is the one in force. */
  ErrorInfo fetchRefusal(String group, long claimEpoch) {
    GroupOffsets known = table.get(group);
    long fence = known == null ? 0 : known.fenceEpoch();
    if (claimEpoch < fence) {
      return fenced(group, claimEpoch, known);
    }
    if (claimEpoch > fence) {
      return notClaimed(group, claimEpoch, "which was never made here; the newest is " + fence);
    }
    return known != null && known.held()
        ? null
        : notClaimed(group, claimEpoch, "which has been released");
  }

  private ErrorInfo fenced(String group, long epoch, GroupOffsets known) {
    return ErrorCode.CLAIM_FENCED.toInfo(
        partition.id()
            + ": group "
            + group
            + ": claim "
            + epoch
            + " is older than epoch "
            + known.fenceEpoch()
            + (known.held() ? " of member " + known.member() : ""));
  }

  private ErrorInfo notClaimed(String group, long epoch, String why) {
    return ErrorCode.NOT_CLAIMED.toInfo(
        partition.id() + ": group " + group + ": claim " + epoch + ", " + why);
  }

  long fenceEpoch(String group) {
    GroupOffsets known = table.get(group);
    return known == null ? 0 : known.fenceEpoch();
  }

  /** A fetch with this claim, which is in force, has or gets everything below an offset. */
  void sent(String group, long claimEpoch, long end) {
    sent.update(group, claimEpoch, partition.leaderTerm(), end);
  }

  /** Records of a range that a group has not committed as processed. */
  long missing(String group, long from, long to) {
    GroupOffsets known = table.get(group);
    return known == null || known.processed() == null
        ? to - from
        : known.processed().countUnprocessed(from, to);
  }

  // ------------------------------------------------------------------------------- state machine

  /**
   * Commands were applied.
   *
   * @return true when a claim that was in force may be so no longer
   */
  boolean applied(
      List<GroupCommand> commands, List<GroupOutcome> outcomes, ProposalCallback local) {
    if (local instanceof Proposal.OfCommand own && own.outcomes != null) {
      own.outcomes.accept(outcomes);
    }
    for (int i = 0; i < outcomes.size(); i++) {
      GroupCommand command = commands.get(i);
      if (command.hasErase()) {
        sent.remove(command.getGroup());
      }
      boolean fences =
          !command.hasCommit()
              || command.getCommit().getFenceEpoch() != 0
              || command.getCommit().getRelease();
      if (fences && outcomes.get(i).accepted()) {
        return true;
      }
    }
    return false;
  }

  void timeApplied(long nextOffset, long logTime) {
    timeline.add(nextOffset, logTime);
  }

  void stop() {
    writes.stop();
    table.discard();
  }

  // ------------------------------------------------------------------------------------- results

  private ClaimResult.Builder claimResult() {
    return ClaimResult.newBuilder()
        .setTopicId(partition.id().topicIdBytes())
        .setPartition(partition.id().partition())
        .setTerm(partition.leaderTerm());
  }

  private CommitResult.Builder commitResult() {
    return CommitResult.newBuilder()
        .setTopicId(partition.id().topicIdBytes())
        .setPartition(partition.id().partition());
  }

  private GroupEraseResult.Builder eraseResult() {
    return GroupEraseResult.newBuilder()
        .setTopicId(partition.id().topicIdBytes())
        .setPartition(partition.id().partition());
  }

  private OffsetFetchResult.Builder fetchResult() {
    return OffsetFetchResult.newBuilder()
        .setTopicId(partition.id().topicIdBytes())
        .setTopic(partition.id().topicName())
        .setPartition(partition.id().partition())
        .setTerm(partition.leaderTerm());
  }

  private static List<OffsetRange> ranges(ProcessedOffsets processed) {
    List<OffsetRange> ranges = new ArrayList<>(processed.ranges());
    for (int i = 0; i < processed.ranges(); i++) {
      ranges.add(
          OffsetRange.newBuilder().setFirst(processed.first(i)).setEnd(processed.end(i)).build());
    }
    return ranges;
  }

  private ErrorInfo malformed(String group, String text) {
    return ErrorCode.MALFORMED_REQUEST.toInfo(partition.id() + ": group " + group + ": " + text);
  }
}
