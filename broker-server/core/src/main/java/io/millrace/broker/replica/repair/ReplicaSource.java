package io.millrace.broker.replica.repair;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Platform;
import io.millrace.broker.io.Disk;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.ReadableLog;
import io.millrace.broker.log.repair.CorruptLog;
import io.millrace.broker.log.repair.SegmentRepair;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.LogEnd;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.protocol.message.EntryRange;
import io.millrace.protocol.message.PartitionDigestsRequest;
import io.millrace.protocol.message.PartitionDigestsResponse;
import io.millrace.protocol.message.ReplicaCheckpointRequest;
import io.millrace.protocol.message.ReplicaFetchRequest;
import io.millrace.protocol.message.ReplicaStateResponse;
import io.millrace.protocol.message.TermStart;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves log state, entries and checkpoints to brokers that are repairing a replica. Checksums are
 * verified before entries are sent. The methods that serve a request return null if the log is not
 * open.
 *
 * <p>Threading: thread-safe; blocks on disk reads.
 */
public final class ReplicaSource {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaSource.class);

  /** Maximum response size. A single larger entry is still sent. */
  private static final int MAX_BYTES = 4 << 20;

  /** Maximum number of checkpoints cached between the parts of a transfer. */
  static final int MAX_CACHED_CHECKPOINTS = 4;

  /**
   * An open log and the status of its replica.
   *
   * @param replica the replica's peer id
   * @param joining whether the replica is new and not yet a member
   * @param members the latest configuration entry, or an empty one if it is unknown
   * @param voting whether the replica participates in Raft
   * @param intact whether the log is free of known gaps
   * @param leaderTerm the term in which the replica is the confirmed leader, or 0
   * @param lastIndex index of the last entry, including entries not yet written
   * @param onFailure called when an entry cannot be read
   * @param onFetch called when a peer fetches data
   */
  public record Source(
      String replica,
      boolean joining,
      ConfigurationAt members,
      ReadableLog log,
      boolean voting,
      boolean intact,
      long term,
      long leaderTerm,
      long lastIndex,
      Consumer<Exception> onFailure,
      Runnable onFetch) {

    /** Describes a replica that participates in Raft. */
    public static Source ofRunning(Replica replica) {
      long leaderTerm = replica.activeLeaderTerm();
      return new Source(
          replica.spec().self().toString(),
          false,
          replica.latestConfiguration(),
          replica.log(),
          true,
          true,
          replica.term(),
          leaderTerm,
          replica.lastProposedIndex(),
          replica::storageFailed,
          replica.log().compacted()::markCopied);
    }

    /** Describes a replica that is being repaired. */
    static Source ofStopped(ReplicaSpec spec, HardState state, ReadableLog log) {
      return new Source(
          spec.self().toString(),
          state.isJoining(),
          ConfigurationAt.getDefaultInstance(),
          log,
          false,
          state.health() == StoredHealth.STORED_SUSPECT,
          state.term(),
          0,
          log.lastIndex(),
          e -> LOG.warn("{}: failed to read entries for another broker", spec.displayName(), e),
          () -> {});
    }
  }

  /** Stored batches, or {@code changed} if the log or leadership no longer matches the request. */
  public record Entries(boolean changed, List<ByteBuffer> batches) {

    static final Entries CHANGED = new Entries(true, List.of());
  }

  /** A part of a serialized checkpoint. The index is 0 if the checkpoint does not exist. */
  public record CheckpointPart(long index, int totalBytes, ByteBuffer bytes) {

    static final CheckpointPart NONE = new CheckpointPart(0, 0, ByteBuffer.allocate(0));
  }

  private record CachedCheckpoint(long index, long term, byte[] bytes) {}

  private final Disk disk;
  private final Function<String, @Nullable Source> sources;

  @GuardedBy("cache")
  private final Map<String, CachedCheckpoint> cache = new LinkedHashMap<>();

  /** The {@code sources} function maps a Raft group name to its open log, or to null. */
  public ReplicaSource(Disk disk, Function<String, @Nullable Source> sources) {
    this.disk = disk;
    this.sources = sources;
  }

  /** Describes a Raft group's local log. */
  public @Nullable ReplicaStateResponse state(String raftGroup) throws IOException {
    Source source = sources.apply(raftGroup);
    if (source == null) {
      return null;
    }
    ReadableLog log = source.log();
    LogEnd written = CheckpointStore.endOf(disk, log);
    long lastTerm = written.term();
    // Include unwritten entries, because the requester may have acknowledged them before it
    // stopped.
    // Their term is known only if it is the current one.
    long lastIndex =
        lastTerm == source.term() ? Math.max(source.lastIndex(), written.index()) : written.index();
    EpochTable terms = log.epochs();
    ReplicaStateResponse.Builder state =
        ReplicaStateResponse.newBuilder()
            .setPresent(true)
            .setReplica(source.replica())
            .setJoins(source.joining())
            .setMembersIndex(source.members().getIndex())
            .setMembersTerm(source.members().getTerm())
            .setVotes(source.voting())
            .setIntact(source.intact())
            .setTerm(source.term())
            .setLeads(
                source.leaderTerm() != 0
                    && source.leaderTerm() == source.term()
                    // Followers can commit entries before the leader writes them. The term table is
                    // accurate only once an entry of this term is written locally.
                    && source.leaderTerm() == lastTerm)
            .setFirstIndex(log.firstIndex())
            .setFirstOffset(log.logStartOffset())
            .setLastIndex(lastIndex)
            .setLogEndOffset(log.logEndOffset())
            .setLastTerm(lastTerm);
    for (int i = 0; i < terms.size(); i++) {
      state.addTerms(
          TermStart.newBuilder().setTerm(terms.term(i)).setFirstIndex(terms.firstIndex(i)));
    }
    if (log instanceof CorruptLog corrupt) {
      corrupt.gaps().forEach(gap -> state.addCorrupt(toRange(gap)));
    }
    // Read this after the first offset, so that the file reaches that offset.
    if (log instanceof PartitionLog open) {
      state.setCompacted(open.compacted().info());
    }
    return state.build();
  }

  /** Reads entries after checking the preceding term, as AppendEntries does (Raft section 5.3). */
  public @Nullable Entries entries(ReplicaFetchRequest request) throws IOException {
    Source source = sources.apply(request.getGroup());
    if (source == null) {
      return null;
    }
    source.onFetch().run();
    if (request.hasCompacted()) {
      return compactedPart(source, request);
    }
    ReadableLog log = source.log();
    long from = request.getFromIndex();
    boolean continues =
        request.getPreviousTerm() == 0
            ? from == log.firstIndex()
            : log.termAt(from - 1) == request.getPreviousTerm();
    if (source.leaderTerm() != request.getLeaderTerm() || !continues) {
      return Entries.CHANGED;
    }
    List<ByteBuffer> batches = new ArrayList<>();
    int wanted = Math.max(1, Math.min(request.getMaxBytes(), MAX_BYTES));
    int bytes = 0;
    try {
      for (long index = from; index <= log.lastIndex() && bytes < wanted; index++) {
        ByteBuffer batch = log.read(index);
        if (batch == null || bytes > 0 && bytes + batch.remaining() > wanted) {
          break;
        }
        batches.add(batch);
        bytes += batch.remaining();
      }
    } catch (IOException | RuntimeException e) {
      source.onFailure().accept(e);
      throw e;
    }
    return new Entries(false, batches);
  }

  private static Entries compactedPart(Source source, ReplicaFetchRequest request)
      throws IOException {
    if (!(source.log() instanceof PartitionLog log)) {
      return Entries.CHANGED;
    }
    try {
      return Objects.requireNonNullElse(
          log.compacted().read(file -> CompactedTransfer.serve(file, request)), Entries.CHANGED);
    } catch (CorruptLogException e) {
      source.onFailure().accept(e);
      throw e;
    }
  }

  /** Computes digests of the requested entry ranges. */
  public @Nullable PartitionDigestsResponse digests(PartitionDigestsRequest request)
      throws IOException {
    Source source = sources.apply(request.getGroup());
    if (source == null) {
      return null;
    }
    try {
      return EntryDigests.of(source.log(), request, Platform.current()::nanoTime);
    } catch (IOException | RuntimeException e) {
      source.onFailure().accept(e);
      throw e;
    }
  }

  /** Reads a part of the newest checkpoint, or of the one whose transfer is in progress. */
  public @Nullable CheckpointPart checkpoint(ReplicaCheckpointRequest request) throws IOException {
    Source source = sources.apply(request.getGroup());
    if (source == null) {
      return null;
    }
    CachedCheckpoint checkpoint = checkpointFor(request, source.log());
    if (checkpoint == null) {
      return CheckpointPart.NONE;
    }
    byte[] all = checkpoint.bytes();
    int from = Math.max(0, Math.min(request.getPosition(), all.length));
    int length =
        Math.min(all.length - from, Math.max(1, Math.min(request.getMaxBytes(), MAX_BYTES)));
    updateCache(from + length == all.length, request.getGroup(), checkpoint);
    return new CheckpointPart(checkpoint.index(), all.length, ByteBuffer.wrap(all, from, length));
  }

  private @Nullable CachedCheckpoint checkpointFor(
      ReplicaCheckpointRequest request, ReadableLog log) throws IOException {
    long wanted = request.getIndex();
    CachedCheckpoint kept;
    synchronized (cache) {
      kept = cache.get(request.getGroup());
    }
    if (wanted != 0
        && kept != null
        && kept.index() == wanted
        && matches(kept.index(), kept.term(), log)) {
      return kept; // Finish this transfer even if a newer checkpoint exists.
    }
    Checkpoint newest = newestCheckpoint(disk, log);
    return newest == null || wanted != 0 && wanted != newest.getIndex()
        ? null
        : new CachedCheckpoint(newest.getIndex(), newest.getTerm(), newest.toByteArray());
  }

  private void updateCache(boolean last, String raftGroup, CachedCheckpoint checkpoint) {
    synchronized (cache) {
      cache.remove(raftGroup); // Reinsertion makes it the most recently used.
      if (!last) {
        cache.put(raftGroup, checkpoint);
        if (cache.size() > MAX_CACHED_CHECKPOINTS) {
          cache.remove(cache.keySet().iterator().next());
        }
      }
    }
  }

  private static @Nullable Checkpoint newestCheckpoint(Disk disk, ReadableLog log)
      throws IOException {
    for (Checkpoint each : CheckpointStore.open(disk, log.directory()).checkpoints()) {
      if (matches(each, log)) {
        return each;
      }
    }
    return null;
  }

  /** Returns whether the checkpoint's entry is in the log or immediately precedes it. */
  static boolean matches(Checkpoint checkpoint, ReadableLog log) {
    return matches(checkpoint.getIndex(), checkpoint.getTerm(), log);
  }

  private static boolean matches(long index, long term, ReadableLog log) {
    return index == log.firstIndex() - 1 || log.termAt(index) == term;
  }

  static EntryRange toRange(SegmentRepair.Gap gap) {
    return EntryRange.newBuilder()
        .setFirstIndex(gap.firstIndex())
        .setNextIndex(gap.nextIndex())
        .setFirstOffset(gap.firstOffset())
        .setNextOffset(gap.nextOffset())
        .build();
  }
}
