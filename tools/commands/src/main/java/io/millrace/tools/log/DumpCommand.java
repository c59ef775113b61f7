package io.millrace.tools.log;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.inspect.CorruptRange;
import io.millrace.broker.log.inspect.SegmentReader;
import io.millrace.broker.log.inspect.StoredBatch;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.log.segment.SegmentTruncatedException;
import io.millrace.broker.raft.message.GroupRecord;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardStateFile;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.journal.JournalMarker;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Subcommand;
import io.millrace.tools.cli.UsageException;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace log dump}. */
@Command(
    name = "dump",
    description = {
      "Print the batches of a log or a compacted file, or the content of a Raft hard state file.",
      "The broker may be running. Exits with 1 if a file is corrupt."
    })
final class DumpCommand extends Subcommand {
  private static final int OUTPUT_CHECK_INTERVAL = 256;

  private final Disk disk = LocalDisk.readOnly();

  @Mixin private LogLocation location;

  @Option(names = "--annotate", description = "Show the position, bytes and meaning of each field.")
  private boolean annotate;

  @Option(names = "--records", description = "Print records, shortening long keys and values.")
  private boolean records;

  @Option(names = "--from-index", paramLabel = "N", description = "Start at this Raft index.")
  private long fromIndex;

  @Option(names = "--from-offset", paramLabel = "N", description = "Start at this offset's batch.")
  private long fromOffset;

  @Option(
      names = {"-n", "--count"},
      paramLabel = "N",
      description = "Print at most N batches.")
  private long limit = Long.MAX_VALUE;

  @SuppressWarnings("NullAway.Init") // Set by run.
  private DumpPrinter printer;

  private boolean corrupt;

  @Override
  protected void run() throws IOException, InterruptedException {
    Quantities.requireAtLeast("--from-index", fromIndex, 0L);
    Quantities.requireAtLeast("--from-offset", fromOffset, 0L);
    Quantities.requireAtLeast("--count", limit, 1L);
    if (fromIndex > 0 && fromOffset > 0) {
      throw new UsageException("--from-index and --from-offset cannot be combined");
    }
    Path path = location.resolve(context);
    warnOfUnreplayedJournal(path);
    printer = new DumpPrinter(output().format(), context.terminal().out(), annotate, records);
    try {
      dump(path);
    } catch (LogFormatException e) {
      throw new CommandException(String.valueOf(e.getMessage()), e);
    } finally {
      context.terminal().out().flush();
    }
    failIf(corrupt);
  }

  /** After a power loss, the newest records may be only in the journal. */
  private void warnOfUnreplayedJournal(Path path) throws IOException {
    for (Path each = path.toAbsolutePath(); each != null; each = each.getParent()) {
      if (new JournalMarker(disk, each).isFromEarlierBoot()) {
        String message =
            "millrace: the newest records may be only in %s. Start the broker to restore them%n";
        context.terminal().err().printf(message, DataLayout.journal(each));
      }
    }
  }

  /** Finds out what the path is, and prints it accordingly. */
  private void dump(Path path) throws IOException {
    if (!disk.exists(path)) {
      throw new NoSuchFileException(path.toString());
    }
    String name = String.valueOf(path.toAbsolutePath().normalize().getFileName());
    boolean isFile = !disk.isDirectory(path);
    if (isFile && SegmentName.isLog(path)) {
      dumpSegment(path, isNewestSegment(path));
    } else if (isFile && name.equals(CompactedFile.NAME)) {
      dumpCompacted(path);
    } else if (isFile && List.of(HardStateStore.FILE_A, HardStateStore.FILE_B).contains(name)) {
      dumpHardState(path);
    } else if (!isFile && isDataDirectory(path)) {
      for (Path replica : DataLayout.replicas(disk, path)) {
        dumpLog(replica);
      }
    } else if (!isFile && isReplicaDirectory(path, name)) {
      dumpLog(path);
    } else {
      throw new CommandException(
          path
              + " is not a segment (*.log), compacted file, hard state file (votes.a, votes.b), replica directory or data directory");
    }
  }

  private boolean isDataDirectory(Path directory) {
    return DataDirectory.isFormatted(disk, directory) || disk.exists(DataLayout.raft(directory));
  }

  private boolean isReplicaDirectory(Path directory, String name) throws IOException {
    return DataLayout.REPLICA_NAME.matcher(name).matches()
        || !SegmentName.listSegments(disk, directory).isEmpty()
        || CheckpointStore.files(directory).stream().anyMatch(disk::exists);
  }

  /** Returns whether this is the newest segment in its directory. */
  private boolean isNewestSegment(Path segment) throws IOException {
    List<SegmentName> names =
        SegmentName.listSegments(disk, requireNonNull(segment.toAbsolutePath().getParent()));
    SegmentName name = SegmentName.parse(segment);
    return name == null || names.indexOf(name) == names.size() - 1;
  }

  private void dumpLog(Path directory) throws IOException {
    if (fromIndex == 0 && limit > 0 && disk.exists(directory.resolve(CompactedFile.NAME))) {
      dumpCompacted(directory.resolve(CompactedFile.NAME));
    }
    List<SegmentName> names = SegmentName.listSegments(disk, directory);
    for (int i = 0; i < names.size() && limit > 0; i++) {
      SegmentName next = i + 1 < names.size() ? names.get(i + 1) : null;
      try {
        if (next == null || !canSkipTo(next.firstIndex(), next.baseOffset())) {
          dumpSegment(names.get(i).log(directory), next == null);
        }
      } catch (NoSuchFileException | SegmentTruncatedException e) {
        progress().step("Segment " + names.get(i) + " was deleted or truncated");
      }
    }
  }

  private void dumpCompacted(Path path) throws IOException {
    try (var file = new CompactedFile(disk, path)) {
      printer.segment(path, file.size());
      file.scan(
          fromOffset,
          (batch, position) -> {
            printer.compactedBatch(batch, position);
            return --limit > 0 && !context.terminal().out().checkError();
          });
    } catch (CompactedFile.CorruptException e) {
      progress().step(path + " is corrupt: " + e.getMessage());
      corrupt = true;
    }
  }

  private boolean canSkipTo(long index, long offset) {
    return index <= fromIndex || fromOffset > 0 && offset <= fromOffset;
  }

  private void dumpSegment(Path segment, boolean newest) throws IOException {
    try (SegmentReader reader = SegmentReader.open(disk, segment, Throttler.NONE)) {
      reader.seek(entry -> canSkipTo(entry.index(), entry.offset()));
      printer.segment(segment, reader.size());
      while (limit > 0) {
        StoredBatch batch = reader.next();
        if (batch == null) {
          CorruptRange range = reader.skipCorruption();
          if (range == null) {
            return;
          }
          boolean tornTail = newest && range.incomplete();
          printer.unreadable(range, tornTail);
          corrupt |= !tornTail;
        } else if (batch.kind() != StoredBatch.Kind.ENTRY
            || !canSkipTo(batch.index() + 1, batch.header().nextOffset())) {
          printer.batch(batch, reader);
          // Stop once the pipe is closed, as in "log dump | head".
          if (--limit % OUTPUT_CHECK_INTERVAL == 0 && context.terminal().out().checkError()) {
            limit = 0;
          }
        }
      }
    }
  }

  private void dumpHardState(Path path) throws IOException {
    HardStateFile.Content content = HardStateFile.read(disk, path);
    if (!content.readable()) {
      throw new CommandException(path + " has no valid hard state header");
    }
    corrupt = !content.clean();
    var fields = new LinkedHashMap<String, Object>();
    fields.put("file", path.toString());
    fields.put("records", content.records().size());
    fields.put("end", content.end());
    fields.put("tail", content.clean() ? "clean" : "torn or corrupt");
    fields.put("groups", groupRows(content));
    output().fields(fields);
  }

  /** Lists the newest record of each Raft group that has not been removed. */
  private static Output.Rows groupRows(HardStateFile.Content content) {
    Map<String, GroupRecord> latest = new TreeMap<>();
    content.records().forEach(record -> latest.put(record.getGroup(), record));
    latest.values().removeIf(GroupRecord::getRemoved);
    var rows = Output.Rows.of("group", "term", "votedFor", "health", "reason", "recoveryPoint");
    for (GroupRecord group : latest.values()) {
      rows.add(
          group.getGroup(),
          group.getTerm(),
          group.getVotedFor().isEmpty() ? null : group.getVotedFor(),
          group.getHealth().name().replace("STORED_", ""),
          group.getReason().isEmpty() ? null : group.getReason(),
          group.getRecoveryIndex());
    }
    return rows;
  }
}
