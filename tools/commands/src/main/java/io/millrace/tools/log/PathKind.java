package io.millrace.tools.log;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;

/** The kinds of path that {@code log dump} accepts. */
enum PathKind {
  SEGMENT,
  COMPACTED,
  HARD_STATE,
  REPLICA,
  DATA_DIRECTORY;

  static PathKind of(Disk disk, Path path) throws IOException {
    if (!disk.exists(path)) {
      throw new NoSuchFileException(path.toString());
    }
    String name = String.valueOf(path.toAbsolutePath().normalize().getFileName());
    if (!disk.isDirectory(path)) {
      if (SegmentName.isLog(path)) {
        return SEGMENT;
      }
      if (name.equals(CompactedFile.NAME)) {
        return COMPACTED;
      }
      if (name.equals(HardStateStore.FILE_A) || name.equals(HardStateStore.FILE_B)) {
        return HARD_STATE;
      }
    } else if (DataDirectory.isFormatted(disk, path) || disk.exists(DataLayout.raft(path))) {
      return DATA_DIRECTORY;
    } else if (DataLayout.REPLICA_NAME.matcher(name).matches()
        || !SegmentName.listSegments(disk, path).isEmpty()
        || CheckpointStore.files(path).stream().anyMatch(disk::exists)) {
      return REPLICA;
    }
    throw new CommandException(
        path
            + " is not a segment (*.log), compacted file, hard state file (votes.a, votes.b), replica directory or data directory");
  }

  /** Returns whether this is the newest segment in its directory. */
  static boolean isNewestSegment(Disk disk, Path segment) throws IOException {
    List<SegmentName> names =
        SegmentName.listSegments(disk, requireNonNull(segment.toAbsolutePath().getParent()));
    SegmentName name = SegmentName.parse(segment);
    return name == null || names.indexOf(name) == names.size() - 1;
  }
}
