package io.millrace.journal;

import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.WriteBufferPool;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/**
 * A disk whose segment files use a {@link Journal}. Every change of such a file passes through
 * here, so that truncation, repair and restore need not know about the journal.
 *
 * <p>Deleting a file does not concern the journal, because a replay skips missing files. Giving its
 * name to another file does.
 */
record JournaledDisk(Disk disk, Path dataDir, Journal journal) implements Disk {

  @Override
  public DiskFile open(Path path, boolean create) throws IOException {
    // The metadata log stays out, because repairs after a corrupt journal depend on it.
    if (!SegmentName.isLog(path) || !path.startsWith(DataLayout.topics(dataDir))) {
      return disk.open(path, create);
    }

    journal.beforeOpen(path);
    return new JournaledSegment(journal, disk.open(path, create), dataDir, path);
  }

  @Override
  public void rename(Path from, Path to) throws IOException {
    for (Path replaced : journal.segmentsUnder(to)) {
      journal.beforeChange(replaced, 0);
    }
    disk.rename(from, to);
  }

  @Override
  public List<Path> list(Path directory) throws IOException {
    return disk.list(directory);
  }

  @Override
  public boolean exists(Path path) {
    return disk.exists(path);
  }

  @Override
  public boolean isDirectory(Path path) {
    return disk.isDirectory(path);
  }

  @Override
  public void createDirectory(Path directory) throws IOException {
    disk.createDirectory(directory);
  }

  @Override
  public void delete(Path path) throws IOException {
    disk.delete(path);
  }

  @Override
  public void syncDirectory(Path directory) throws IOException {
    disk.syncDirectory(directory);
  }

  @Override
  public long usableBytes(Path path) throws IOException {
    return disk.usableBytes(path);
  }

  @Override
  public long totalBytes(Path path) throws IOException {
    return disk.totalBytes(path);
  }

  @Override
  public String bootId() {
    return disk.bootId();
  }

  @Override
  public boolean isShared() {
    return disk.isShared();
  }

  @Override
  public WriteBufferPool writeBuffers() {
    return disk.writeBuffers();
  }
}
