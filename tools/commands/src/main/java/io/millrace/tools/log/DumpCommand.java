package io.millrace.tools.log;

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
import io.millrace.broker.raft.storage.HardStateFile;
import io.millrace.journal.JournalMarker;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Subcommand;
import io.millrace.tools.cli.UsageException;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace log dump}. */
@Command(
    name = "dump",
    description = {
      "Print the batches of a log, or the content of a Raft hard state file.",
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
      switch (PathKind.of(disk, path)) {
        case SEGMENT -> dumpSegment(path, PathKind.isNewestSegment(disk, path));
        case COMPACTED -> dumpCompacted(path);
        case REPLICA -> dumpLog(path);
        case HARD_STATE -> dumpHardState(path);
        case DATA_DIRECTORY -> {
          for (Path replica : DataLayout.replicas(disk, path)) {
            dumpLog(replica);
          }
        }
      }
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
    output().fields(HardStateDump.fields(path, content));
  }
}
