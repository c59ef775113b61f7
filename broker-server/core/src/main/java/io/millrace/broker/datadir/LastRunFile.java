package io.millrace.broker.datadir;

import io.millrace.broker.common.Failure;
import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records the machine's boot id and whether the broker shut down cleanly. Together they distinguish
 * a process crash, which the page cache survives, from power loss.
 *
 * <p>After an unclean shutdown the old boot id stays until {@link #recovered}, so that a crash
 * during recovery leads to the same conclusion again. A missing or corrupt file counts as power
 * loss.
 */
final class LastRunFile {

  static final String FILE_NAME = "last-run";

  private static final Logger LOG = LoggerFactory.getLogger(LastRunFile.class);

  private final ChecksummedProperties file;
  private final String currentBootId;
  private final String previousBootId;
  private final boolean wasClean;
  private boolean recovered;

  /** Reads the outcome of the last run and durably marks the current one as running. */
  LastRunFile(Disk disk, Path dataDir) throws IOException {
    file = new ChecksummedProperties(disk, dataDir.resolve(FILE_NAME));
    currentBootId = disk.bootId();
    boolean firstRun = !file.exists() && !disk.exists(DataLayout.topics(dataDir));
    ChecksummedProperties.Content content = file.load();
    if (content.status() instanceof Failure error && !firstRun) {
      LOG.warn(
          "Assuming power loss because {} is unusable: {}",
          dataDir.resolve(FILE_NAME),
          error.message());
    }
    previousBootId = content.values().getOrDefault("boot", "");
    wasClean = firstRun || Boolean.parseBoolean(content.values().get("clean"));
    write(wasClean ? currentBootId : previousBootId, false);
  }

  /** Returns an empty string if the boot id is unknown. */
  String previousBootId() {
    return previousBootId;
  }

  boolean wasClean() {
    return wasClean;
  }

  boolean unsyncedBytesMayBeLost() {
    return !wasClean && !previousBootId.equals(currentBootId);
  }

  void recovered() throws IOException {
    write(currentBootId, false);
    recovered = true;
  }

  /** Records a clean shutdown, unless recovery from an earlier crash is still incomplete. */
  void stopped() throws IOException {
    if (recovered || wasClean) {
      write(currentBootId, true);
    }
  }

  private void write(String bootId, boolean clean) throws IOException {
    file.write(Map.of("boot", bootId, "clean", Boolean.toString(clean)));
  }
}
