package io.millrace.broker.datadir;

import io.millrace.broker.common.Failure;
import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records the {@linkplain Disk#pageCacheId id of the page cache} and whether the broker shut down
 * cleanly. Together they distinguish a process crash, which the page cache survives, from a power
 * loss or a failed volume.
 *
 * <p>After an unclean shutdown the old id stays until {@link #recovered}, so that a crash during
 * recovery leads to the same conclusion again. A missing or corrupt file counts as power loss.
 */
final class LastRunFile {

  static final String FILE_NAME = "last-run";

  private static final Logger LOG = LoggerFactory.getLogger(LastRunFile.class);

  private final ChecksummedProperties file;
  private final String currentCacheId;
  private final String previousCacheId;
  private final boolean wasClean;
  private boolean recovered;

  /** Reads the outcome of the last run and durably marks the current one as running. */
  LastRunFile(Disk disk, Path dataDir) throws IOException {
    file = new ChecksummedProperties(disk, dataDir.resolve(FILE_NAME));
    currentCacheId = disk.pageCacheId(dataDir);
    boolean firstRun = !file.exists() && !disk.exists(DataLayout.topics(dataDir));
    ChecksummedProperties.Content content = file.load();
    if (content.status() instanceof Failure error && !firstRun) {
      LOG.warn(
          "Assuming power loss because {} is unusable: {}",
          dataDir.resolve(FILE_NAME),
          error.message());
    }
    previousCacheId = content.values().getOrDefault("boot", "");
    wasClean = firstRun || Boolean.parseBoolean(content.values().get("clean"));
    write(wasClean ? currentCacheId : previousCacheId, false);
  }

  /** Returns an empty string if the id is unknown. */
  String previousCacheId() {
    return previousCacheId;
  }

  boolean wasClean() {
    return wasClean;
  }

  boolean unsyncedBytesMayBeLost() {
    return !wasClean && !previousCacheId.equals(currentCacheId);
  }

  void recovered() throws IOException {
    write(currentCacheId, false);
    recovered = true;
  }

  /** Records a clean shutdown, unless recovery from an earlier crash is still incomplete. */
  void stopped() throws IOException {
    if (recovered || wasClean) {
      write(currentCacheId, true);
    }
  }

  private void write(String cacheId, boolean clean) throws IOException {
    file.write(Map.of("boot", cacheId, "clean", Boolean.toString(clean)));
  }
}
