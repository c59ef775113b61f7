package io.millrace.broker.raft.storage;

import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;

/** Creates hard state stores that compact after a few dozen records. */
public final class SmallHardState {

  private static final int FILE_BYTES = 1500;

  private SmallHardState() {}

  public static void create(Disk disk, Path directory) throws IOException {
    HardStateStore.create(disk, directory, FILE_BYTES);
  }

  public static HardStateStore open(Disk disk, Path directory) throws IOException {
    return HardStateStore.open(disk, directory, TestExecutors.of(1), FILE_BYTES);
  }
}
