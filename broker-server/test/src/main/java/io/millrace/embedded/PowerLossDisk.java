package io.millrace.embedded;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.ForwardingDisk;
import io.millrace.broker.io.ForwardingFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/**
 * A real disk that remembers each file's size at its last fsync, so that a simulated power loss can
 * discard the bytes appended since. Overwrites and directory changes always survive. Thread-safe.
 */
final class PowerLossDisk extends ForwardingDisk {

  private final int reboots;
  private final Map<Path, AtomicLong> syncedSizes = new ConcurrentHashMap<>();
  private volatile boolean powered = true;

  PowerLossDisk(Disk disk, int reboots) {
    super(disk);
    this.reboots = reboots;
  }

  /** Fails all further changes, so that the broker cannot flush its logs while it stops. */
  void cutPower() {
    powered = false;
  }

  /** Truncates each file to its synced size. The broker must have stopped. */
  void discardUnsyncedBytes() throws IOException {
    for (var entry : syncedSizes.entrySet()) {
      if (disk.exists(entry.getKey())) {
        try (DiskFile file = disk.open(entry.getKey(), false)) {
          file.truncate(Math.min(file.size(), entry.getValue().get()));
        }
      }
    }
  }

  private void requirePower() throws IOException {
    if (!powered) {
      throw new IOException("simulated power loss");
    }
  }

  @Override
  public DiskFile open(Path path, boolean create) throws IOException {
    requirePower();
    DiskFile file = disk.open(path, create);
    long size = file.size();
    return new TrackedFile(file, syncedSizes.computeIfAbsent(path, key -> new AtomicLong(size)));
  }

  @Override
  public void delete(Path path) throws IOException {
    requirePower();
    disk.delete(path);
    syncedSizes.remove(path);
  }

  @Override
  public void rename(Path from, Path to) throws IOException {
    requirePower();
    disk.rename(from, to);
    syncedSizes.remove(to);
    for (Path path : syncedSizes.keySet()) {
      AtomicLong size = path.startsWith(from) ? syncedSizes.remove(path) : null;
      if (size != null) {
        syncedSizes.put(to.resolve(from.relativize(path)), size);
      }
    }
  }

  @Override
  public String bootId() {
    return reboots == 0 ? disk.bootId() : disk.bootId() + "-" + reboots;
  }

  @Override
  public String pageCacheId(Path directory) {
    return bootId();
  }

  @Override
  public void createDirectory(Path directory) throws IOException {
    requirePower();
    disk.createDirectory(directory);
  }

  private final class TrackedFile extends ForwardingFile {
    private final AtomicLong syncedSize;

    TrackedFile(DiskFile file, AtomicLong syncedSize) {
      super(file);
      this.syncedSize = syncedSize;
    }

    @Override
    public void write(ByteBuffer source, long position) throws IOException {
      requirePower();
      file.write(source, position);
    }

    @Override
    public void sync() throws IOException {
      long size = file.size();
      file.sync();
      requirePower();
      syncedSize.accumulateAndGet(size, Math::max);
    }

    @Override
    public void truncate(long size) throws IOException {
      requirePower();
      file.truncate(size);
      syncedSize.accumulateAndGet(size, Math::min);
    }
  }
}
