package io.millrace.broker.raft.storage;

import io.millrace.broker.io.Disk;
import io.millrace.broker.raft.message.GroupRecord;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The two identical copies of the hard state, {@code votes.a} and {@code votes.b}. Each is an
 * append-only file in which the last record of a Raft group is its state.
 *
 * <p>Durability: the copies are written and fsynced one after the other, so a crash can tear only
 * one. Their contents are unknown after a failed write, so the next write replaces both.
 *
 * <p>Not thread-safe.
 */
final class HardStateFiles implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(HardStateFiles.class);

  static final String FILE_A = "votes.a";
  static final String FILE_B = "votes.b";
  private static final String NEW_SUFFIX = ".new";

  private final Disk disk;
  private final Path directory;
  private final int fileBytes;
  private final Map<String, GroupRecord> written = new HashMap<>();

  @SuppressWarnings("NullAway.Init") // Set by load.
  private HardStateFile a;

  @SuppressWarnings("NullAway.Init") // Set by load.
  private HardStateFile b;

  private long sequence;
  private boolean needsRewrite;

  /** See {@link HardStateStore#open}. */
  HardStateFiles(Disk disk, Path directory, int fileBytes) throws IOException {
    this.disk = disk;
    this.directory = directory;
    this.fileBytes = fileBytes;
    load();
  }

  /** Returns a view of the durable state of each group. */
  Map<String, GroupRecord> written() {
    return Collections.unmodifiableMap(written);
  }

  /** Returns whether a write has failed, so that the copies may differ from {@link #written}. */
  boolean needsRewrite() {
    return needsRewrite;
  }

  private void load() throws IOException {
    Path pathA = directory.resolve(FILE_A);
    Path pathB = directory.resolve(FILE_B);
    HardStateFile.Content contentA = HardStateFile.read(disk, pathA);
    HardStateFile.Content contentB = HardStateFile.read(disk, pathB);
    if (!contentA.clean() && !contentB.clean()) {
      throw new HardStateLostException(
          "both "
              + pathA
              + " and "
              + pathB
              + " are missing or corrupt, so this broker's replicas could vote twice and"
              + " must not start");
    }
    // A clean copy has every acknowledged update. If both are clean, either may be one write ahead.
    boolean useA =
        contentA.clean()
            && (!contentB.clean() || contentA.lastSequence() >= contentB.lastSequence());
    HardStateFile.Content best = useA ? contentA : contentB;
    best.records().forEach(record -> apply(record, written));
    sequence = best.lastSequence();
    if (contentA.clean()
        && contentB.clean()
        && contentA.end() == contentB.end()
        && contentA.lastSequence() == contentB.lastSequence()) {
      a = HardStateFile.open(disk, pathA, contentA);
      b = HardStateFile.open(disk, pathB, contentB);
    } else {
      LOG.warn("Hard state copies differ; rebuilding both from {}", useA ? pathA : pathB);
      repair(best, useA);
    }
  }

  /** Rebuilds the bad copy first, so that one intact copy always exists. */
  private void repair(HardStateFile.Content good, boolean isA) throws IOException {
    try {
      rewrite(written, isA);
    } catch (NotRewrittenException e) {
      Path pathA = directory.resolve(FILE_A);
      Path pathB = directory.resolve(FILE_B);
      LOG.warn("{}; overwriting {} in place instead", e.getMessage(), isA ? pathB : pathA);
      HardStateFile.copy(disk, isA ? pathA : pathB, isA ? pathB : pathA);
      disk.syncDirectory(directory);
      a = HardStateFile.open(disk, pathA, good);
      b = HardStateFile.open(disk, pathB, good);
    }
  }

  /** Durably appends records to both copies, or rewrites them if they are full or suspect. */
  void write(List<GroupRecord.Builder> batch) throws IOException {
    List<GroupRecord> records = new ArrayList<>(batch.size());
    for (GroupRecord.Builder record : batch) {
      records.add(record.setSequence(sequence + records.size() + 1).build());
    }
    ByteBuffer encoded = HardStateFile.encode(records);
    if (!needsRewrite && a.hasSpaceFor(encoded.remaining()) && b.hasSpaceFor(encoded.remaining())) {
      needsRewrite = true;
      sequence += records.size();
      a.append(encoded);
      b.append(encoded);
      needsRewrite = false;
    } else {
      Map<String, GroupRecord> all = new HashMap<>(written);
      records.forEach(record -> apply(record, all));
      rewrite(all, false);
    }
    records.forEach(record -> apply(record, written));
  }

  /** Creating the replacement files failed. The existing files are unchanged. */
  private static final class NotRewrittenException extends IOException {
    private static final long serialVersionUID = 1;

    NotRewrittenException(IOException cause) {
      super("cannot create new hard state files: " + cause.getMessage(), cause);
    }
  }

  /**
   * Compacts the file to one record per group. Both new files are fsynced before either is renamed,
   * so a full disk changes nothing and a complete copy always exists.
   */
  private void rewrite(Map<String, GroupRecord> all, boolean bFirst) throws IOException {
    List<GroupRecord> records = new ArrayList<>();
    for (GroupRecord record : all.values()) {
      records.add(record.toBuilder().setSequence(sequence + records.size() + 1).build());
    }
    HardStateFile freshA = null;
    HardStateFile freshB;
    try {
      freshA = HardStateFile.create(disk, temporaryPath(FILE_A), records, fileBytes);
      freshB = HardStateFile.create(disk, temporaryPath(FILE_B), records, fileBytes);
    } catch (IOException e) {
      deleteTemporaryFiles(freshA, e);
      throw new NotRewrittenException(e);
    }
    needsRewrite = true; // Until both renames are durable.
    sequence += records.size();
    closeReplaced(a);
    closeReplaced(b);
    a = freshA;
    b = freshB;
    for (String name : bFirst ? List.of(FILE_B, FILE_A) : List.of(FILE_A, FILE_B)) {
      disk.rename(temporaryPath(name), directory.resolve(name));
      disk.syncDirectory(directory);
    }
    needsRewrite = false;
  }

  private static void closeReplaced(@Nullable HardStateFile old) {
    try {
      if (old != null) {
        old.close();
      }
    } catch (IOException e) {
      LOG.warn("Failed to close a replaced hard state file: {}", e.getMessage());
    }
  }

  private Path temporaryPath(String name) {
    return directory.resolve(name + NEW_SUFFIX);
  }

  private void deleteTemporaryFiles(@Nullable HardStateFile freshA, IOException cause) {
    try {
      if (freshA != null) {
        freshA.close();
      }
      disk.deleteIfExists(temporaryPath(FILE_A));
      disk.deleteIfExists(temporaryPath(FILE_B));
    } catch (IOException e) {
      cause.addSuppressed(e);
    }
  }

  static void apply(GroupRecord record, Map<String, GroupRecord> latest) {
    if (record.getRemoved()) {
      latest.remove(record.getGroup());
    } else {
      latest.put(record.getGroup(), record);
    }
  }

  @Override
  public void close() throws IOException {
    a.close();
    b.close();
  }
}
