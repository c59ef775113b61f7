package io.millrace.tools.backup;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.broker.io.AtomicFile;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.io.PrivateFiles;
import io.millrace.tools.cli.CommandException;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;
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

  private static final Pattern SNAPSHOT = Pattern.compile("(\\d{6,9})-\\p{XDigit}{8}\\.json");
  private static final Pattern RECORDS =
      Pattern.compile("(\\d{18})-(\\d{18})-\\p{XDigit}{8}\\.records");

  /** Far above what a backup writes. It keeps a damaged file from exhausting the heap. */
  private static final int MAX_FILE_BYTES = 256 << 20;

  /** A file of {@link RecordBatches}. It has all records that the cluster had in its range. */
  record RecordFile(Path path, Range range) {}

  private final Disk disk = new LocalDisk();
  private final Path root;

  BackupDirectory(Path root) {
    this.root = root;
  }

  /** Creates the directory, and keeps other backups out until the result is closed. */
  Closeable openForWriting() throws IOException {
    PrivateFiles.createDirectory(root);
    PrivateFiles.createDirectory(root.resolve("snapshots"));
    PrivateFiles.createDirectory(root.resolve("topics"));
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
              "%s and %s have the same number; delete the one with the earlier time", twin, file);
        }
      } else if (!name.startsWith(".") && !isTemporary(file)) {
        // It may be the half-copied newest snapshot. Ignoring it would restore an older one.
        throw new CommandException(
            "%s is not a snapshot; copy the backup again, or delete that file", file);
      }
    }
    return snapshots;
  }

  Snapshot readSnapshot(Path file) throws IOException {
    return Snapshot.fromJson(read(file), file);
  }

  void writeSnapshot(Snapshot snapshot) throws IOException {
    String stem = String.format(Locale.ROOT, "%06d", snapshot.number());
    write(root.resolve("snapshots").resolve(stem), ".json", snapshot.toJson());
  }

  /** Returns the directory of a partition. The topic id separates topics of the same name. */
  Path partition(String topic, UUID id, int partition, int generation) {
    return topic(topic, id).resolve(partition + "." + generation);
  }

  private Path topic(String topic, UUID id) {
    return root.resolve("topics").resolve(topic).resolve(id.toString());
  }

  /** Returns the newest generation of each partition of a topic that has one. */
  NavigableMap<Integer, Integer> generations(String topic, UUID id) throws IOException {
    NavigableMap<Integer, Integer> generations = new TreeMap<>();
    for (Path directory : list(topic(topic, id))) {
      String name = directory.getFileName().toString();
      if (name.matches("\\d{1,9}\\.\\d{1,9}")) {
        String[] numbers = name.split("\\.");
        generations.merge(Integer.valueOf(numbers[0]), Integer.valueOf(numbers[1]), Math::max);
      }
    }
    return generations;
  }

  /** Lists the complete files of a partition, in offset order. */
  List<RecordFile> recordFiles(Path partition) throws IOException {
    List<RecordFile> files = new ArrayList<>();
    for (Path file : list(partition)) {
      Matcher name = RECORDS.matcher(file.getFileName().toString());
      if (name.matches()) {
        var range = new Range(Long.parseLong(name.group(1)), Long.parseLong(name.group(2)));
        files.add(new RecordFile(file, range));
      }
    }
    return files;
  }

  void writeRecords(Path partition, Range range, byte[] batches) throws IOException {
    disk.createDirectory(partition);
    String stem = offsetName(range.first()) + "-" + offsetName(range.end());
    write(partition.resolve(stem), ".records", batches);
  }

  static String offsetName(long offset) {
    return String.format(Locale.ROOT, "%018d", offset);
  }

  /** Deletes the half-written files of a killed run, or else all files of the partition. */
  void clean(Path partition, boolean all) throws IOException {
    for (Path file : list(partition)) {
      if (all || isTemporary(file)) {
        disk.delete(file);
      }
    }
  }

  private static boolean isTemporary(Path file) {
    return file.toString().endsWith(AtomicFile.TEMPORARY_SUFFIX);
  }

  private List<Path> list(Path directory) throws IOException {
    return Files.notExists(directory) ? List.of() : disk.list(directory);
  }

  private void write(Path stem, String extension, byte[] content) throws IOException {
    Path file = stem.resolveSibling(stem.getFileName() + "-" + checksum(stem, content) + extension);
    try {
      AtomicFile.write(disk, file, ByteBuffer.wrap(content));
    } catch (IOException e) {
      throw new CommandException("cannot write " + file + ": " + e.getMessage(), e);
    }
  }

  /** Returns the content of a listed file, or throws {@link CommandException} if it is damaged. */
  byte[] read(Path file) throws IOException {
    String name = file.getFileName().toString();
    Path stem = file.resolveSibling(name.substring(0, name.lastIndexOf('-')));
    byte[] content = Files.size(file) > MAX_FILE_BYTES ? new byte[0] : Files.readAllBytes(file);
    String actual = checksum(stem, content);
    if (!actual.equals(checksumInName(file))) {
      throw new CommandException(
          "%s is damaged: its checksum is %s; replace it with an intact copy, or delete it and"
              + " back up again",
          file, actual);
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
