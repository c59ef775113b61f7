package io.millrace.broker.replica.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.broker.io.KillPoints;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFailedException;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.broker.raft.storage.SmallHardState;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.UUID;

/**
 * Drives the files of a replica with {@code fsync=always} without JRaft, and verifies them after
 * each crash.
 */
final class ReplicaScenario implements KillPoints.Scenario {

  /** An operation on the replica's files. */
  enum Step {
    APPEND,
    APPEND_MANY,
    /** A new leader's entries replace a tail that was never committed. */
    TRUNCATE,
    VOTE,
    RECOVERY_POINT,
    CHECKPOINT,
    /** Retention removes a log prefix. */
    DROP,
    FAILED_FSYNC,
    STOP_AND_START
  }

  private static final Path RAFT = Path.of("/data/raft");
  private static final Path DIRECTORY = Path.of("/data/topics/t-0");
  private static final String GROUP = "g";
  private static final RaftMember SELF = new RaftMember(1, 0);
  private static final int SEGMENT_BYTES = 1500;

  private record Vote(long term, String votedFor) {}

  private final SimulatedDisk disk;
  private final List<Step> steps;
  private final Random random;
  private final ReplicaSpec spec =
      new ReplicaSpec(
          GROUP,
          GROUP,
          GROUP,
          DIRECTORY,
          new LogIdentity("cluster-1", new UUID(7, 8), 0),
          new LogConfig(FsyncPolicy.ALWAYS, 0, SEGMENT_BYTES),
          SELF,
          List.of(SELF),
          0);

  private HardStateStore hardState;
  private ReplicaFiles files;
  private PartitionLog log;
  private String recoveredBoot;

  // The model: the entries and votes that this replica has acknowledged to its peers.
  private final TreeMap<Long, ByteBuffer> entries = new TreeMap<>();
  private final Map<Long, List<ByteBuffer>> everWritten = new HashMap<>();
  private long acknowledged;
  private Vote vote = new Vote(0, "");
  private Vote pendingVote = vote;
  private long checkpointIndex;
  private long pendingCheckpoint;
  private long highestFirst = 1;
  private boolean fsyncFailedJustNow;

  ReplicaScenario(long seed, List<Step> steps) {
    this.disk = new SimulatedDisk(seed);
    this.random = new Random(seed * 31 + 5);
    this.steps = List.copyOf(steps);
    try {
      disk.createDirectory(RAFT);
      disk.createDirectory(DIRECTORY);
      SmallHardState.create(disk, RAFT);
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  @Override
  public SimulatedDisk disk() {
    return disk;
  }

  @Override
  public void died() {
    if (hardState != null) {
      try {
        hardState.close();
      } catch (IOException e) {
        assertThat(disk.isDead())
            .as("closing the hard state failed without a crash: %s", e)
            .isTrue();
      }
      hardState = null;
    }
  }

  @Override
  public void start() throws Exception {
    hardState = SmallHardState.open(disk, RAFT);
    open();
    recoveredBoot = disk.bootId();
  }

  private void open() throws IOException, ReplicaNotStartedException {
    boolean bootChanged = !disk.bootId().equals(recoveredBoot);
    files =
        new ReplicaLoader(disk, hardState, spec, bootChanged, spec.initialVoters().size() > 1)
            .load(new ReplicaLogListener(hardState, spec, () -> {}, nanos -> {}), bootChanged);
    log = files.log();
  }

  @Override
  public void work() throws Exception {
    start();
    for (Step step : steps) {
      run(step);
    }
  }

  private void run(Step step) throws Exception {
    switch (step) {
      case APPEND -> append(1);
      case APPEND_MANY -> append(2 + random.nextInt(8));
      case TRUNCATE -> truncate();
      case VOTE -> vote();
      case RECOVERY_POINT -> hardState.saveRecoveryPoints(Map.of(GROUP, log.recoveryPoint()));
      case CHECKPOINT -> checkpoint();
      case DROP -> drop();
      case FAILED_FSYNC -> failedFsync();
      case STOP_AND_START -> {
        log.close();
        hardState.saveRecoveryPoints(Map.of(GROUP, log.recoveryPoint()));
        died();
        start();
        checkFiles();
      }
    }
  }

  private List<BatchEntry> newEntries(int count) {
    List<BatchEntry> batch = new ArrayList<>();
    long offset = log.logEndOffset();
    long term = Math.max(1, vote.term());
    for (int i = 0; i < count; i++) {
      long index = log.lastIndex() + 1 + i;
      ByteBuffer bytes =
          switch (random.nextInt(6)) {
            case 0 -> TestBatches.control(random.nextInt(60), random.nextLong());
            case 1 -> TestBatches.time(index * 10);
            default ->
                TestBatches.records(
                    1 + random.nextInt(3), 61 + random.nextInt(400), index, random.nextLong());
          };
      batch.add(new BatchEntry(index, term, bytes));
      ByteBuffer stored = TestBatches.stored(bytes, offset, term);
      everWritten.computeIfAbsent(index, at -> new ArrayList<>()).add(stored);
      offset += BatchHeader.lastOffsetDelta(bytes, 0) + 1;
    }
    return batch;
  }

  private void append(int count) throws IOException {
    List<BatchEntry> batch = newEntries(count);
    log.append(batch);
    acknowledge(batch);
  }

  private void acknowledge(List<BatchEntry> batch) {
    for (BatchEntry entry : batch) {
      List<ByteBuffer> written = everWritten.get(entry.index());
      entries.put(entry.index(), written.get(written.size() - 1));
    }
    acknowledged = log.lastIndex();
  }

  private void truncate() throws Exception {
    long committed = Math.max(checkpointIndex, log.firstIndex() - 1);
    long keep =
        log.lastIndex() - random.nextInt((int) Math.min(12, log.lastIndex() - committed) + 1);
    // A leader of a later term may overwrite acknowledged entries that are uncommitted.
    vote();
    acknowledged = Math.min(acknowledged, keep);
    log.truncateSuffix(keep);
    entries.tailMap(keep, false).clear();
  }

  private void vote() throws IOException {
    pendingVote = new Vote(vote.term() + 1, random.nextBoolean() ? "b2:0:0" : "");
    hardState.saveVote(GROUP, pendingVote.term(), pendingVote.votedFor());
    vote = pendingVote;
  }

  private void checkpoint() throws IOException {
    long index = Math.max(checkpointIndex, log.lastIndex() - random.nextInt(3));
    if (index < Math.max(1, log.firstIndex())) {
      return;
    }
    pendingCheckpoint = index;
    log.sync();
    files.checkpoints().write(checkpointAt(index));
    checkpointIndex = index;
  }

  private Checkpoint checkpointAt(long index) {
    return Checkpoint.newBuilder()
        .setIndex(index)
        .setTerm(log.termAt(index))
        .setState(ByteString.copyFromUtf8("state at " + index))
        .build();
  }

  /** Mirrors {@code PrefixTruncator.advance}. */
  private void drop() throws IOException {
    checkpoint();
    long offset =
        log.logEndOffset()
            - random.nextInt((int) Math.max(1, (log.logEndOffset() - log.logStartOffset()) / 2));
    CheckpointStore checkpoints = files.checkpoints();
    log.prefix().closeActiveBelow(offset);
    long wanted = log.prefix().firstIndexAbove(offset, log.lastIndex());
    if (checkpoints.newestIndex() >= wanted - 1 && checkpoints.oldestIndex() < wanted - 1) {
      checkpoints.copyNewest();
    }
    long first = log.prefix().firstIndexAbove(offset, checkpoints.oldestIndex());
    if (first > log.firstIndex()) {
      highestFirst = first;
      log.prefix().drop(first);
    }
    log.prefix().deleteDropped(0, 0, 0);
  }

  /** Mirrors the failure handling in {@link ReplicaManager}. */
  private void failedFsync() throws Exception {
    List<BatchEntry> batch = newEntries(1 + random.nextInt(3));
    disk.failSync(1);
    fsyncFailedJustNow = true;
    try {
      log.append(batch);
    } catch (LogFailedException e) {
      if (disk.isDead()) {
        throw e;
      }
    }
    assertThat(log.failed()).isTrue();
    hardState.damage(GROUP).syncFailed(log.recoveryPoint());
    fsyncFailedJustNow = false;

    log.close();
    open();
    assertThat(log.lastIndex()).as("unsynced entries are truncated").isEqualTo(acknowledged);
  }

  @Override
  public void check() throws Exception {
    checkFiles();
    fsyncFailedJustNow = false;
    for (Step step :
        List.of(
            Step.APPEND_MANY, Step.VOTE, Step.CHECKPOINT, Step.TRUNCATE, Step.APPEND, Step.DROP)) {
      run(step);
    }
    run(Step.STOP_AND_START);
    log.close();
  }

  private void checkFiles() throws IOException {
    assertThat(log.firstIndex()).as("first log index").isLessThanOrEqualTo(highestFirst);
    assertThat(log.lastIndex())
        .as("acknowledged entries survive")
        .isGreaterThanOrEqualTo(acknowledged);
    long offset = log.logStartOffset();
    for (long index = log.firstIndex(); index <= log.lastIndex(); index++) {
      ByteBuffer stored = log.read(index);
      assertThat(BatchHeader.baseOffset(stored, 0))
          .as("offset of entry %d", index)
          .isEqualTo(offset);
      offset += BatchHeader.lastOffsetDelta(stored, 0) + 1;
      if (index <= acknowledged) {
        assertThat(stored).as("acknowledged entry %d", index).isEqualTo(entries.get(index));
      } else {
        assertThat(everWritten.get(index)).as("entry %d", index).contains(stored);
        entries.put(index, stored);
      }
    }
    assertThat(log.logEndOffset()).isEqualTo(offset);
    entries.tailMap(log.lastIndex(), false).clear();
    if (!fsyncFailedJustNow) {
      // Startup fsyncs the recovered entries. That proves nothing only if the crash came between a
      // failed fsync and the record of that failure.
      acknowledged = log.lastIndex();
    }
    checkHardState();
    checkCheckpoint();
  }

  private void checkHardState() {
    HardState state = hardState.state(GROUP);
    assertThat(state.health()).isEqualTo(StoredHealth.STORED_OK);
    assertThat(state.syncFailed()).isFalse();
    Vote found = new Vote(state.term(), state.votedFor());
    assertThat(found).as("term and vote never regress").isIn(vote, pendingVote);
    vote = found;
    pendingVote = found;
  }

  private void checkCheckpoint() {
    Checkpoint found = files.checkpoint();
    long index = found == null ? 0 : found.getIndex();
    assertThat(index).as("checkpoint").isIn(checkpointIndex, pendingCheckpoint);
    if (found != null) {
      assertThat(found.getState().toStringUtf8()).isEqualTo("state at " + index);
    }
    assertThat(log.firstIndex()).isLessThanOrEqualTo(index + 1);
    checkpointIndex = index;
    pendingCheckpoint = index;
  }
}
