package io.millrace.tools.log;

import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.inspect.SegmentReport;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.client.internal.inspect.Formats;
import io.millrace.protocol.message.CompactedInfo;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Quantities;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace log verify}. */
@Command(
    name = "verify",
    description = {
      "Check a broker's files for corruption.",
      "Verifies checksums, offsets, terms, indexes, recovery points and checkpoints. The broker may"
          + " be running. Exits with 1 if a file is corrupt."
    })
final class VerifyCommand implements Callable<Integer> {
  private static final long RETRY_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

  private final CommandContext context;
  private final Disk disk = LocalDisk.readOnly();
  private final List<SegmentReport> segments = new ArrayList<>();
  private final List<LogProblem> problems = new ArrayList<>();
  private final Map<Path, CompactedInfo> compacted = new TreeMap<>();
  private long bytesRead;

  @Mixin private LogLocation location;

  @Option(
      names = "--rate",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = "Maximum bytes to read per second, such as 50m. Default: unlimited")
  private long bytesPerSecond = Long.MAX_VALUE;

  VerifyCommand(CommandContext context) {
    this.context = context;
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    Quantities.requireAtLeast("--rate", bytesPerSecond, 1L);
    Path path = location.resolve(context);
    Progress progress = context.progress();
    var verifier =
        new StorageVerifier(
            disk, throttler(progress), () -> LockSupport.parkNanos(RETRY_PAUSE_NANOS));
    try {
      switch (PathKind.of(disk, path)) {
        case SEGMENT -> add(verifier.verifySegment(path));
        case COMPACTED -> add(verifier.verifyCompacted(path));
        case REPLICA -> add(verifier.verifyReplica(path));
        case HARD_STATE -> add(verifier.verifyHardState(path.toAbsolutePath().getParent()));
        case DATA_DIRECTORY -> verifyDataDirectory(verifier, path, progress);
      }
    } catch (LogFormatException e) {
      throw new CommandException(e.getMessage(), e);
    } finally {
      progress.clear();
    }
    long errors = problems.stream().filter(LogProblem::isError).count();
    context.output().fields(summary(path, errors));
    return errors == 0 ? ExitCodes.OK : ExitCodes.FAILED;
  }

  private void verifyDataDirectory(StorageVerifier verifier, Path path, Progress progress)
      throws IOException {
    add(verifier.verifyProperties(path));
    add(verifier.verifyHardState(DataLayout.raft(path)));
    for (Path replica : DataLayout.replicas(disk, path)) {
      try {
        add(verifier.verifyReplica(replica));
      } catch (NoSuchFileException e) {
        if (disk.exists(replica)) {
          throw e;
        }
        progress.step("Skipped " + replica + ": it was deleted");
      }
    }
  }

  private void add(StorageVerifier.Report report) {
    segments.addAll(report.segments());
    compacted.putAll(report.compacted());
    problems.addAll(report.problems());
  }

  private Throttler throttler(Progress progress) {
    Throttler rate = RateThrottler.ofSystem(bytesPerSecond);
    return bytes -> {
      rate.beforeRead(bytes);
      bytesRead += bytes;
      if (progress.due()) {
        progress.show("Verified " + Formats.bytes(bytesRead));
      }
    };
  }

  private Map<String, Object> summary(Path path, long errors) {
    var problemRows = new Output.Rows(List.of("severity", "file", "problem"));
    for (LogProblem problem : problems) {
      String severity = problem.severity().name().toLowerCase(Locale.ROOT).replace('_', ' ');
      problemRows.add(severity, problem.file().toString(), problem.text());
    }
    var fields = new LinkedHashMap<String, Object>();
    fields.put("segments", segmentRows());
    if (!compacted.isEmpty()) {
      fields.put("compacted", compactedRows());
    }
    fields.put("problems", problemRows);
    fields.put("path", path.toString());
    fields.put(
        "logs", segments.stream().map(segment -> segment.log().getParent()).distinct().count());
    fields.put("batches", segments.stream().mapToLong(SegmentReport::batches).sum());
    fields.put("records", segments.stream().mapToLong(SegmentReport::records).sum());
    fields.put("bytes", segments.stream().mapToLong(SegmentReport::fileBytes).sum());
    fields.put("errors", errors);
    fields.put("warnings", problems.size() - errors);
    fields.put("verdict", errors == 0 ? "ok" : "FAILED: " + Formats.count(errors, "error"));
    return fields;
  }

  private Output.Rows segmentRows() {
    var rows =
        new Output.Rows(
            List.of("log", "segment", "bytes", "state", "entries", "offsets", "terms", "readable"));
    for (SegmentReport segment : segments) {
      EpochTable epochs = segment.epochs();
      rows.add(
          String.valueOf(segment.log().toAbsolutePath().normalize().getParent().getFileName()),
          segment.log().getFileName().toString(),
          segment.fileBytes(),
          state(segment),
          range(segment.name().firstIndex(), segment.nextIndex()),
          range(segment.name().baseOffset(), segment.nextOffset()),
          epochs.size() == 0 ? "none" : range(epochs.term(0), epochs.lastTerm() + 1),
          segment.valid().stream()
              .map(valid -> range(valid.firstIndex(), valid.nextIndex()))
              .toList());
    }
    return rows;
  }

  private Output.Rows compactedRows() {
    var rows = new Output.Rows(List.of("file", "bytes", "offsets", "records"));
    compacted.forEach(
        (file, info) ->
            rows.add(
                file.toString(),
                info.getBytes(),
                range(info.getStartOffset(), info.getEndOffset()),
                info.getRecords()));
    return rows;
  }

  private static String state(SegmentReport segment) {
    if (!segment.corrupt().isEmpty()) {
      return segment.hasTornTail() ? "torn tail" : "corrupt";
    }
    return segment.footer() == null ? "active" : "closed";
  }

  /** Formats {@code [first, next)} with inclusive bounds. */
  static String range(long first, long next) {
    if (next <= first) {
      return "none";
    }
    return next == first + 1 ? Long.toString(first) : first + "-" + (next - 1);
  }
}
