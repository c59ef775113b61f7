package io.millrace.broker.log;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.PendingIo;
import io.millrace.broker.io.Quarantine;
import io.millrace.broker.log.compacted.CompactedPrefix;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.protocol.message.CompactedInfo;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * The log of one replica: a sequence of Raft entries, each a record batch or a control batch,
 * stored in segment files. Entries are addressed by Raft index and records by offset. Control
 * batches take an index but no offset.
 *
 * <p>An example of the two numberings:
 *
 * <pre>
 * call                        index    offsets    logEndOffset()
 * append 3 records                1     0 to 2                 3
 * append an offset commit         2       none                 3
 * append 2 records                3     3 to 4                 5
 * truncateSuffix(2)                                            3    a new leader lacks entry 3
 * append 1 record                 3          3                 4    offset 3 is another record now
 * </pre>
 *
 * <p>Thread-safe. Writes are serialized. Readers see every completely written entry, whether or not
 * it is durable or committed, and do not wait for an append's fsync.
 *
 * <p>A failed write or fsync throws {@link LogFailedException} and leaves the log read-only until
 * it is reopened. A read that finds invalid data throws {@link CorruptLogException}.
 */
public final class PartitionLog implements ReadableLog, AutoCloseable {

  private final LogState state;

  @GuardedBy("state.appendLock")
  private final LogAppender appender;

  private final LogSyncer syncer;
  private final LogReader reader = new LogReader();
  private final IndexRepair indexes;
  private final LogTruncator truncator;
  private final LogPrefix prefix;
  private final RecoveryReport recovery;
  private final AtomicLong fsyncUpTo = new AtomicLong();
  private volatile long strengthenedAtOffset;
  private volatile LongConsumer appendListener = baseOffset -> {};

  private PartitionLog(LogState state, RecoveryHint hint) throws IOException {
    this.state = state;
    this.appender = new LogAppender(state);
    LogRecovery.Result recovered = new LogRecovery(state, hint).run(appender);
    this.recovery = recovered.report();
    this.syncer = new LogSyncer(state, recovered.recoveryPoint(), hint);
    this.indexes = new IndexRepair(state, syncer);
    this.truncator = new LogTruncator(state, syncer, appender, reader, indexes);
    this.prefix = new LogPrefix(state, syncer, appender, reader, indexes);

    // The previous process may have died before it synced the name of the newest file.
    state.directoryDirty = syncer.isDirty();
    try {
      if (recovered.needsSync() || state.config.fsync() != FsyncPolicy.OS) {
        syncer.sync();
      }
      state.compacted.load(logEndOffset());
    } catch (LogFailedException e) {
      throw new LogFailedException(
          e.getMessage(), e, syncer.recoveryPoint(), termAt(lastIndex()), lastIndex());
    }
  }

  /**
   * Opens or creates a log. {@link LogRecovery} truncates a torn tail. The remaining entries are
   * then fsynced, because the replica may acknowledge them; {@link FsyncPolicy#OS} does so only
   * after power loss or a repair.
   *
   * @throws CorruptLogException if durable entries are missing or corrupt; no file is modified
   * @throws LogFormatException if the files belong to another log or a newer version; no file is
   *     modified
   * @throws LogFailedException if the fsync fails
   */
  public static PartitionLog open(
      Disk disk,
      Path directory,
      LogIdentity identity,
      LogConfig config,
      RecoveryHint hint,
      LogListener listener)
      throws IOException {
    LogState state = new LogState(disk, directory, identity, config, listener);
    try {
      return new PartitionLog(state, hint);
    } catch (IOException | RuntimeException e) {
      state.compacted.close();
      state.files.closeAll();
      throw e;
    }
  }

  /**
   * Appends entries and assigns their offsets. With {@link FsyncPolicy#ALWAYS} they are durable on
   * return.
   *
   * @throws IllegalStateException if an index or term is out of order; nothing is written
   * @throws IllegalArgumentException if an entry is not exactly one batch; nothing is written
   */
  public void append(List<BatchEntry> entries) throws IOException {
    if (write(entries)) {
      sync();
    }
  }

  /**
   * Like {@link #append}, but leaves the fsync to the caller.
   *
   * @return whether the entries must be made durable before they are acknowledged
   */
  public boolean write(List<BatchEntry> entries) throws IOException {
    synchronized (state.appendLock) {
      checkWritable();
      appender.validate(entries);
      PendingIo.Operation operation = state.pendingIo.begin();
      try (operation) {
        long baseOffset = logEndOffset();
        long firstIndex = lastIndex() + 1;
        try {
          appender.append(entries);
        } catch (IOException | RuntimeException e) {
          throw state.appendFailed(e);
        }
        appendListener.accept(baseOffset);
        return syncsOnAppend(firstIndex);
      }
    }
  }

  /**
   * Sets a listener that receives each append's base offset once it is readable, before the fsync.
   */
  public void onAppend(LongConsumer listener) {
    appendListener = listener;
  }

  public LogConfig config() {
    return state.config;
  }

  /**
   * Changes the fsync policy of later appends. The caller must not change the segment limits at the
   * same time.
   */
  public void setFsync(FsyncPolicy policy, int intervalMillis) {
    if (policy.compareTo(state.config.fsync()) < 0) {
      strengthenedAtOffset = logEndOffset();
    }
    state.config = state.config.withFsync(policy, intervalMillis);
  }

  /**
   * Makes the appends up to an index durable on return, whatever the policy is. Brokers learn of a
   * new policy at different times. Without this, a leader that already has {@code fsync=always}
   * would count the ack of a follower that still has {@code fsync=os}.
   */
  public void requireFsyncUpTo(long index) {
    fsyncUpTo.accumulateAndGet(index, Math::max);
  }

  /** Returns whether an append that begins at this index waits for its fsync. */
  public boolean syncsOnAppend(long index) {
    return state.config.fsync() == FsyncPolicy.ALWAYS || index <= fsyncUpTo.get();
  }

  /** Returns a policy that the record at an offset has at least been stored with. */
  public FsyncPolicy fsyncPolicyAt(long offset) {
    FsyncPolicy current = state.config.fsync();
    return offset < strengthenedAtOffset ? FsyncPolicy.OS : current;
  }

  /** Makes all appended entries durable, regardless of the fsync policy. */
  public void sync() throws IOException {
    syncer.sync();
  }

  /**
   * Starts a {@link #sync} that shares its fsync with other logs, or returns null if the disk has
   * no journal that takes it. The caller must finish it before it removes entries.
   */
  public @Nullable SharedSync startSharedSync() throws IOException {
    return syncer.startShared();
  }

  /**
   * Durably removes all entries after an index, if there are any.
   *
   * @throws IllegalArgumentException if the index is less than {@code firstIndex() - 1}
   */
  public void truncateSuffix(long lastIndexKept) throws IOException {
    removeEntries(
        "truncation",
        () -> {
          if (lastIndexKept < firstIndex() - 1) {
            throw new IllegalArgumentException(
                String.format(
                    "Cannot truncate %s to index %s: it starts at %s",
                    directory(), lastIndexKept, firstIndex()));
          }
          if (lastIndexKept < lastIndex()) {
            truncator.truncateSuffix(lastIndexKept);
          }
        });
  }

  /**
   * Durably quarantines all segments and continues as an empty log at the given index and offset.
   *
   * @return the quarantine directory, or null if all files were missing
   */
  public @Nullable Path reset(long nextIndex, long nextOffset) throws IOException {
    if (nextIndex < 1 || nextOffset < 0) {
      throw new IllegalArgumentException(
          "A log cannot start at index " + nextIndex + ", offset " + nextOffset);
    }
    Quarantine quarantine = new Quarantine(state.disk, state.directory);
    synchronized (state.deleteLock) {
      removeEntries(
          "reset",
          () -> {
            prefix.deleteDropped(0, 0, 0); // Recovery would mistake these files for live segments.
            truncator.reset(new SegmentName(nextOffset, nextIndex), quarantine);
          });
    }
    return quarantine.directory();
  }

  private void removeEntries(String operation, LogState.Change change) throws IOException {
    synchronized (state.appendLock) {
      synchronized (state.syncLock) {
        checkWritable();
        try {
          change.run();
        } catch (IOException e) {
          throw state.fail(operation, e);
        }
        syncer.sync();
      }
    }
  }

  private void checkWritable() throws LogFailedException {
    state.checkNotFailed();
    if (state.closed) {
      throw new IllegalStateException(directory() + " is closed");
    }
  }

  @Override
  public @Nullable ByteBuffer read(long index) throws IOException {
    return indexes.lookUp(view -> view.contains(index) ? reader.read(view, index) : null);
  }

  /**
   * Returns record batches for a fetch, starting with the one that contains {@code offset}. Control
   * batches are omitted. The slice is empty if no batch qualifies; the caller must release it.
   *
   * @param endOffset only batches that end at or before this offset qualify
   * @param aborted records to omit as well; {@code offset} must not be one of them
   */
  public FetchSlice slice(long offset, long endOffset, AbortedOffsets aborted, ReadLimits limits)
      throws IOException {
    FetchSlice slice =
        indexes.lookUp(view -> SliceBuilder.build(view, offset, endOffset, aborted, limits));
    return slice == null ? FetchSlice.empty(offset) : slice;
  }

  /** Visits the control batches at or after an index, in order. The visitor may keep them. */
  public void forEachControl(long fromIndex, Consumer<BatchEntry> visitor) throws IOException {
    BatchEntry entry =
        indexes.lookUp(view -> reader.nextControl(view, Math.max(fromIndex, view.firstIndex())));
    while (entry != null) {
      visitor.accept(entry);
      long next = entry.index() + 1;
      entry = indexes.lookUp(view -> reader.nextControl(view, next));
    }
  }

  /**
   * Returns the verified batch that contains an offset, or null if the offset is out of range.
   *
   * @throws CorruptLogException if the stored batch is corrupt
   */
  public @Nullable ByteBuffer readAtOffset(long offset) throws IOException {
    return indexes.lookUp(view -> LogReader.readAtOffset(view, offset));
  }

  /** Returns the first record in {@code [fromOffset, endOffset)} at or after a time, or null. */
  public @Nullable OffsetAndTimestamp offsetForTimestamp(
      long timestampMillis, long fromOffset, long endOffset) throws IOException {
    long uncompacted = Math.max(fromOffset, state.compacted.info().getEndOffset());
    OffsetAndTimestamp found = compactedReader().offsetForTimestamp(timestampMillis, fromOffset);
    if (found != null) {
      return found.offset() < endOffset ? found : null;
    }
    return indexes.lookUp(
        view -> LogReader.offsetForTimestamp(view, timestampMillis, uncompacted, endOffset));
  }

  /** Returns the largest timestamp of any stored record, even an unreadable one, or -1. */
  public long maxTimestamp() {
    return LongStream.concat(
            segments().stream().mapToLong(SegmentSummary::maxTimestamp),
            state.compacted.chunks().stream().mapToLong(chunk -> chunk.getMaxTimestamp()))
        .reduce(-1, Math::max);
  }

  /** Throws {@link CorruptLogException} if a segment of this log has lost its file. */
  public void throwIfMissing(Path segmentFile) {
    indexes.throwIfMissing(segmentFile);
  }

  @Override
  public Path directory() {
    return state.directory;
  }

  @Override
  public long firstIndex() {
    return state.view.firstIndex();
  }

  @Override
  public long lastIndex() {
    return state.view.lastIndex();
  }

  @Override
  public long logStartOffset() {
    return state.view.logStartOffset();
  }

  @Override
  public long logEndOffset() {
    return state.view.logEndOffset();
  }

  @Override
  public long termAt(long index) {
    return state.view.termAt(index);
  }

  @Override
  public EpochTable epochs() {
    return state.view.epochs();
  }

  /** Returns the first offset of any later term, or else the log end offset (as in KIP-101). */
  public long endOffsetOfTerm(long term) {
    LogView view = state.view;
    return view.epochs().endOffsetOfTerm(term, view.logEndOffset());
  }

  public RecoveryPoint recoveryPoint() {
    return syncer.recoveryPoint();
  }

  /** Returns whether there is data that has not been fsynced. */
  public boolean dirty() {
    return syncer.isDirty();
  }

  /** Returns what recovery did when the log was opened. */
  public RecoveryReport recovery() {
    return recovery;
  }

  /** Returns the records that compaction has moved out of the segments. */
  public CompactedPrefix compacted() {
    return state.compacted;
  }

  /** Returns the reader of the {@link #compacted} records. */
  public CompactedReader compactedReader() {
    return new CompactedReader(state.compacted);
  }

  /** Like {@link #logStartOffset}, but includes the compacted file if the segments continue it. */
  public long firstStoredOffset() {
    long segmentsStart = logStartOffset();
    CompactedInfo compacted = state.compacted.info();
    return compacted.getEndOffset() < segmentsStart
        ? segmentsStart
        : Math.min(segmentsStart, compacted.getStartOffset());
  }

  /** Returns the retention operations of this log. */
  public LogPrefix prefix() {
    return prefix;
  }

  /** Returns the replica's disk operations in progress, for detecting a hung disk. */
  public PendingIo pendingIo() {
    return state.pendingIo;
  }

  /**
   * Returns the size of the compacted records and all segment files, including those awaiting
   * deletion.
   */
  public long sizeBytes() {
    LogView view = state.view;
    return view.segments().stream().mapToLong(view::fileBytes).sum()
        + prefix.droppedBytes()
        + state.compacted.info().getBytes();
  }

  /** Returns a snapshot of the segment files, oldest first. */
  public List<Path> segmentFiles() {
    return state.view.files();
  }

  public int segmentCount() {
    return state.view.segments().size();
  }

  /** Describes all segments, oldest first, without I/O. */
  public List<SegmentSummary> segments() {
    LogView view = state.view;
    return view.segments().stream().map(segment -> SegmentSummary.of(view, segment)).toList();
  }

  /** Returns whether an I/O error has made the log read-only. */
  public boolean failed() {
    return state.failed();
  }

  /**
   * Returns whether a failed fsync or truncation may have lost entries after the recovery point. A
   * failed append alone, as on a full disk, does not affect earlier entries.
   */
  public boolean durabilityUnknown() {
    return state.durabilityUnknown();
  }

  public boolean isClosed() {
    return state.closed;
  }

  int openFiles() {
    return state.files.openFiles();
  }

  /** Syncs and closes the log. Later reads return nothing, but unreleased slices stay valid. */
  @Override
  public void close() throws IOException {
    try {
      closeSegments();
    } finally {
      state.compacted.close();
    }
  }

  private void closeSegments() throws IOException {
    synchronized (state.deleteLock) {
      synchronized (state.appendLock) {
        synchronized (state.syncLock) {
          try {
            if (!state.closed && !failed()) {
              syncer.sync();
              syncActiveSegment();
            }
          } finally {
            state.excludingReaders(() -> state.closed = true);
            state.files.closeAll();
          }
        }
      }
    }
  }

  @GuardedBy("state.syncLock")
  private void syncActiveSegment() throws LogFailedException {
    syncer.syncJournaledEntries();
    try {
      state.view.active().index().sync();
    } catch (IOException e) {
      throw state.fail("fsync of the index", e);
    }
  }
}
