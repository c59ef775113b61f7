package io.millrace.broker.partition.offsets;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.api.PartitionMessages;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.common.Status;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.Batches;
import io.millrace.broker.partition.FakeRaft;
import io.millrace.broker.partition.FetchFixture;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionFixture;
import io.millrace.broker.partition.TestClock;
import io.millrace.broker.partition.TestEnvironments;
import io.millrace.broker.partition.append.AppendResult;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.partition.message.CommitCommand;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.DeleteRecordsPartition;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.GroupEraseResult;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.StartPolicy;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests claims, commits and group fetches over a {@link FakeRaft}. */
class GroupOffsetManagerTest {

  private final FetchFixture fetches = new FetchFixture(1);
  private final PartitionFixture fixture = fetches.get(0);

  @AfterEach
  void close() {
    fetches.close();
  }

  private GroupOffsetManager groups() {
    return fixture.partition.groups();
  }

  private CompletableFuture<ClaimResult> claiming(long epoch, String member, StartPolicy start) {
    return claiming(member, ClaimPartition.newBuilder().setEpoch(epoch).setStart(start));
  }

  private CompletableFuture<ClaimResult> claiming(String member, ClaimPartition.Builder claim) {
    CompletableFuture<ClaimResult> result = new CompletableFuture<>();
    PartitionMessages.claim(
        fixture.partition,
        "billing",
        member,
        "",
        claim.build(),
        built -> result.complete(built.get()));
    return result;
  }

  private ClaimResult claim(long epoch, String member) {
    CompletableFuture<ClaimResult> result = claiming(epoch, member, StartPolicy.START_EARLIEST);
    fixture.raft.commitAll();
    return result.join();
  }

  private CompletableFuture<CommitResult> committing(CommitPartition.Builder commit) {
    CompletableFuture<CommitResult> result = new CompletableFuture<>();
    PartitionMessages.commit(fixture.partition, "billing", "", commit.build(), result::complete);
    return result;
  }

  private CommitResult commit(CommitPartition.Builder commit) {
    CompletableFuture<CommitResult> result = committing(commit);
    fixture.raft.commitAll();
    return result.join();
  }

  private static CommitPartition.Builder at(long epoch, long offset) {
    return CommitPartition.newBuilder().setClaimEpoch(epoch).setOffset(offset);
  }

  private static OffsetRange range(long first, long end) {
    return OffsetRange.newBuilder().setFirst(first).setEnd(end).build();
  }

  private static ErrorCode code(ErrorInfo error) {
    return ErrorCode.of(error.getCode());
  }

  private OffsetFetchResult read() {
    return PartitionMessages.readOffsets(fixture.partition, "billing", false, 0, 0);
  }

  @Test
  void claimReturnsCommittedStateWhenApplied() {
    fixture.store(20);
    CompletableFuture<ClaimResult> waiting = claiming(5, "m", StartPolicy.START_LATEST);
    assertThat(waiting).isNotDone();
    fixture.raft.commitAll();
    ClaimResult first = waiting.join();
    assertThat(first.getOffset()).isEqualTo(20);
    assertThat(first.getStarted()).isTrue();
    assertThat(first.getHolder()).isEqualTo("m");
    fixture.store(20);
    assertThat(commit(at(5, 30).addProcessed(range(33, 36)).setMetadata("x")).getOffset())
        .isEqualTo(30);
    ClaimResult second = claim(9, "n");
    assertThat(second.getOffset()).isEqualTo(30);
    assertThat(second.getProcessedList()).containsExactly(range(33, 36));
    assertThat(second.getMetadata()).isEqualTo("x");
    assertThat(second.getStarted()).isFalse();
    assertThat(second.getFenceEpoch()).isEqualTo(9);
    assertThat(second.getHighWatermark()).isEqualTo(40);
  }

  @Test
  void groupWithManyRangesGetsOneCommitPerEntry() {
    fixture.store(7_000);
    claim(5, "m");
    List<OffsetRange> ranges = alternatingRanges(3_000);
    for (int from = 0; from < 3_000; from += 1_000) {
      committing(at(5, 0).addAllProcessed(ranges.subList(from, from + 1_000)));
    }
    var oneTooMany = committing(at(5, 0));
    var ofAnotherGroup = commitAs("", "audit", "");
    fixture.raft.commitAll();
    fixture.raft.commitAll();

    assertThat(code(oneTooMany.join().getError())).isEqualTo(ErrorCode.THROTTLED);
    assertThat(ofAnotherGroup.join().status()).isEqualTo(Status.OK);
    assertThat(commit(at(5, 0)).hasError()).isFalse();
  }

  @Test
  void rangesOfSeveralCommitsAreReadInPages() {
    fixture.store(6_000);
    claim(5, "m");
    List<OffsetRange> ranges = alternatingRanges(1_500);
    commit(at(5, 0).addAllProcessed(ranges.subList(0, 750)));
    commit(at(5, 0).addAllProcessed(ranges.subList(750, 1_500)));

    var last = PartitionMessages.readOffsets(fixture.partition, "billing", false, 0, 3_000);
    assertThat(last.getProcessedList()).containsExactly(range(3_000, 3_001));
    assertThat(last.getProcessedRecords()).isEqualTo(1_500);

    assertThat(claim(9, "n").getProcessedList()).isEqualTo(ranges.subList(0, 1_000));
    var rest =
        claiming(
            "n",
            ClaimPartition.newBuilder().setEpoch(9).setProcessedFrom(ranges.get(999).getEnd()));
    fixture.raft.commitAll();
    assertThat(rest.join().getProcessedList()).isEqualTo(ranges.subList(1_000, 1_500));
  }

  @Test
  void transactionStoresTheRangesOfAllItsCommits() {
    fixture.store(20);
    claim(5, "m");
    List<GroupCommand> staged = new ArrayList<>();
    for (OffsetRange range : alternatingRanges(5)) {
      var commit = CommitCommand.newBuilder().addRanges(range.getFirst()).addRanges(range.getEnd());
      staged.add(GroupCommand.newBuilder().setGroup("billing").setCommit(commit).build());
    }

    groups().applyStaged(staged);
    assertThat(read().getProcessedList()).isEqualTo(alternatingRanges(5));
  }

  @Test
  void rangesOfOneGroupLeaveRoomForOthers() {
    fixture.store(6_000);
    claim(5, "m");
    Quota memory = leaveOffsetMemory(4_000);
    alternatingRanges(300).forEach(range -> commit(at(5, 0).addProcessed(range)));
    assertThat(memory.total().available()).isBetween(2_000L, 2_500L);
  }

  private static List<OffsetRange> alternatingRanges(int count) {
    return LongStream.rangeClosed(1, count).mapToObj(i -> range(2 * i, 2 * i + 1)).toList();
  }

  @Test
  void rejectsFormerOwnerBeforeSuccessorCommits() {
    fixture.store(20);
    claim(5, "m");
    commit(at(5, 6));
    CompletableFuture<CommitResult> late = committing(at(5, 10));
    // The commit precedes the claim in the log, so it succeeds and the claim returns it.
    CompletableFuture<ClaimResult> claimed = claiming(9, "n", StartPolicy.START_EARLIEST);
    fixture.raft.commitAll();
    fixture.raft.commitAll();
    assertThat(late.join().hasError()).isFalse();
    assertThat(claimed.join().getOffset()).isEqualTo(10);
    CommitResult rejected = commit(at(5, 12));
    assertThat(code(rejected.getError())).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(rejected.getFenceEpoch()).isEqualTo(9);
    assertThat(read().getOffset()).isEqualTo(10);
  }

  @Test
  void concurrentCommandsShareAnEntryAndUseNoOffset() {
    fixture.store(20);
    claim(5, "m");
    int before = fixture.raft.committed().size();
    List<CompletableFuture<CommitResult>> all = new ArrayList<>();
    fixture.clock.millis += 100;
    for (int i = 1; i <= 10; i++) {
      all.add(committing(at(5, i)));
    }
    fixture.raft.commitAll();
    fixture.raft.commitAll();
    all.forEach(each -> assertThat(each.join().hasError()).isFalse());
    // The first command is proposed at once, and the other nine share an entry.
    assertThat(fixture.raft.committed()).hasSize(before + 2);
    assertThat(fixture.partition.highWatermark()).isEqualTo(20);
    assertThat(fixture.log.logEndOffset()).isEqualTo(20);
    fixture
        .raft
        .committed()
        .subList(before, before + 2)
        .forEach(entry -> assertThat(BatchHeader.isControl(entry.batch(), 0)).isTrue());
  }

  /** Size-based retention counts only records, so it could never free this space. */
  @Test
  void groupEntriesDoNotCountTowardsPartitionSize() {
    fixture.partition.setMaxBytes(1_500_000);
    fixture.store(3000);
    claim(5, "m");
    CommitPartition.Builder open = at(5, 0);
    for (int i = 1; i < 1000; i++) {
      open.addProcessed(range(2L * i, 2L * i + 1));
    }
    while (fixture.log.sizeBytes() < 4_000_000) {
      fixture.clock.millis += 100;
      assertThat(commit(open.clone()).hasError()).isFalse();
    }
    CompletableFuture<AppendResult> stored = fixture.produce(Batches.plain(1, 20));
    fixture.raft.commitAll();
    assertThat(stored.join().status()).isEqualTo(Status.OK);
  }

  @Test
  void rejectsOverlongMemberName() {
    ClaimResult rejected = claiming(5, "m".repeat(250), StartPolicy.START_EARLIEST).join();
    assertThat(code(rejected.getError())).isEqualTo(ErrorCode.MALFORMED_REQUEST);
    assertThat(claim(5, "m".repeat(249)).hasError()).isFalse();
  }

  @Test
  void entryTypePrefersDeleteThenClaimThenCommit() throws Exception {
    claim(5, "m");
    assertThat(lastType()).isEqualTo(ControlType.CLAIM);
    commit(at(5, 0));
    assertThat(lastType()).isEqualTo(ControlType.COMMIT);
    CompletableFuture<GroupEraseResult> erased = new CompletableFuture<>();
    PartitionMessages.erase(
        fixture.partition,
        GroupEraseRequest.newBuilder().setGroup("billing").setFenceEpoch(8).build(),
        erased::complete);
    fixture.raft.commitAll();
    assertThat(erased.join().hasError()).isFalse();
    assertThat(lastType()).isEqualTo(ControlType.GROUP_DELETE);
  }

  private ControlType lastType() throws Exception {
    List<FakeRaft.Entry> entries = fixture.raft.committed();
    return ControlBatch.decode(entries.get(entries.size() - 1).batch().duplicate()).type();
  }

  @Test
  void keepsMinimumIntervalBetweenEntries() {
    Deque<Runnable> delayed = new ArrayDeque<>();
    List<Long> delays = new ArrayList<>();
    FakeRaft raft = new FakeRaft();
    TestClock clock = new TestClock();
    Partition partition =
        new Partition(
            new PartitionId(PartitionFixture.TOPIC, 7, "orders"),
            PartitionSettings.of(1 << 20, 0),
            TestEnvironments.of(
                clock.cluster,
                new ByteBudget(1 << 20),
                new PartitionMetrics(new SimpleMeterRegistry()),
                what -> {
                  throw new AssertionError(what);
                },
                (millis, task) -> {
                  delays.add(millis);
                  delayed.add(task);
                }),
            raft,
            fixture.log,
            TestEnvironments::modules);
    raft.attach(partition);
    raft.lead(1);
    List<CommitResult> results = new ArrayList<>();
    CommitPartition tool = CommitPartition.newBuilder().build();
    PartitionMessages.commit(partition, "a", "", tool, results::add);
    clock.millis += 2;
    PartitionMessages.commit(partition, "b", "", tool, results::add);
    assertThat(raft.inFlight()).isEqualTo(1);
    raft.commitAll();
    assertThat(raft.inFlight()).isZero();
    assertThat(delays).containsExactly(0L);
    PartitionMessages.commit(partition, "c", "", tool, results::add);
    delayed.remove().run();
    raft.commitAll();
    assertThat(results).hasSize(3).noneMatch(CommitResult::hasError);
    assertThat(raft.committed()).hasSize(2);
    assertThat(delayed).isEmpty();
  }

  @Test
  void stepDownLeavesProposedCommandsUnknownAndRejectsQueuedOnes() {
    fixture.store(20);
    claim(5, "m");
    fixture.clock.millis += 100;
    CompletableFuture<CommitResult> inFlight = committing(at(5, 3));
    CompletableFuture<CommitResult> queued = committing(at(5, 4));
    fixture.raft.stepDown(2, 1);
    assertThat(code(inFlight.join().getError())).isEqualTo(ErrorCode.OUTCOME_UNKNOWN);
    assertThat(code(queued.join().getError())).isEqualTo(ErrorCode.NOT_LEADER);
    fixture.raft.lead(9);
    // The commit was stored, so the retry has no effect.
    assertThat(read().getOffset()).isEqualTo(3);
    assertThat(commit(at(5, 3)).getOffset()).isEqualTo(3);
    assertThat(commit(at(5, 4)).getOffset()).isEqualTo(4);
  }

  @Test
  void restoresGroupsFromCheckpoint() {
    fixture.store(20);
    claim(5, "m");
    commit(at(5, 3).addProcessed(range(7, 9)));
    Partition restored = fixture.newPartition();
    restored.restore(fixture.partition.checkpoint(), 9, 1);
    assertThat(restored.checkpoint()).isEqualTo(fixture.partition.checkpoint());
    assertThat(restored.groups().names()).containsExactly("billing");
  }

  @Test
  void readingOffsetsRequiresConfirmedLeader() {
    fixture.store(20);
    claim(5, "m");
    fixture.raft.quorumContact = false;
    assertThat(code(read().getError())).isEqualTo(ErrorCode.NOT_READY);
    fixture.raft.quorumContact = true;
    assertThat(read().getCommitted()).isTrue();
    assertThat(
            PartitionMessages.readOffsets(fixture.partition, "unknown", false, 0, 0).getCommitted())
        .isFalse();
    assertThat(PartitionMessages.readOffsets(fixture.partition, "unknown", false, 0, 0).hasError())
        .isFalse();
    fixture.raft.stepDown(2, 0);
    assertThat(code(read().getError())).isEqualTo(ErrorCode.NOT_LEADER);
    fixture.raft.elect(5);
    assertThat(code(read().getError())).isEqualTo(ErrorCode.NOT_READY);
  }

  @Test
  void reportsLagInRecordsAndTime() {
    long start = fixture.clock.millis;
    fixture.store(10);
    claim(5, "m");
    fixture.clock.millis = start + 5_000;
    fixture.store(10);
    fixture.clock.millis = start + 60_000;
    assertThat(read().getLagRecords()).isEqualTo(20);
    assertThat(read().getLagMillis()).isEqualTo(60_000);
    commit(at(5, 10).addProcessed(range(15, 17)));
    assertThat(read().getLagRecords()).isEqualTo(8);
    assertThat(read().getLagMillis()).isEqualTo(55_000);
    assertThat(
            PartitionMessages.readOffsets(fixture.partition, "billing", false, 100_000, 0)
                .getRetentionLeftMillis())
        .isEqualTo(45_000);
    assertThat(groups().read("billing", false).retentionLeftMillis(100_000)).isEqualTo(45_000);
    assertThat(groups().read("billing", false).retentionLeftMillis(50_000)).isZero();
    assertThat(groups().read("billing", false).retentionLeftMillis(0)).isEqualTo(-1);
    assertThat(groups().read("unknown", false).retentionLeftMillis(50_000)).isEqualTo(-1);
    assertThat(
            PartitionMessages.readOffsets(fixture.partition, "billing", false, 50_000, 0)
                .getRetentionLeftMillis())
        .isZero();
    assertThat(read().getRetentionLeftMillis()).isEqualTo(-1);
    commit(at(5, 20));
    assertThat(read().getLagRecords()).isZero();
    assertThat(read().getLagMillis()).isZero();
    assertThat(
            PartitionMessages.readOffsets(fixture.partition, "billing", false, 100_000, 0)
                .getRetentionLeftMillis())
        .isEqualTo(-1);
    assertThat(groups().read("billing", false).retentionLeftMillis(100_000)).isEqualTo(-1);
  }

  @Test
  void reportsExactNumberOfRecordsLostToRetention() {
    fixture.store(40);
    claim(5, "m");
    commit(at(5, 10).addProcessed(range(12, 15)).addProcessed(range(29, 33)));
    PartitionMessages.deleteRecords(
        fixture.partition, DeleteRecordsPartition.newBuilder().setBefore(30).build(), done -> {});
    fixture.raft.commitAll();
    // 10, 11, and 15 to 28.
    assertThat(read().getRecordsLost()).isEqualTo(16);
    assertThat(read().getLagRecords()).isEqualTo(7);
    ClaimResult next = claim(6, "n");
    assertThat(next.getRecordsLost()).isEqualTo(16);
    assertThat(next.getLogStartOffset()).isEqualTo(30);
    FetchFixture.Fetch fetch = fetches.fetch(fetchOf(6, 10));
    assertThat(fetch.code(0)).isEqualTo(ErrorCode.OFFSET_OUT_OF_RANGE);
    assertThat(fetch.result(0).getRecordsLost()).isEqualTo(16);
    assertThat(fetch.result(0).getLogStartOffset()).isEqualTo(30);
    commit(at(6, 33));
    assertThat(read().getRecordsLost()).isZero();
  }

  private FetchRequest.Builder fetchOf(long epoch, long position) {
    return FetchFixture.request(fixture.from(position).setClaimEpoch(epoch))
        .setGroup("billing")
        .setMember("m");
  }

  @Test
  void fetchRequiresCurrentClaim() {
    fixture.store(20);
    assertThat(fetches.fetch(fetchOf(5, 0)).code(0)).isEqualTo(ErrorCode.NOT_CLAIMED);
    claim(5, "m");
    assertThat(fetches.fetch(fetchOf(5, 0)).code(0)).isEqualTo(ErrorCode.NONE);
    FetchFixture.Fetch stale = fetches.fetch(fetchOf(4, 0));
    assertThat(stale.code(0)).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(stale.result(0).getFenceEpoch()).isEqualTo(5);
    FetchFixture.Fetch early = fetches.fetch(fetchOf(6, 0));
    assertThat(early.code(0)).isEqualTo(ErrorCode.NOT_CLAIMED);
    commit(at(5, 20).setRelease(true));
    assertThat(fetches.fetch(fetchOf(5, 20)).code(0)).isEqualTo(ErrorCode.NOT_CLAIMED);
  }

  @Test
  void tracksFetchPositionOfOwner() {
    fixture.store(10);
    fixture.store(10);
    assertThat(read().getSentEnd()).isEqualTo(-1);
    claim(5, "m");
    assertThat(read().getSentEnd()).isEqualTo(-1);
    FetchRequest.Builder one = fetchOf(5, 0).setPrefetchRecords(10);
    assertThat(fetches.fetch(one).code(0)).isEqualTo(ErrorCode.NONE);
    assertThat(read().getSentEnd()).isEqualTo(10);
    // After a lost response, the member fetches from the same or an earlier offset.
    fetches.fetch(fetchOf(5, 10).setPrefetchRecords(10));
    assertThat(read().getSentEnd()).isEqualTo(20);
    FetchFixture.Fetch waiting =
        fetches.fetch(
            fetchOf(5, 4)
                .setPrefetchRecords(10)
                .setInFlightRecords(10)
                .setPartitions(0, fixture.from(4).setClaimEpoch(5).setInFlightRecords(10)));
    assertThat(waiting.done()).isFalse();
    assertThat(read().getSentEnd()).isEqualTo(4);
    // Fenced fetches are ignored, and a new claim starts with no position.
    assertThat(fetches.fetch(fetchOf(4, 18)).code(0)).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(read().getSentEnd()).isEqualTo(4);
    claim(9, "n");
    assertThat(read().getSentEnd()).isEqualTo(-1);
    fetches.fetch(fetchOf(9, 20));
    assertThat(read().getSentEnd()).isEqualTo(20);
    commit(at(9, 20).setRelease(true));
    assertThat(read().getSentEnd()).isEqualTo(-1);
  }

  @Test
  void forgetsFetchPositionInNewTerm() {
    fixture.store(10);
    claim(5, "m");
    fetches.fetch(fetchOf(5, 0));
    assertThat(read().getSentEnd()).isEqualTo(10);
    fixture.raft.stepDown(2, 0);
    fixture.raft.lead(3);
    assertThat(read().getSentEnd()).isEqualTo(-1);
  }

  @Test
  void groupsAreListedInPagesByName() {
    for (String group : List.of("c", "a", "d", "b")) {
      PartitionMessages.claim(
          fixture.partition,
          group,
          "m",
          "",
          ClaimPartition.newBuilder().setEpoch(1).build(),
          ignored -> {});
      fixture.clock.millis += 1_000;
      fixture.raft.commitAll();
    }
    assertThat(groups().namesAfter("")).containsExactly("a", "b", "c", "d");
    assertThat(groups().namesAfter("c")).containsExactly("d");
    assertThat(groups().namesAfter("d")).isEmpty();
  }

  @Test
  void newClaimEndsLongPollButCommitDoesNot() {
    fixture.store(20);
    claim(5, "m");
    FetchFixture.Fetch waiting = fetches.fetch(fetchOf(5, 20));
    commit(at(5, 10));
    assertThat(waiting.done()).isFalse();
    claim(9, "n");
    assertThat(waiting.done()).isTrue();
    assertThat(waiting.code(0)).isEqualTo(ErrorCode.CLAIM_FENCED);
    assertThat(waiting.result(0).getFenceEpoch()).isEqualTo(9);
  }

  @Test
  void tenThousandEmptyLongPollsWriteNothing() {
    fixture.store(20);
    claim(5, "m");
    int proposals = fixture.raft.proposals();
    long bytes = fixture.log.sizeBytes();
    for (int i = 0; i < 10_000; i++) {
      FetchFixture.Fetch poll = fetches.fetch(fetchOf(5, 20).setMaxWaitMillis(1));
      fetches.timer.advance(2);
      assertThat(poll.done()).isTrue();
      assertThat(poll.result(0).getSize()).isZero();
    }
    assertThat(fixture.raft.proposals()).isEqualTo(proposals);
    assertThat(fixture.log.sizeBytes()).isEqualTo(bytes);
  }

  @Test
  void rejectsMalformedCommandsWithoutAppending() {
    fixture.store(20);
    claim(5, "m");
    int proposals = fixture.raft.proposals();
    assertThat(code(committing(at(-1, 3)).join().getError()))
        .isEqualTo(ErrorCode.MALFORMED_REQUEST);
    assertThat(code(committing(at(5, 3).setFenceEpoch(9)).join().getError()))
        .isEqualTo(ErrorCode.MALFORMED_REQUEST);
    assertThat(code(committing(at(5, 3).addProcessed(range(2, 4))).join().getError()))
        .isEqualTo(ErrorCode.MALFORMED_REQUEST);
    assertThat(code(committing(at(5, 3).setMetadata("x".repeat(4097))).join().getError()))
        .isEqualTo(ErrorCode.LIMIT_EXCEEDED);
    assertThat(code(claiming(0, "m", StartPolicy.START_EARLIEST).join().getError()))
        .isEqualTo(ErrorCode.MALFORMED_REQUEST);
    assertThat(code(claiming(7, "", StartPolicy.START_EARLIEST).join().getError()))
        .isEqualTo(ErrorCode.MALFORMED_REQUEST);
    assertThat(fixture.raft.proposals()).isEqualTo(proposals);
  }

  /** Commits offset 0 without a claim. The result is incomplete while the entry is in flight. */
  private CompletableFuture<GroupReply> commitAs(String user, String group, String metadata) {
    CompletableFuture<GroupReply> reply = new CompletableFuture<>();
    var commit = CommitCommand.newBuilder().setMetadata(metadata).build();
    groups().commit(group, user, commit, reply::complete);
    return reply;
  }

  /** Sends all commits before the first is applied, and returns the number that succeeded. */
  private int flood(String user) {
    List<CompletableFuture<GroupReply>> replies = new ArrayList<>();
    for (int i = 0; i < 1000; i++) {
      replies.add(commitAs(user, user + "-" + i, ""));
    }
    while (fixture.raft.inFlight() > 0) {
      fixture.raft.commitAll();
    }
    return (int) replies.stream().filter(reply -> reply.join().status().isOk()).count();
  }

  private Quota leaveOffsetMemory(long bytes) {
    Quota memory = fixture.environment.offsetMemory();
    memory.charge("other partitions", memory.total().available() - bytes);
    return memory;
  }

  @Test
  void oneUsersFloodLeavesRoomForOthersAndDeletingItFreesEverything() {
    Quota memory = leaveOffsetMemory(100_000);

    int stored = flood("billing");

    assertThat(memory.used("billing")).isBetween(74_000L, 75_000L);
    assertThat(groups().names()).hasSize(stored);
    assertThat(commitAs("billing", "more", "").join().status().toInfo().getText())
        .contains("for billing alone is 75000", "group delete");
    assertThat(flood("shipping")).isPositive();

    for (String group : groups().names()) {
      groups().erase(group, 7, 0, reply -> assertThat(reply.status()).isEqualTo(Status.OK));
      fixture.raft.commitAll();
    }
    assertThat(memory.total().available()).isEqualTo(100_000);
    assertThat(IntStream.range(0, 1000).filter(i -> groups().knows("shipping-" + i)))
        .hasSize(GroupOffsetManager.MAX_TOMBSTONES);
  }

  @Test
  void knownGroupClaimsAndCommitsAtTheLimitButCannotGrow() {
    fixture.store(20);
    claim(5, "m");
    leaveOffsetMemory(0);

    assertThat(claim(6, UUID.randomUUID().toString()).hasError()).isFalse();
    assertThat(commit(at(6, 3).addProcessed(range(7, 9))).hasError()).isFalse();
    assertThat(read().getOffset()).isEqualTo(3);
    assertThat(read().getProcessedList()).as("dropped ranges").isEmpty();
    assertThat(code(commit(at(6, 4).setMetadata("x".repeat(4096))).getError()))
        .isEqualTo(ErrorCode.LIMIT_EXCEEDED);
    assertThat(code(commit(at(6, 4).setRewind(true).addProcessed(range(7, 9))).getError()))
        .isEqualTo(ErrorCode.LIMIT_EXCEEDED);
  }

  /** Without its ranges, the transaction's records would be processed a second time. */
  @Test
  void commitInATransactionFailsAtTheLimitInsteadOfLosingItsRanges() {
    fixture.store(20);
    claim(5, "m");
    leaveOffsetMemory(0);
    var staged = at(5, 3);
    staged.getTransactionBuilder().setId("billing-1");

    assertThat(commit(staged).hasError()).isFalse();
    assertThat(code(commit(staged.addProcessed(range(7, 9))).getError()))
        .isEqualTo(ErrorCode.LIMIT_EXCEEDED);
  }

  @Test
  void waitingCommandsOfOneUserLeaveRoomForOthers() {
    SharedBudget budget = fixture.environment.commandBudget();
    budget.charge(new Account("others", false), budget.limit() - 10_000);

    assertThat(flood("billing")).isBetween(1, 10);
    assertThat(flood("shipping")).isBetween(1, 10);
    assertThat(budget.available()).isEqualTo(10_000);
  }
}
