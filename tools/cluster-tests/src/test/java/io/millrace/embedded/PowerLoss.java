package io.millrace.embedded;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import java.io.IOException;
import org.assertj.core.api.ThrowingConsumer;

/** Lets the tests of other packages cut the power of a single log. */
public final class PowerLoss {

  private PowerLoss() {}

  /** Runs the writes on real files, and then discards the bytes that were not fsynced. */
  public static void after(ThrowingConsumer<Disk> writes) throws IOException {
    var disk = new PowerLossDisk(new LocalDisk(), 0);
    writes.accept(disk);
    disk.cutPower();
    disk.discardUnsyncedBytes();
  }
}
