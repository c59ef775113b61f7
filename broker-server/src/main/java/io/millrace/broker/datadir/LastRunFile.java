package io.millrace.broker.datadir;

import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * How the last run of this directory ended: the boot id of the machine while data was last written,
 * and whether the broker stopped cleanly. Recovery uses both to tell a killed process (the page
 * cache survived) from a lost machine (unsynced bytes are gone).
 *
 * <p>Owns: the file {@code last-run}. Durability: {@link #begin}, {@link #recovered} and {@link
 * #stopped} return when the state is on disk.
 *
 * <p>Errors: a damaged file keeps nobody from starting. What it said can be missed: it is taken for
 * the worst that it can have said, the machine was lost under a running broker, and written anew.
 *
 * <p>After an unclean end the old boot id stays until {@link #recovered}: a broker that is killed
 * in the middle of its recovery must come to the same conclusion again.
 */
public final class LastRunFile {

  private static final Logger LOG = LoggerFactory.getLogger(LastRunFile.class);

  public static final String FILE_NAME = "last-run";

  private static final int FORMAT = 1;
  private static final String BOOT = "boot";
  private static final String CLEAN = "clean";

  private final ChecksummedProperties file;
  private final String currentBootId;
  private final State previous;
  private boolean recovered;

  /** What a run left behind; an empty boot id is unknown and equals none. */
  record State(String bootId, boolean clean) {

    /** The machine went down under a running broker. */
    static final State POWER_LOSS = new State("", false);
  }

  /**
   * @throws DataDirectoryException the file is of a newer version
   */
  LastRunFile(Disk disk, Path dataDir, boolean neverStarted) throws IOException {
    this.file = new ChecksummedProperties(disk, dataDir.resolve(FILE_NAME), FORMAT);
    this.currentBootId = disk.bootId();
    this.previous = readPrevious(dataDir, neverStarted);
  }

  private State readPrevious(Path dataDir, boolean neverStarted) throws IOException {
    if (!file.exists()) {
      // A directory with data and without this file: nothing is known, so assume the worst.
      return neverStarted ? new State("", true) : State.POWER_LOSS;
    }
    String corruption = file.corruption();
    if (corruption != null) {
      LOG.warn(
          "{} is damaged: {}. So it is not known how the last run ended; this start does as after a"
              + " loss of power under a running broker: what was not fsynced counts as gone",
          dataDir.resolve(FILE_NAME),
          corruption);
      return State.POWER_LOSS;
    }
    Map<String, String> values = file.read();
    return new State(values.getOrDefault(BOOT, ""), Boolean.parseBoolean(values.get(CLEAN)));
  }

  State previous() {
    return previous;
  }

  /** Bytes that were not synced may be gone: the machine went down under a running broker. */
  boolean unsyncedBytesMayBeLost() {
    return !previous.clean() && !previous.bootId().equals(currentBootId);
  }

  /** Before anything else of the directory is written. */
  void begin() throws IOException {
    write(previous.clean() ? currentBootId : previous.bootId(), false);
  }

  /** After every replica has recovered and durably noted what it concluded. */
  void recovered() throws IOException {
    write(currentBootId, false);
    recovered = true;
  }

  /**
   * After everything is synced and closed. A start that never recovered leaves a clean mark only if
   * it found one: then there was nothing to recover.
   */
  void stopped() throws IOException {
    if (recovered || previous.clean()) {
      write(currentBootId, true);
    }
  }

  private void write(String bootId, boolean clean) throws IOException {
    file.write(Map.of(BOOT, bootId, CLEAN, Boolean.toString(clean)));
  }
}
