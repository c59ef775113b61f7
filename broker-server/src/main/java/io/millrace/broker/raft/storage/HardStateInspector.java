package io.millrace.broker.raft.storage;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.inspect.LogProblem;
import io.millrace.broker.log.inspect.LogProblem.Severity;
import io.millrace.broker.log.inspect.SegmentVerifier.Patience;
import io.millrace.broker.raft.message.GroupRecord;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Reads and compares the hard state files without modifying them, for the inspection tools. The two
 * copies differ briefly whenever a running broker appends to them.
 */
public final class HardStateInspector {

  /**
   * A record and where it stands.
   *
   * @param position of its length field
   * @param bytes length field and checksum included
   */
  public record Entry(long position, int bytes, GroupRecord record) {}

  /**
   * One of the two files.
   *
   * @param records the good ones from the start on
   * @param clean false: something follows that is no record
   * @param readable false: it is missing, or its header is not that of a votes file
   */
  public record Copy(Path file, List<Entry> records, long end, boolean clean, boolean readable) {

    public Copy {
      records = List.copyOf(records);
    }

    /** The newest record of each group that is still here, by the group's name. */
    public Map<String, GroupRecord> latest() {
      Map<String, GroupRecord> latest = new TreeMap<>();
      for (Entry at : records) {
        if (at.record().getRemoved()) {
          latest.remove(at.record().getGroup());
        } else {
          latest.put(at.record().getGroup(), at.record());
        }
      }
      return latest;
    }

    long lastSequence() {
      return records.isEmpty() ? 0 : records.get(records.size() - 1).record().getSequence();
    }
  }

  /** The contents of both copies and the problems found in them. */
  public record Report(Copy a, Copy b, List<LogProblem> problems) {

    public Report {
      problems = List.copyOf(problems);
    }

    /** Returns the copy that a starting broker would use. */
    public Copy preferred() {
      return !a.clean() || b.clean() && b.lastSequence() > a.lastSequence() ? b : a;
    }

    /** Returns a Raft group's stored recovery point, or null. */
    public RecoveryPoint recoveryPoint(String group) {
      GroupRecord record = preferred().latest().get(group);
      return record == null || record.getMarkIndex() == 0
          ? null
          : new RecoveryPoint(
              record.getMarkIndex(), record.getMarkSegment(), record.getMarkPosition());
    }
  }

  private HardStateInspector() {}

  public static boolean isHardStateFile(Path file) {
    String name = file.getFileName().toString();
    return name.equals(HardStateStore.FILE_A) || name.equals(HardStateStore.FILE_B);
  }

  /**
   * @throws IOException also if the file was made by a newer version
   */
  public static Copy read(Disk disk, Path file) throws IOException {
    HardStateFile.Content content = HardStateFile.read(disk, file);
    List<Entry> records = new ArrayList<>();
    if (content.readable()) {
      try (DiskFile open = disk.open(file, false)) {
        ByteBuffer length = ByteBuffer.allocate(Integer.BYTES);
        long position = HardStateFile.FILE_HEADER_BYTES;
        for (GroupRecord record : content.records()) {
          length.clear();
          if (!open.readFully(length, position)) {
            throw new IOException(file + " became shorter while it was read");
          }
          int bytes = HardStateFile.RECORD_HEADER_BYTES + length.getInt(0);
          records.add(new Entry(position, bytes, record));
          position += bytes;
        }
      }
    }
    return new Copy(file, records, content.end(), content.clean(), content.readable());
  }

  /** Compares both copies. Retries while there are problems, as long as the retry policy allows. */
  public static Report verify(Disk disk, Path directory, Patience patience) throws IOException {
    int attempt = 0;
    while (true) {
      Report report = compare(disk, directory);
      if (report.problems().isEmpty() || !patience.lookAgain(attempt++)) {
        return report;
      }
    }
  }

  private static Report compare(Disk disk, Path directory) throws IOException {
    List<LogProblem> problems = new ArrayList<>();
    Copy a = readAndCheck(disk, directory.resolve(HardStateStore.FILE_A), problems);
    Copy b = readAndCheck(disk, directory.resolve(HardStateStore.FILE_B), problems);
    if (problems.isEmpty() && !a.records().equals(b.records())) {
      problems.add(
          new LogProblem(
              Severity.WARNING,
              b.file(),
              "it has "
                  + b.records().size()
                  + " records up to sequence "
                  + b.lastSequence()
                  + ", votes.a has "
                  + a.records().size()
                  + " up to "
                  + a.lastSequence()
                  + ": a write was interrupted; the next start repairs this"));
    }
    return new Report(a, b, problems);
  }

  private static Copy readAndCheck(Disk disk, Path file, List<LogProblem> problems)
      throws IOException {
    int format = HardStateStore.formatOf(disk, file);
    if (format > HardStateStore.FORMAT_VERSION) {
      problems.add(
          new LogProblem(
              Severity.NEWER_FORMAT,
              file,
              "format version "
                  + format
                  + ", but the newest supported version is "
                  + HardStateStore.FORMAT_VERSION));
      return new Copy(file, List.of(), 0, false, false);
    }
    if (format != HardStateStore.FORMAT_VERSION) {
      problems.add(
          new LogProblem(
              Severity.CORRUPTION, file, "the file is missing or has an invalid header"));
      return new Copy(file, List.of(), 0, false, false);
    }
    Copy copy = read(disk, file);
    if (!copy.clean()) {
      problems.add(
          new LogProblem(
              Severity.CORRUPTION,
              file,
              "invalid data follows "
                  + copy.records().size()
                  + " valid records, at position "
                  + copy.end()
                  + ", is none"));
    }
    return copy;
  }
}
