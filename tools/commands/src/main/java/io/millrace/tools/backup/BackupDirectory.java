package io.millrace.tools.backup;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import com.github.luben.zstd.Zstd;
import io.millrace.backup.message.Cut;
import io.millrace.backup.message.Snapshot;
import io.millrace.broker.io.AtomicFile;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.io.PrivateFiles;
import io.millrace.broker.replica.repair.CopiedBatches;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.Crc32c;
import io.millrace.tools.cli.CommandException;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.zip.CRC32C;

/**
 * Names, writes and verifies the files of a backup. The package description shows the layout.
 *
 * <p>A file's name ends with a CRC32C of its content and of the rest of its path. A checksum of the
 * content alone would accept an intact file that a copy has put into the wrong partition.
 */
final class BackupDirectory {

  private static final Pattern SNAPSHOT = Pattern.compile("(\\d{6,9})-\\p{XDigit}{8}\\.snapshot");
  private static final Pattern SNAPSHOT_OF_FORMAT_1 =
      Pattern.compile("\\d{6,9}-\\p{XDigit}{8}\\.json");
  private static final Pattern TOPIC_ID = Pattern.compile("[\\p{XDigit}-]{36}");
  private static final int FORMAT = 2;
  private static final int ZSTD_LEVEL = 1;
  private static final Pattern RECORDS =
      Pattern.compile("(\\d{18})-(\\d{18})-(\\p{XDigit}{8})-\\p{XDigit}{8}\\.records(.*)");

  /**
   * Ends the name of a file of records that a backup has found damaged. Readers ignore such a file.
   */
  private static final String DAMAGED = ".damaged";

  /** Far above what a backup writes. It keeps a damaged file from exhausting the heap. */
  private static final int MAX_FILE_BYTES = 256 << 20;

  /**
   * A file of concatenated batches, as a replica stores them.
   *
   * @param range their indexes, or their offsets if they are from a compacted file
   * @param tag the {@link #tagOf} its last batch
   */
  record RecordFile(Path path, Range range, String tag) {

    /** Returns the parts of a range that none of the files has. They must be in ascending order. */
    static List<Range> gaps(Range range, List<RecordFile> files) {
      return range.without(files.stream().map(RecordFile::range).toList());
    }
  }

  /** A file cannot be read, or does not match the checksum in its name. */
  static final class DamagedFileException extends CommandException {
    private static final long serialVersionUID = 1L;

    DamagedFileException(Path file, String problem) {
      super("%s is damaged: %s", file, problem);
    }
  }

  private final Disk disk = new LocalDisk();
  private final Path root;
  private final Path topics;

  BackupDirectory(Path root) {
    if (Files.isRegularFile(root)) {
      throw new CommandException("%s is a file; name the directory of the backup", root);
    }
    this.root = root;
    this.topics = root.resolve("topics");
  }

  /** Creates the directory, and keeps other backups out until the result is closed. */
  Closeable openForWriting() throws IOException {
    PrivateFiles.createDirectory(root);
    // A copy from object storage has lost its modes.
    PrivateFiles.restrict(PrivateFiles.createDirectory(root.resolve("snapshots")));
    PrivateFiles.restrict(PrivateFiles.createDirectory(topics));
    disk.syncDirectory(root);
    var lock =
        FileChannel.open(root.resolve("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
    if (lock.tryLock() == null) {
      lock.close();
      throw new CommandException("another backup is writing to %s; wait until it ends", root);
    }
    return lock;
  }

  /** Returns the files of all snapshots, by number. */
  NavigableMap<Integer, Path> snapshots() throws IOException {
    NavigableMap<Integer, Path> snapshots = new TreeMap<>();
    for (Path file : list(root.resolve("snapshots"))) {
      String name = file.getFileName().toString();
      Matcher matcher = SNAPSHOT.matcher(name);
      if (matcher.matches()) {
        Path twin = snapshots.put(Integer.valueOf(matcher.group(1)), file);
        if (twin != null) {
          throw new CommandException(
              "%s and %s have the same number; move the one with the earlier time elsewhere",
              twin, file);
        }
      } else if (SNAPSHOT_OF_FORMAT_1.matcher(name).matches()) {
        throw new CommandException(
            "%s is a backup of format 1, but this version uses format %d; restore it with the build"
                + " that wrote it, upgrade that cluster, and back it up to a new directory",
            root, FORMAT);
      } else if (!name.startsWith(".") && !isTemporary(file)) {
        // It may be the half-copied newest snapshot. Ignoring it would restore an older one.
        throw new CommandException(
            "%s is not a snapshot; copy the backup again, or move that file elsewhere", file);
      }
    }
    return snapshots;
  }

  /** Like {@link #snapshots}, but throws {@link CommandException} if there is none. */
  NavigableMap<Integer, Path> requireSnapshots() throws IOException {
    NavigableMap<Integer, Path> snapshots = snapshots();
    if (snapshots.isEmpty()) {
      throw new CommandException(
          "%s has no snapshot; check the path, or let the backup finish",
          root.resolve("snapshots"));
    }
    return snapshots;
  }

  Cut readSnapshot(Path file) throws IOException {
    Snapshot snapshot = Snapshot.parseFrom(read(file));
    if (snapshot.getFormat() != FORMAT) {
      throw new CommandException(
          "%s has format %d, but this version reads format %d; upgrade it",
          file, snapshot.getFormat(), FORMAT);
    }
    return snapshot.getCut();
  }

  void writeSnapshot(int number, Cut cut) throws IOException {
    Path stem = root.resolve("snapshots").resolve(String.format(Locale.ROOT, "%06d", number));
    write(
        stem,
        ".snapshot",
        Snapshot.newBuilder().setFormat(FORMAT).setCut(cut).build().toByteArray());
  }

  /** Returns the newest generation of a partition, or 1 if it has none. */
  int newestGeneration(SnapshotPartition partition) throws IOException {
    String prefix = partition.replica().getPartition() + ".";
    return list(requireNonNull(topics.resolve(partition.entriesDirectory()).getParent())).stream()
        .map(directory -> directory.getFileName().toString())
        .filter(name -> name.startsWith(prefix) && name.matches("\\d+\\.\\d{1,9}"))
        .mapToInt(name -> Integer.parseInt(name.substring(prefix.length())))
        .max()
        .orElse(1);
  }

  /** Lists the complete files in a directory of a {@link SnapshotPartition}, in ascending order. */
  List<RecordFile> recordFiles(Path directory) throws IOException {
    return recordFiles(directory, "");
  }

  private List<RecordFile> recordFiles(Path directory, String suffix) throws IOException {
    List<RecordFile> files = new ArrayList<>();
    for (Path file : list(topics.resolve(directory))) {
      Matcher name = RECORDS.matcher(file.getFileName().toString());
      if (name.matches() && name.group(4).equals(suffix)) {
        var range = new Range(Long.parseLong(name.group(1)), Long.parseLong(name.group(2)));
        files.add(new RecordFile(file, range, name.group(3)));
      }
    }
    return files;
  }

  String describeMissing(Path directory, Range range) {
    return "%s lacks the files for %s".formatted(topics.resolve(directory), nameOf(range));
  }

  /** Returns the directories that can have files of records, children before their parents. */
  private List<Path> recordDirectories() throws IOException {
    List<Path> found = new ArrayList<>();
    for (Path topic : subdirectories(topics)) {
      for (Path id : subdirectories(topic)) {
        if (TOPIC_ID.matcher(id.getFileName().toString()).matches()) { // Otherwise it is not ours.
          addTree(id, found);
        }
      }
    }
    return found;
  }

  private void addTree(Path parent, List<Path> found) throws IOException {
    for (Path child : subdirectories(parent)) {
      addTree(child, found);
    }
    found.add(topics.relativize(parent));
  }

  /**
   * Verifies one of the shares into which the files of records are divided, and sets the damaged
   * ones aside. Consecutive runs take consecutive shares. Their number is a power of two, so that
   * it rarely changes while the directory grows.
   *
   * @param shareBytes the approximate maximum size of a share
   * @return a description of each damaged file
   */
  List<String> verifyShare(int run, long shareBytes, Transfer transfer)
      throws IOException, InterruptedException {
    List<Path> files = new ArrayList<>();
    for (Path directory : recordDirectories()) {
      recordFiles(directory).forEach(file -> files.add(file.path));
    }
    long totalBytes = files.stream().mapToLong(file -> file.toFile().length()).sum();
    long shares = Long.highestOneBit(2 * (totalBytes / shareBytes) + 1);
    files.removeIf(file -> (Long.parseLong(checksumInName(file), 16) + run) % shares != 0);
    List<String> damaged = new CopyOnWriteArrayList<>();
    transfer.forEach(
        files,
        file -> {
          try {
            transfer.countBytes(verify(file).length);
          } catch (DamagedFileException e) {
            disk.rename(file, file.resolveSibling(file.getFileName() + DAMAGED));
            damaged.add(e.getMessage());
          }
        },
        () -> {});
    return damaged;
  }

  /** Deletes the damaged files whose records have been copied again, and returns the others. */
  List<Path> deleteRepairedFiles() throws IOException {
    List<Path> unrepaired = new ArrayList<>();
    for (Path directory : recordDirectories()) {
      for (RecordFile file : recordFiles(directory, DAMAGED)) {
        if (RecordFile.gaps(file.range, recordFiles(directory)).isEmpty()) {
          disk.delete(file.path);
        } else {
          unrepaired.add(file.path);
        }
      }
    }
    return unrepaired;
  }

  void writeRecords(Path directory, Range range, List<ByteBuffer> batches) throws IOException {
    ByteBuffer content =
        ByteBuffer.allocate(batches.stream().mapToInt(ByteBuffer::remaining).sum());
    batches.forEach(batch -> content.put(batch.duplicate()));
    synchronized (this) {
      disk.createDirectory(topics.resolve(directory)); // Partitions share its parents.
    }
    String stem = nameOf(range) + "-" + tagOf(batches.get(batches.size() - 1));
    write(topics.resolve(directory).resolve(stem), ".records", content.array());
  }

  List<ByteBuffer> readRecords(RecordFile file) throws IOException {
    return CopiedBatches.split(ByteBuffer.wrap(read(file.path)), file.path.toString());
  }

  private static String nameOf(Range range) {
    return String.format(Locale.ROOT, "%018d-%018d", range.first(), range.end());
  }

  /** Identifies a stored batch. Its header has its offset, its term and a checksum of the rest. */
  static String tagOf(ByteBuffer batch) {
    return String.format("%08x", Crc32c.of(batch, 0, BatchHeader.SIZE));
  }

  /** Deletes the half-written files of a killed run. */
  void clean(Path directory) throws IOException {
    for (Path file : list(topics.resolve(directory))) {
      if (isTemporary(file)) {
        disk.delete(file);
      }
    }
  }

  /**
   * Deletes the snapshots before the first of these intact ones, and then the files that none of
   * them needs.
   */
  void prune(List<Integer> keptNumbers) throws IOException {
    NavigableMap<Integer, Path> all = snapshots();
    Map<Path, Long> firstNeeded = new HashMap<>();
    for (int kept : keptNumbers) {
      for (SnapshotPartition each :
          SnapshotPartition.allOf(readSnapshot(requireNonNull(all.get(kept))))) {
        firstNeeded.merge(each.entriesDirectory(), each.entries().first(), Math::min);
        firstNeeded.put(each.compactedDirectory(), 0L);
      }
    }
    for (Path old : all.headMap(keptNumbers.get(0)).values()) {
      disk.delete(old);
    }
    disk.syncDirectory(root.resolve("snapshots"));
    for (Path directory : recordDirectories()) {
      List<RecordFile> files = recordFiles(directory);
      files.addAll(recordFiles(directory, DAMAGED));
      for (RecordFile file : files) {
        if (file.range.end() <= firstNeeded.getOrDefault(directory, Long.MAX_VALUE)) {
          disk.delete(file.path);
        }
      }
      clean(directory);
      deleteIfEmpty(topics.resolve(directory));
      deleteIfEmpty(topics.resolve(directory.getName(0)));
    }
  }

  private List<Path> subdirectories(Path parent) throws IOException {
    return list(parent).stream().filter(disk::isDirectory).toList();
  }

  private void deleteIfEmpty(Path directory) throws IOException {
    if (list(directory).isEmpty()) {
      disk.delete(directory);
    }
  }

  private static boolean isTemporary(Path file) {
    return file.toString().endsWith(AtomicFile.TEMPORARY_SUFFIX);
  }

  private List<Path> list(Path directory) throws IOException {
    return Files.notExists(directory) ? List.of() : disk.list(directory);
  }

  private void write(Path stem, String extension, byte[] plain) throws IOException {
    byte[] content = Zstd.compress(plain, ZSTD_LEVEL);
    Path file = stem.resolveSibling(stem.getFileName() + "-" + checksum(stem, content) + extension);
    try {
      AtomicFile.write(disk, file, ByteBuffer.wrap(content));
    } catch (IOException e) {
      throw new CommandException("cannot write " + file + ": " + e.getMessage(), e);
    }
  }

  private byte[] read(Path file) throws IOException {
    byte[] content = verify(file);
    return Zstd.decompress(content, uncompressedBytes(content));
  }

  static int uncompressedBytes(byte[] content) {
    return (int) Zstd.getFrameContentSize(content);
  }

  /** Returns the bytes of a listed file, or throws {@link DamagedFileException}. */
  byte[] verify(Path file) throws IOException {
    String name = file.getFileName().toString();
    Path stem = file.resolveSibling(name.substring(0, name.lastIndexOf('-')));
    byte[] content;
    try {
      content = Files.size(file) > MAX_FILE_BYTES ? new byte[0] : Files.readAllBytes(file);
    } catch (AccessDeniedException e) {
      throw e; // The file may well be intact.
    } catch (IOException e) {
      throw new DamagedFileException(file, String.valueOf(e.getMessage()));
    }
    String actual = checksum(stem, content);
    if (!actual.equals(checksumInName(file))) {
      throw new DamagedFileException(file, "its checksum is " + actual);
    }
    return content;
  }

  static String checksumInName(Path file) {
    String name = file.getFileName().toString();
    return name.substring(name.lastIndexOf('-') + 1, name.lastIndexOf('.'));
  }

  private String checksum(Path stem, byte[] content) {
    var crc = new CRC32C();
    root.relativize(stem).forEach(part -> crc.update((part + "/").getBytes(UTF_8)));
    crc.update(content);
    return String.format("%08x", crc.getValue());
  }
}
