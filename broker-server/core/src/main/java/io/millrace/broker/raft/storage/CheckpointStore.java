package io.millrace.broker.raft.storage;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.io.AtomicFile;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.Quarantine;
import io.millrace.broker.log.ReadableLog;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.message.Checkpoint;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Stores the two newest checkpoints of a replica. A checkpoint is a snapshot of the state machine
 * (Raft section 7); it contains no records.
 *
 * <pre>
 * offset size
 * 0      8    {@link FileHeader} with magic "MRCP" and version 1
 * 8      ...  {@link ChecksummedRecord} containing a Checkpoint
 * </pre>
 *
 * <p>Durability: {@link #write} atomically replaces the older generation, so the newer one survives
 * any crash. The caller must first fsync the log up to the checkpoint index.
 *
 * <p>Threading: thread-safe.
 */
public final class CheckpointStore {

  private static final int MAGIC = 0x4D524350;
  public static final short FORMAT_VERSION = 1;

  private static final String[] NAMES = {"checkpoint.0", "checkpoint.1"};

  private static final String QUARANTINE_SUFFIX = ".aside-";

  /** A checkpoint file that failed validation. */
  public record CorruptFile(Path file, String reason) {}

  private final Disk disk;
  private final Path directory;
  private final List<Checkpoint> valid = new ArrayList<>();

  @GuardedBy("this")
  private final List<CorruptFile> corruptFiles = new ArrayList<>();

  @GuardedBy("this")
  private final long[] indexes = new long[NAMES.length];

  @GuardedBy("this")
  private int nextGeneration;

  private CheckpointStore(Disk disk, Path directory) throws IOException {
    this.disk = disk;
    this.directory = directory;
    long newest = -1;
    for (int generation = 0; generation < NAMES.length; generation++) {
      Path path = directory.resolve(NAMES[generation]);
      Checkpoint checkpoint = read(path);
      if (checkpoint != null) {
        valid.add(checkpoint);
        indexes[generation] = checkpoint.getIndex();
        if (checkpoint.getIndex() > newest) {
          newest = checkpoint.getIndex();
          nextGeneration = 1 - generation;
        }
      }
    }
    valid.sort(Comparator.comparingLong(Checkpoint::getIndex).reversed());
  }

  /**
   * Reads both generations without modifying them.
   *
   * @throws IOException if a file cannot be read or has a newer format
   */
  public static CheckpointStore open(Disk disk, Path directory) throws IOException {
    return new CheckpointStore(disk, directory);
  }

  /** Returns the paths of both generations, whether or not they exist. */
  public static List<Path> files(Path directory) {
    return Stream.of(NAMES).map(directory::resolve).toList();
  }

  /** Returns a file's format version, or -1 if it has no valid header. */
  public static int formatOf(Disk disk, Path path) throws IOException {
    return FileHeader.read(disk, path, MAGIC);
  }

  /** Returns the checkpoint in a file, or null if the file is missing or corrupt. */
  @GuardedBy("this")
  private @Nullable Checkpoint read(Path path) throws IOException {
    ByteBuffer body = FileHeader.readBody(disk, path, MAGIC, FORMAT_VERSION);
    Checkpoint checkpoint = body == null ? null : ChecksummedRecord.read(body, Checkpoint.parser());
    if (body != null && checkpoint != null && !body.hasRemaining()) {
      return checkpoint;
    }
    if (disk.exists(path)) {
      corruptFiles.add(
          new CorruptFile(path, body == null ? "invalid header" : "length or CRC does not match"));
    }
    return null;
  }

  /** Returns the valid checkpoints found by {@link #open}, newest first. */
  public List<Checkpoint> checkpoints() {
    return List.copyOf(valid);
  }

  public synchronized List<CorruptFile> corruptFiles() {
    return List.copyOf(corruptFiles);
  }

  /** Returns the index of the newest checkpoint, or 0 if there is none. */
  public synchronized long newestIndex() {
    return Math.max(indexes[0], indexes[1]);
  }

  /**
   * Returns the log's last fsynced position (which may be null), advanced to the newest checkpoint
   * if that is later. The log is always fsynced before a checkpoint is written.
   */
  public RecoveryPoint durablePoint(@Nullable RecoveryPoint lastSynced) {
    long index = newestIndex();
    return lastSynced != null && lastSynced.index() >= index
        ? lastSynced
        : new RecoveryPoint(index, 0, 0);
  }

  /** Returns a log's end, taken from its checkpoint if retention has emptied the log. */
  public static LogEnd endOf(Disk disk, ReadableLog log) throws IOException {
    long last = log.lastIndex();
    long term = log.termAt(last);
    if (term == 0) {
      term =
          open(disk, log.directory()).checkpoints().stream()
              .filter(checkpoint -> checkpoint.getIndex() == last)
              .mapToLong(Checkpoint::getTerm)
              .findFirst()
              .orElse(0);
    }
    return new LogEnd(term, last);
  }

  /** Returns the highest index that both generations cover. */
  public synchronized long oldestIndex() {
    return Math.min(indexes[0], indexes[1]);
  }

  /**
   * Overwrites the older generation with the newer one, so that neither needs earlier log entries.
   *
   * @throws IOException if the newest checkpoint is missing or corrupt, or the write fails
   */
  public synchronized void copyNewest() throws IOException {
    Path newest = directory.resolve(NAMES[1 - nextGeneration]);
    Checkpoint checkpoint = read(newest);
    if (checkpoint == null) {
      throw new IOException(newest + " is missing or corrupt");
    }
    write(checkpoint);
  }

  /**
   * Durably quarantines checkpoints above an index, before the log is truncated there. Corrupt
   * files are quarantined too, because their index is unknown.
   */
  public synchronized void quarantineAbove(long index) throws IOException {
    for (int generation = 0; generation < NAMES.length; generation++) {
      Path path = directory.resolve(NAMES[generation]);
      Checkpoint checkpoint = read(path);
      if (disk.exists(path) && (checkpoint == null || checkpoint.getIndex() > index)) {
        String prefix = NAMES[generation] + QUARANTINE_SUFFIX;
        disk.rename(path, Quarantine.unusedPath(disk, directory, prefix));
        disk.syncDirectory(directory);
        valid.remove(checkpoint);
        indexes[generation] = 0;
      }
    }
    nextGeneration = indexes[0] <= indexes[1] ? 0 : 1;
  }

  public synchronized void write(Checkpoint checkpoint) throws IOException {
    ByteBuffer out = ByteBuffer.allocate(FileHeader.BYTES + ChecksummedRecord.sizeOf(checkpoint));
    FileHeader.put(out, MAGIC, FORMAT_VERSION);
    ChecksummedRecord.put(out, checkpoint);
    AtomicFile.write(disk, directory.resolve(NAMES[nextGeneration]), out.flip());
    indexes[nextGeneration] = checkpoint.getIndex();
    nextGeneration = 1 - nextGeneration;
  }
}
