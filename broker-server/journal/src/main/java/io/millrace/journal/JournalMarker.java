package io.millrace.journal;

import io.millrace.broker.datadir.ChecksummedProperties;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;

/**
 * A small file that says that a journal is in use, and during which boot of the machine it was
 * created. Without it, a deleted journal would look like one that never existed. Not thread-safe.
 */
public final class JournalMarker {
  private static final String BOOT = "boot";

  private final Disk disk;
  private final ChecksummedProperties file;

  public JournalMarker(Disk disk, Path dataDir) {
    this.disk = disk;
    this.file = new ChecksummedProperties(disk, DataLayout.journalMarker(dataDir));
  }

  /** Returns whether a journal was in use before a reboot, so that segments may lack its writes. */
  public boolean isFromEarlierBoot() throws IOException {
    return exists() && !disk.bootId().equals(file.load().values().get(BOOT));
  }

  boolean exists() throws IOException {
    return file.exists();
  }

  void write() throws IOException {
    file.write(Map.of(BOOT, disk.bootId()));
  }

  Path path() {
    return file.path();
  }
}
