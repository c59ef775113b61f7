package io.millrace.tools.log;

import io.millrace.broker.datadir.ChecksummedProperties;
import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.inspect.SegmentReport;
import io.millrace.broker.log.inspect.SegmentVerifier;
import io.millrace.broker.log.segment.IndexFile;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.RecoveryPointSlot;
import io.millrace.broker.log.segment.SegmentMetadata;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.log.segment.SegmentTruncatedException;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.GroupRecord;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardStateFile;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.state.message.PartitionImage;
import io.millrace.protocol.message.CompactedInfo;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Verifies logs, checkpoints, hard state and identity files, and checks that they agree.
 *
 * <p>A running broker changes files during a check, which can look like a problem. A check with
 * findings is therefore repeated after a pause. Checkpoints and recovery points are read before the
 * log they refer to. Not thread-safe.
 */
final class StorageVerifier {
  private static final int MAX_RETRIES = 3;

  /**
   * The result of one check: the segments in log order, the intact compacted files, and the
   * problems found.
   */
  record Report(
      List<SegmentReport> segments, Map<Path, CompactedInfo> compacted, List<LogProblem> problems) {

    boolean hasErrors() {
      return problems.stream().anyMatch(LogProblem::isError);
    }

    long firstIndex() {
      return segments.isEmpty() ? 1 : segments.get(0).name().firstIndex();
    }

    long nextIndex() {
      return segments.isEmpty() ? 1 : segments.get(segments.size() - 1).nextIndex();
    }

    /** Returns the term of an entry, or 0 if the log does not contain it. */
    long termAt(long index) {
      return index >= nextIndex()
          ? 0
          : segments.stream().mapToLong(segment -> segment.epochs().termAt(index)).max().orElse(0);
    }
  }

  interface Step {
    void run() throws IOException;
  }

  private final Disk disk;
  private final Throttler throttler;
  private final Step pause;

  /** Closed segments without findings, which a retry need not read again. */
  private final Map<Path, SegmentReport> intact = new HashMap<>();

  private Report report;

  StorageVerifier(Disk disk, Throttler throttler, Step pause) {
    this.disk = disk;
    this.throttler = throttler;
    this.pause = pause;
  }

  /** Verifies one segment and its index. */
  Report verifySegment(Path log) throws IOException {
    return withRetries(
        () -> {
          addSegment(log, PathKind.isNewestSegment(disk, log));
          report.segments.forEach(segment -> checkDurable(log, segment.recoveryPoint()));
        });
  }

  /** Verifies one compacted file. */
  Report verifyCompacted(Path file) throws IOException {
    return withRetries(() -> checkCompacted(file));
  }

  /** Verifies the directory of one replica. */
  Report verifyReplica(Path directory) throws IOException {
    return withRetries(() -> checkReplica(directory));
  }

  /** Verifies both hard state files in a directory. */
  Report verifyHardState(Path directory) throws IOException {
    return withRetries(
        () -> {
          List<GroupRecord> a = readHardState(directory.resolve(HardStateStore.FILE_A));
          List<GroupRecord> b = readHardState(directory.resolve(HardStateStore.FILE_B));
          if (report.problems.isEmpty() && !a.equals(b)) {
            warning(directory, "the two hard state files differ; the next start reconciles them");
          }
        });
  }

  /** Verifies the small text files of a data directory. */
  Report verifyProperties(Path dataDirectory) throws IOException {
    return withRetries(
        () -> {
          if (!disk.exists(dataDirectory.resolve(DataLayout.BROKER_ID))) {
            corruption(dataDirectory.resolve(DataLayout.BROKER_ID), "the file is missing");
          }
          for (Path file : DataLayout.propertiesFiles(dataDirectory)) {
            checkProperties(file);
          }
        });
  }

  private Report withRetries(Step check) throws IOException {
    intact.clear();
    for (int retries = 0; ; retries++) {
      report = new Report(new ArrayList<>(), new HashMap<>(), new ArrayList<>());
      check.run();
      if (report.problems.isEmpty() || retries == MAX_RETRIES) {
        return report;
      }
      pause.run();
    }
  }

  private void checkReplica(Path directory) throws IOException {
    checkProperties(directory.resolve(DataLayout.REPLICA_ID));
    List<Checkpoint> checkpoints = readCheckpoints(directory);
    long recoveryPoint = storedRecoveryPoint(directory);
    List<SegmentName> indexes = SegmentName.listIndexes(disk, directory);
    List<SegmentName> names = SegmentName.listSegments(disk, directory);
    for (int i = 0; i < names.size(); i++) {
      try {
        addSegment(names.get(i).log(directory), i == names.size() - 1);
      } catch (LogFormatException e) {
        add(LogProblem.Severity.NEWER_FORMAT, names.get(i).log(directory), e.getMessage());
        return;
      }
    }
    checkDirectoryName(directory);
    checkDurable(directory, recoveryPoint);
    report.segments.forEach(segment -> checkDurable(segment.log(), segment.recoveryPoint()));
    for (SegmentName name : indexes) {
      if (!names.contains(name)) {
        warning(name.index(directory), "the index has no segment");
        checkDurable(name.index(directory), IndexFile.readRecoveryPoint(disk, directory, name));
      }
    }
    checkCheckpoints(directory, checkpoints);
    Path compacted = directory.resolve(CompactedFile.NAME);
    if (disk.exists(compacted)) {
      checkCompacted(compacted);
    } else if (!names.isEmpty()
        && !checkpoints.isEmpty()
        && needsCompacted(names.get(0), checkpoints.get(0))) {
      corruption(compacted, "the file is missing");
    }
  }

  /** Returns whether compaction, rather than retention, has removed earlier segments. */
  private static boolean needsCompacted(SegmentName first, Checkpoint checkpoint)
      throws IOException {
    if (first.baseOffset() == 0) {
      return false;
    }
    PartitionImage image = PartitionImage.parseFrom(checkpoint.getState());
    return image.hasCleanPoint() && image.getLogStartOffset() < first.baseOffset();
  }

  private void checkCompacted(Path path) throws IOException {
    try (var file = new CompactedFile(disk, path)) {
      file.scan(
          0,
          (batch, position) -> {
            throttler.beforeRead(batch.remaining());
            return true;
          });
      if (identity() != null && !file.belongsTo(identity())) {
        corruption(path, "the file belongs to another partition");
      }
      report.compacted.put(path, file.info());
    } catch (CompactedFile.CorruptException e) {
      corruption(path, e.getMessage());
    } catch (LogFormatException e) {
      add(LogProblem.Severity.NEWER_FORMAT, path, e.getMessage());
    }
  }

  private void addSegment(Path log, boolean newest) throws IOException {
    SegmentReport segment;
    try {
      segment = readSegment(log);
    } catch (NoSuchFileException | SegmentTruncatedException e) {
      warning(log, "the segment was deleted or truncated during verification");
      return;
    }
    SegmentReport previous =
        report.segments.isEmpty() ? null : report.segments.get(report.segments.size() - 1);
    report.segments.add(segment);
    if (newest && segment.hasTornTail()) {
      warning(log, "torn tail: " + segment.corrupt().get(0));
    } else {
      segment.corrupt().forEach(range -> corruption(log, range.toString()));
    }
    LogInspector.continuityProblems(previous, segment, newest)
        .forEach(text -> corruption(log, text));
    if (segment.header() != null) {
      SegmentName name = Objects.requireNonNullElse(SegmentName.parse(log), segment.name());
      corruption(log, SegmentMetadata.mismatch(segment.header(), name, identity()));
    }
    if (segment.indexProblem() != null) {
      warning(log, "the index will be rebuilt: " + segment.indexProblem());
    }
    RecoveryPointSlot slot = segment.recoveryPoint();
    if (slot != null && slot.failed()) {
      warning(log, "an fsync failed; the next start discards entries after " + slot.index());
    }
  }

  private SegmentReport readSegment(Path log) throws IOException {
    SegmentReport segment = intact.remove(log);
    try (DiskFile file = disk.open(log, false)) {
      if (segment == null || segment.fileBytes() != file.size()) {
        segment = SegmentVerifier.verify(disk, log, throttler);
      }
    }
    if (segment.footer() != null && segment.corrupt().isEmpty()) {
      intact.put(log, segment);
    }
    return segment;
  }

  /** Returns the identity in the first readable segment header, or null. */
  private LogIdentity identity() {
    for (SegmentReport segment : report.segments) {
      if (segment.header() != null) {
        return segment.header().identity();
      }
    }
    return null;
  }

  private void checkDirectoryName(Path directory) {
    String name = directory.toAbsolutePath().normalize().getFileName().toString();
    LogIdentity identity = identity();
    if (identity != null
        && DataLayout.REPLICA_NAME.matcher(name).matches()
        && !name.equals(DataLayout.replicaName(identity.topicId(), identity.partition()))) {
      corruption(directory, "the segments belong to " + identity);
    }
  }

  private void checkDurable(Path file, RecoveryPointSlot slot) {
    checkDurable(file, slot == null ? 0 : slot.index());
  }

  private void checkDurable(Path file, long index) {
    long last = report.nextIndex() - 1;
    if (index > last) {
      corruption(file, "entry " + index + " was synced, but the log ends at " + last);
    }
  }

  /** Returns the readable checkpoints, newest first. */
  private List<Checkpoint> readCheckpoints(Path directory) throws IOException {
    for (Path file : CheckpointStore.files(directory)) {
      if (isNewer(file, CheckpointStore.formatOf(disk, file), CheckpointStore.FORMAT_VERSION)) {
        return List.of();
      }
    }
    CheckpointStore store = CheckpointStore.open(disk, directory);
    store.corruptFiles().forEach(corrupt -> corruption(corrupt.file(), corrupt.reason()));
    return store.checkpoints();
  }

  private void checkCheckpoints(Path directory, List<Checkpoint> checkpoints) {
    long covered = checkpoints.isEmpty() ? 0 : checkpoints.get(0).getIndex();
    if (report.firstIndex() > covered + 1) {
      corruption(
          directory, "no readable checkpoint covers the entries before " + report.firstIndex());
    }
    for (Checkpoint checkpoint : checkpoints) {
      String subject = "the checkpoint at entry " + checkpoint.getIndex();
      long term = report.termAt(checkpoint.getIndex());
      if (checkpoint.getIndex() >= report.nextIndex()) {
        corruption(directory, subject + " is beyond the last entry, " + (report.nextIndex() - 1));
      } else if (term != 0 && term != checkpoint.getTerm()) {
        corruption(directory, subject + " has term " + checkpoint.getTerm() + ", expected " + term);
      }
    }
  }

  /** Returns the replica's recovery point in the broker's hard state, or 0 if it is unavailable. */
  private long storedRecoveryPoint(Path directory) throws IOException {
    Path raft = DataLayout.raft(directory.toAbsolutePath().resolve("../..").normalize());
    String name = directory.toAbsolutePath().normalize().getFileName().toString();
    for (String fileName : List.of(HardStateStore.FILE_A, HardStateStore.FILE_B)) {
      Path file = raft.resolve(fileName);
      if (HardStateStore.formatOf(disk, file) != HardStateStore.FORMAT_VERSION) {
        continue;
      }
      HardStateFile.Content content = HardStateFile.read(disk, file);
      for (GroupRecord record : HardStateDump.latest(content).values()) {
        // Raft groups are named t-<directory> or meta-<cluster id>.
        String group = record.getGroup();
        if (content.clean() && (group.equals("t-" + name) || group.startsWith(name + "-"))) {
          return record.getRecoveryIndex();
        }
      }
    }
    return 0;
  }

  private List<GroupRecord> readHardState(Path file) throws IOException {
    if (isNewer(file, HardStateStore.formatOf(disk, file), HardStateStore.FORMAT_VERSION)) {
      return List.of();
    }
    HardStateFile.Content content = HardStateFile.read(disk, file);
    if (!content.readable()) {
      corruption(file, "the file is missing or has no valid header");
    } else if (!content.clean()) {
      corruption(file, "invalid record at position " + content.end());
    }
    return content.records();
  }

  private void checkProperties(Path path) throws IOException {
    ChecksummedProperties file = new ChecksummedProperties(disk, path);
    try {
      corruption(path, file.exists() ? file.load().corruption() : null);
    } catch (DataDirectoryException e) {
      add(LogProblem.Severity.NEWER_FORMAT, path, e.getMessage());
    }
  }

  private boolean isNewer(Path file, int stored, int supported) {
    if (stored > supported) {
      add(
          LogProblem.Severity.NEWER_FORMAT,
          file,
          LogFormatException.newerVersion(file, stored, supported));
    }
    return stored > supported;
  }

  private void corruption(Path file, String textOrNull) {
    if (textOrNull != null) {
      add(LogProblem.Severity.CORRUPTION, file, textOrNull);
    }
  }

  private void warning(Path file, String text) {
    add(LogProblem.Severity.WARNING, file, text);
  }

  private void add(LogProblem.Severity severity, Path file, String text) {
    report.problems.add(new LogProblem(severity, file, text));
  }
}
