package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.message.LowerFloor;
import io.millrace.broker.cluster.metadata.state.FloorDecision;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.KillPoints;
import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.repair.CorruptLog;
import io.millrace.broker.log.repair.SegmentRepair;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.storage.LogEnd;
import io.millrace.broker.raft.storage.SmallHardState;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.IntStream;

/** Repairs a faulty replica across any number of crashes and verifies the result. */
final class RepairScenario implements KillPoints.Scenario {

  /** The injected fault. */
  enum Kind {
    /** One flipped bit in a closed segment. */
    CORRUPT,
    /** Flipped bits in two closed segments and in the active segment. */
    CORRUPT_IN_MANY_PLACES,
    /** All segments are missing. */
    LOST,
    /** The first segment is missing, and no replica has taken a checkpoint yet. */
    FIRST_SEGMENT_LOST,
    /** Acknowledged entries may be missing from the tail. */
    TAIL,
    /** An uncommitted tail conflicts with the leader's log. */
    OTHER_TAIL,
    /** No replica votes after a power loss, and a bit has flipped in the term of the last entry. */
    FLIPPED_TERM,
    /** Applied entries conflict with the leader's log. */
    DIVERGED,
    /** The log ends before the leader's starts. */
    FAR_BEHIND,
    /** No replica has the corrupt entries, and an operator accepts their loss. */
    LOSS_ACCEPTED,
    /**
     * The replica was removed from its group. Its successor inherits the directory and the vote.
     */
    REPLACED
  }

  static final String GROUP = "g";
  private static final Path RAFT = Path.of("/data/raft");
  private static final Path DIRECTORY = Path.of("/data/topics/t-0");
  private static final LogIdentity IDENTITY = new LogIdentity("cluster-1", new UUID(7, 8), 0);
  private static final LogConfig CONFIG = new LogConfig(FsyncPolicy.ALWAYS, 0, 2000);
  private static final RaftMember SELF = new RaftMember(1, 0);
  private static final int LEADER = 2;
  private static final int LEADER_TERM = 9;
  private static final int ENTRIES = 60;
  private static final int LAST_COMMON = 33;
  private static final int MAX_ATTEMPTS = 20;
  private static final ReplicaSpec SPEC =
      new ReplicaSpec(
          GROUP,
          GROUP,
          GROUP,
          DIRECTORY,
          IDENTITY,
          CONFIG,
          SELF,
          List.of(SELF, new RaftMember(LEADER, 0), new RaftMember(3, 0)),
          0);

  private final Kind kind;
  private final long seed;
  private final SimulatedDisk disk;
  private final SimulatedDisk leaderDisk;
  private final PartitionLog leader;
  private final LogPeers peers;
  private final String bootAtSetUp;
  private final Map<Path, byte[]> before = new TreeMap<>();
  private HardStateStore hardState;
  private SegmentRepair.Gap lost;
  private boolean fsyncsMayFail;
  private boolean replaced;

  boolean hasMetadataLeader = true;

  PartitionEntry assignment =
      new PartitionEntry(
          IntStream.of(1, LEADER, 3)
              .mapToObj(id -> new ReplicaEntry(id, new UUID(1, id), 0, true))
              .toList());

  RepairScenario(Kind kind, long seed) {
    this.kind = kind;
    this.seed = seed;
    this.disk = new SimulatedDisk(seed);
    this.leaderDisk = new SimulatedDisk(seed + 1);
    try {
      leader = openOn(leaderDisk, RecoveryHint.NONE);
      createLeader();
      createVictim();
    } catch (IOException e) {
      throw new AssertionError(e);
    }
    this.bootAtSetUp = disk.bootId();
    this.peers =
        switch (kind) {
          case LOSS_ACCEPTED -> peersWithoutTheEntries();
          case FLIPPED_TERM -> peersAfterPowerLoss();
          default -> leading();
        };
  }

  private RepairScenario(RepairScenario origin) {
    kind = origin.kind;
    seed = origin.seed;
    disk = origin.disk.copy(origin.seed);
    leaderDisk = origin.leaderDisk;
    leader = origin.leader;
    peers = origin.peers;
    bootAtSetUp = origin.bootAtSetUp;
    before.putAll(origin.before);
    lost = origin.lost;
  }

  /** Copies a scenario that has not started yet. Copies share the read-only peers. */
  RepairScenario copy() {
    return new RepairScenario(this);
  }

  private LogPeers leading() {
    return new LogPeers().put(LEADER, leadersLog(LEADER_TERM));
  }

  /** With a {@code leaderTerm} of 0, the replica is healthy but no longer leads. */
  private ReplicaSource leadersLog(long leaderTerm) {
    return new ReplicaSource(
        leaderDisk,
        group ->
            new ReplicaSource.Source(
                new RaftMember(LEADER, 0).toString(),
                false,
                ConfigurationAt.getDefaultInstance(),
                leader,
                true,
                true,
                LEADER_TERM,
                leaderTerm,
                leader.lastIndex(),
                failure -> {
                  throw new AssertionError(failure);
                },
                () -> {}));
  }

  /** Adds a healthy peer whose retention has deleted the lost entries. Returns its end offset. */
  long addPeerWithOnlyLaterEntries() throws IOException {
    deleteLeadersFirstSegments();
    assertThat(leader.firstIndex()).isGreaterThan(lost.nextIndex());
    peers.put(LEADER, leadersLog(0));
    lost = null;
    return leader.logEndOffset();
  }

  /** One peer was salvaged after the same corruption; the other never received the entries. */
  private LogPeers peersWithoutTheEntries() {
    try (CorruptLog corrupt = inspectCorruption()) {
      lost = corrupt.gaps().get(0);
      return new LogPeers()
          .put(LEADER, shortLog(LEADER, lost.firstIndex() - 1, StoredHealth.STORED_NO_VOTE))
          .put(3, shortLog(3, 2, StoredHealth.STORED_OK));
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  private LogPeers peersAfterPowerLoss() {
    try {
      return new LogPeers()
          .put(LEADER, shortLog(LEADER, ENTRIES, StoredHealth.STORED_SUSPECT))
          .put(3, shortLog(3, 2, StoredHealth.STORED_SUSPECT));
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  private ReplicaSource shortLog(int broker, long last, StoredHealth health) throws IOException {
    SimulatedDisk on = new SimulatedDisk(seed + 3 + broker);
    PartitionLog log = openOn(on, RecoveryHint.NONE);
    for (long index = 1; index <= last; index++) {
      log.append(List.of(entry(index, termOf(index), 0)));
    }
    return new ReplicaSource(
        on,
        group ->
            new ReplicaSource.Source(
                new RaftMember(broker, 0).toString(),
                false,
                ConfigurationAt.getDefaultInstance(),
                log,
                health == StoredHealth.STORED_OK,
                health != StoredHealth.STORED_NO_VOTE,
                8,
                0,
                log.lastIndex(),
                failure -> {},
                () -> {}));
  }

  private CorruptLog inspectCorruption() throws IOException {
    List<Path> segments = List.copyOf(before.keySet());
    SimulatedDisk copy = new SimulatedDisk(seed + 4);
    copy.createDirectory(DIRECTORY);
    disk.allContent().forEach((path, content) -> copy.put(path, content.array()));
    return CorruptLog.scan(
        new LogInspector(copy, DIRECTORY, IDENTITY, bytes -> {}), indexOf(segments.get(1)));
  }

  private static PartitionLog openOn(SimulatedDisk on, RecoveryHint hint) throws IOException {
    return PartitionLog.open(on, DIRECTORY, IDENTITY, CONFIG, hint, LogFixtures.NO_LISTENER);
  }

  /** Like a real log, this one starts each term with a configuration entry. */
  private BatchEntry entry(long index, long term, long salt) {
    if (salt == 0 ? term != termOf(index - 1) : index == LAST_COMMON + 1) {
      return new BatchEntry(
          index,
          term,
          ControlBatch.encode(ControlType.CONF, GroupConfiguration.getDefaultInstance()));
    }
    ByteBuffer batch =
        index % 7 == 0
            ? TestBatches.control(20, index + salt)
            : TestBatches.records(2, 150 + (int) (index % 5) * 40, index, seed + index + salt);
    return new BatchEntry(index, term, batch);
  }

  private static long termOf(long index) {
    return index > 55 ? LEADER_TERM : 1 + index / 20;
  }

  private void createLeader() throws IOException {
    for (long index = 1; index <= ENTRIES; index++) {
      leader.append(List.of(entry(index, termOf(index), 0)));
    }
    writeCheckpoints(leaderDisk, 40, 57);
    if (kind == Kind.FAR_BEHIND) {
      deleteLeadersFirstSegments();
    }
  }

  void deleteLeadersFirstSegments() throws IOException {
    leader.prefix().drop(leader.prefix().firstIndexAbove(LogFixtures.endOffsetAt(leader, 35), 40));
    leader.prefix().deleteDropped(0, 0, 0);
    assertThat(leader.firstIndex()).isBetween(25L, 36L);
  }

  private void writeCheckpoints(SimulatedDisk on, long... indexes) throws IOException {
    if (kind == Kind.FIRST_SEGMENT_LOST) {
      return;
    }
    CheckpointStore checkpoints = CheckpointStore.open(on, DIRECTORY);
    for (long index : indexes) {
      checkpoints.write(checkpointAt(index));
    }
  }

  private static Checkpoint checkpointAt(long index) {
    return Checkpoint.newBuilder()
        .setIndex(index)
        .setTerm(termOf(index))
        .setState(ByteString.copyFromUtf8("state at " + index))
        .build();
  }

  private void createVictim() throws IOException {
    disk.createDirectory(RAFT);
    SmallHardState.create(disk, RAFT);
    int last =
        switch (kind) {
          case TAIL -> 35;
          case FAR_BEHIND -> 15;
          default -> 50;
        };
    int common = kind == Kind.OTHER_TAIL || kind == Kind.DIVERGED ? LAST_COMMON : last;
    RecoveryPoint point;
    try (PartitionLog log = openOn(disk, RecoveryHint.NONE)) {
      for (long index = 1; index <= last; index++) {
        log.append(
            List.of(index <= common ? entry(index, termOf(index), 0) : entry(index, 7, 1_000_000)));
      }
      point = log.recoveryPoint();
      if (kind == Kind.FLIPPED_TERM) {
        log.append(List.of(entry(last + 1, termOf(last) | 1 << 15, 0)));
      }
    }
    writeCheckpoints(disk, 5, 12);
    hardState = SmallHardState.open(disk, RAFT);
    hardState.saveVote(GROUP, 8, "b3:0:0");
    hardState.saveAcksBeforeFsync(GROUP, kind == Kind.FLIPPED_TERM);
    hardState.saveRecoveryPoints(Map.of(GROUP, point));
    injectFault();
    died();
    disk.allContent().keySet().stream()
        .filter(path -> path.toString().endsWith(".log"))
        .forEach(path -> before.put(path, disk.content(path)));
  }

  private void injectFault() throws IOException {
    List<Path> segments =
        disk.allContent().keySet().stream()
            .filter(path -> path.toString().endsWith(".log"))
            .toList();
    switch (kind) {
      case CORRUPT, LOSS_ACCEPTED -> {
        disk.flip(segments.get(1), 700, 3);
        hardState.damage(GROUP).corrupt(indexOf(segments.get(1)), "corrupt log");
        if (kind == Kind.LOSS_ACCEPTED) {
          hardState.damage(GROUP).permitLoss(0); // Must survive restarts.
        }
      }
      case CORRUPT_IN_MANY_PLACES -> {
        disk.flip(segments.get(1), 700, 3);
        disk.flip(segments.get(1), 1200, 3);
        disk.flip(segments.get(2), 900, 1);
        Path last = segments.get(segments.size() - 1);
        disk.flip(last, disk.content(last).length - 1, 1);
        hardState.damage(GROUP).corrupt(indexOf(segments.get(1)), "corrupt log");
      }
      case LOST -> {
        segments.forEach(disk::lose);
        hardState.damage(GROUP).lostEntries("no segment is left");
      }
      case FIRST_SEGMENT_LOST -> {
        disk.lose(segments.get(0));
        hardState.damage(GROUP).lostEntries("no checkpoint can be read");
      }
      case TAIL, OTHER_TAIL, FLIPPED_TERM, FAR_BEHIND -> hardState.damage(GROUP).lostTail("power");

      case DIVERGED -> hardState.damage(GROUP).lostEntries("divergence");
      case REPLACED ->
          assertThat(hardState.state(GROUP).health()).isEqualTo(StoredHealth.STORED_OK);
    }
  }

  private static long indexOf(Path segment) {
    String name = segment.getFileName().toString();
    return Long.parseLong(name.substring(21, 41));
  }

  /** Replaces the leader by peers that have lost power, and whose logs end at these entries. */
  void replacePeers(long last2, long last3) throws IOException {
    peers
        .put(LEADER, shortLog(LEADER, last2, StoredHealth.STORED_SUSPECT))
        .put(3, shortLog(3, last3, StoredHealth.STORED_SUSPECT));
    try (HardStateStore open = SmallHardState.open(disk, RAFT)) {
      open.saveAcksBeforeFsync(GROUP, true);
    }
  }

  /** Allows the log to fail without a simulated crash. */
  void letFsyncsFail() {
    fsyncsMayFail = true;
  }

  /** Changes the permitted loss while the replica is stopped. */
  void permitLossFrom(long offset) throws IOException {
    try (HardStateStore open = SmallHardState.open(disk, RAFT)) {
      open.damage(GROUP).permitLoss(offset);
    }
  }

  /** Returns the first unrecoverable offset. */
  long lostFrom() {
    return lost.firstOffset();
  }

  /** Marks the stopped replica as corrupt, without changing its log. */
  void reportCorruption(long index) throws IOException {
    try (HardStateStore open = SmallHardState.open(disk, RAFT)) {
      open.damage(GROUP).corrupt(index, "corrupt log");
    }
  }

  /** Fails an fsync of the stopped replica under fsync=os. Only its index file records that. */
  void failFsyncOfAcknowledgedEntries() throws IOException {
    try (HardStateStore open = SmallHardState.open(disk, RAFT)) {
      open.saveAcksBeforeFsync(GROUP, true);
    }
    try (PartitionLog log = openOn(disk, RecoveryHint.NONE)) {
      long next = log.lastIndex() + 1;
      disk.failSync(1);
      assertThatIOException().isThrownBy(() -> log.append(List.of(entry(next, termOf(next), 0))));
    }
  }

  HardState storedState() throws IOException {
    try (HardStateStore open = SmallHardState.open(disk, RAFT)) {
      return open.state(GROUP);
    }
  }

  @Override
  public SimulatedDisk disk() {
    return disk;
  }

  @Override
  public void work() throws Exception {
    start();
  }

  @Override
  public void start() throws Exception {
    hardState = SmallHardState.open(disk, RAFT);
    repair(); // Also completes a replacement that a crash interrupted.
    if (kind == Kind.REPLACED && !replaced) {
      hardState.damage(GROUP).joining("replaced");
      newJob().discardLog();
      replaced = true;
      repair();
    }
  }

  private RepairJob newJob() {
    RepairContext context =
        new RepairContext(
            disk,
            hardState,
            new DiskSpace(disk, DIRECTORY, DiskSpace.Limits.withLow(4)),
            RateThrottler.ofSystem(1L << 40),
            !disk.bootId().equals(bootAtSetUp));
    return new RepairJob(context, SPEC, new RecoveryPointListener(), peers, new Metadata());
  }

  private void repair() throws IOException {
    if (hardState.state(GROUP).health() == StoredHealth.STORED_OK) {
      return;
    }
    RepairJob job = newJob();
    for (int attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      RepairJob.Outcome outcome = job.attempt();
      if (disk.isDead()) {
        throw new IOException("the disk died");
      }
      if (outcome == RepairJob.Outcome.DONE) {
        return;
      }
    }
    throw new AssertionError("not repaired: " + job.status().getStep());
  }

  private final class Metadata implements GroupMetadata {
    @Override
    public PartitionEntry assignment() {
      return assignment;
    }

    @Override
    public FloorDecision lowerFloor(LowerFloor request, LogEnd floor) {
      return hasMetadataLeader
          ? FloorDecision.decide(assignment, replica -> true, request)
          : new FloorDecision.Wait("no metadata leader");
    }
  }

  /** Mirrors {@code ReplicaLogListener}. */
  private final class RecoveryPointListener implements LogListener {
    @Override
    public void failed(String reason, Throwable cause) {
      assertThat(disk.isDead() || fsyncsMayFail).as(reason).isTrue();
    }

    @Override
    public void lowerRecoveryPoint(RecoveryPoint point) throws IOException {
      RecoveryPoint stored = hardState.state(GROUP).recoveryPoint();
      if (stored != null && stored.index() > point.index()) {
        hardState.saveRecoveryPoints(Map.of(GROUP, point));
      }
    }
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
  public void check() throws Exception {
    HardState state = hardState.state(GROUP);
    assertThat(state.health()).isEqualTo(StoredHealth.STORED_OK);
    assertThat(state.term()).isIn(8L, (long) LEADER_TERM);
    assertThat(state.votedFor())
        .as("the vote of the current term survives")
        .isEqualTo(state.term() == 8 ? "b3:0:0" : "");
    List<Checkpoint> checkpoints = CheckpointStore.open(disk, DIRECTORY).checkpoints();
    if (!fsyncsMayFail && kind != Kind.FIRST_SEGMENT_LOST) {
      assertThat(checkpoints).isNotEmpty();
    }
    Checkpoint newest =
        checkpoints.isEmpty() ? Checkpoint.getDefaultInstance() : checkpoints.get(0);
    RecoveryHint hint =
        new RecoveryHint(
            newest.getIndex(), state.recoveryPoint(), !disk.bootId().equals(bootAtSetUp));
    try (PartitionLog log = openOn(disk, hint)) {
      long last = log.lastIndex();
      assertThat(last).isEqualTo(expectedLast());
      assertThat(TermCheck.firstImpossibleEntry(log, 0, state.term())).isEmpty();
      assertThat(log.termAt(newest.getIndex())).isEqualTo(newest.getTerm());
      if (checkpoints.isEmpty()) {
        assertThat(log.firstIndex()).as("a log without a checkpoint is complete").isEqualTo(1);
      }
      for (long index = leader.firstIndex(); index <= last; index++) {
        assertThat(log.read(index)).as("entry %d", index).isEqualTo(leader.read(index));
      }
      long next = last + 1;
      log.append(List.of(new BatchEntry(next, LEADER_TERM, TestBatches.records(1, 90, 1, 1))));
      assertThat(log.lastIndex()).isEqualTo(next);
    }
    checkNothingIsDestroyed();
  }

  private long expectedLast() {
    return switch (kind) {
      case CORRUPT -> 50;
      case LOSS_ACCEPTED -> lost == null ? ENTRIES : lost.firstIndex() - 1;
      default -> ENTRIES;
    };
  }

  /**
   * Checks that the old segments still exist in place or in quarantine. Uncommitted, unsynced and
   * expired entries are exempt.
   */
  private void checkNothingIsDestroyed() {
    boolean tailMayGo = fsyncsMayFail && kind == Kind.TAIL;
    if (kind == Kind.OTHER_TAIL
        || kind == Kind.FLIPPED_TERM
        || kind == Kind.LOST
        || kind == Kind.FAR_BEHIND
        || tailMayGo) {
      return;
    }
    before.forEach(
        (path, content) ->
            assertThat(disk.allContent().entrySet())
                .as("original contents of %s", path)
                .anyMatch(
                    now ->
                        now.getKey().getFileName().toString().startsWith(nameOf(path))
                            && beginsWith(now.getValue(), content)));
  }

  private static String nameOf(Path path) {
    return path.getFileName().toString();
  }

  private static boolean beginsWith(ByteBuffer all, byte[] begin) {
    return all.remaining() >= begin.length
        && all.slice(0, begin.length).equals(ByteBuffer.wrap(begin));
  }
}
