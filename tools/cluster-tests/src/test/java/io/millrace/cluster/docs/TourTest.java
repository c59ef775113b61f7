package io.millrace.cluster.docs;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.common.Compression;
import io.millrace.embedded.PowerLoss;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchValidator;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.InvalidBatchException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Produces the traces of the chapters of docs/tour that need no cluster. */
class TourTest {

  private static final long TIMESTAMP = 1_767_225_600_000L;
  private static final int SEGMENT_BYTES = 1024;

  @TempDir Path directory;

  /** Builds a batch with the key "anna". A producer id of -1 means none. */
  static ByteBuffer batch(long producerId, int sequence, String... values) {
    var writer = new BatchWriter(Compression.NONE, 1 << 20);
    for (String value : values) {
      writer.tryAppend(TIMESTAMP, "anna".getBytes(UTF_8), value.getBytes(UTF_8), List.of());
    }
    return writer.build(producerId, (short) (producerId < 0 ? -1 : 0), sequence);
  }

  private static ByteBuffer batch(String... values) {
    return batch(-1, -1, values);
  }

  @Test
  void batchChapter() throws IOException {
    var trace = new Trace("1-batch");
    trace.heading("Records share one header:");
    trace.step("a batch of bread", "%d bytes", batch("bread").remaining());
    ByteBuffer batch = batch("bread", "salt", "milk");
    trace.step("a batch of bread, salt, milk", "%d bytes", batch.remaining());
    trace.step(
        "its header",
        "%d records, checksum %08x",
        BatchHeader.recordCount(batch, 0),
        BatchHeader.crc(batch, 0));

    trace.heading("The checksum covers the records, but not their place in the log:");
    BatchHeader.patch(batch, 4711, 1);
    trace.step("set the base offset to 4711", "%s", verdict(batch));
    int inMilk = batch.limit() - 2;
    batch.put(inMilk, (byte) (batch.get(inMilk) ^ 1));
    trace.step("flip one bit in \"milk\"", "%s", verdict(batch));
    trace.check();
  }

  private static String verdict(ByteBuffer batch) {
    try {
      BatchValidator.validate(batch, 1 << 20, BatchValidator.Limits.at(TIMESTAMP));
      return "valid";
    } catch (InvalidBatchException e) {
      return "rejected: " + e.code();
    }
  }

  @Test
  void segmentChapter() throws IOException {
    var trace = new Trace("2-segment");
    try (PartitionLog log = open(new LocalDisk(), FsyncPolicy.ALWAYS, null)) {
      trace.heading("Batches of three records, in segments of 1 KiB:");
      for (int i = 0; i < 5; i++) {
        long offset = log.logEndOffset();
        append(log, batch("b".repeat(70), "s".repeat(70), "m".repeat(70)));
        trace.step(
            "append entry " + log.lastIndex(),
            "offsets %d to %d, in segment %d",
            offset,
            log.logEndOffset() - 1,
            log.segmentCount());
      }

      trace.heading("Each file is named after its first offset and its first entry:");
      for (SegmentName name : SegmentName.listSegments(new LocalDisk(), directory)) {
        trace.step(name.log(directory).getFileName().toString(), "");
      }

      trace.heading("A read returns whole batches:");
      FetchSlice slice = LogFixtures.slice(log, 10, log.logEndOffset(), 1);
      trace.step(
          "read from offset 10", "offsets %d to %d", slice.baseOffset(), slice.nextOffset() - 1);
      slice.release();
    }
    trace.check();
  }

  @Test
  void fsyncChapter() throws IOException {
    var trace = new Trace("3-fsync");
    trace.heading("The same power loss, under two policies:");
    trace.step(
        "fsync=os: append 2, lose power",
        "%d records are left",
        appendAndLosePower(FsyncPolicy.OS));
    trace.step(
        "fsync=always: append 2, lose power",
        "%d records are left",
        appendAndLosePower(FsyncPolicy.ALWAYS));

    RecoveryPoint fsynced;
    try (PartitionLog log = open(new LocalDisk(), FsyncPolicy.ALWAYS, null)) {
      fsynced = log.recoveryPoint();
    }
    Path file = SegmentName.listSegments(new LocalDisk(), directory).get(0).log(directory);
    trace.heading("Bad bytes after the recovery point, and before it:");
    ByteBuffer third = batch("milk");
    Files.write(
        file, Arrays.copyOf(bytesOf(third), third.remaining() / 2), StandardOpenOption.APPEND);
    try (PartitionLog log = open(new LocalDisk(), FsyncPolicy.ALWAYS, fsynced)) {
      trace.step(
          "write half of a third batch, restart",
          "the half is cut off; %d records are left",
          log.logEndOffset());
    }

    byte[] content = Files.readAllBytes(file);
    content[content.length - 2] ^= 1;
    Files.write(file, content);
    String outcome;
    try (PartitionLog log = open(new LocalDisk(), FsyncPolicy.ALWAYS, fsynced)) {
      outcome = "the log opens with " + log.logEndOffset() + " records";
    } catch (CorruptLogException e) {
      outcome = "the log does not open: entry " + e.firstIndex() + " is corrupt";
    }
    trace.step("flip a bit in the second, restart", "%s", outcome);
    trace.check();
  }

  /** Returns the number of records after the restart. */
  private long appendAndLosePower(FsyncPolicy policy) throws IOException {
    PowerLoss.after(
        disk -> {
          PartitionLog log = open(disk, policy, null);
          append(log, batch("bread"));
          append(log, batch("salt"));
        });
    try (PartitionLog restarted = open(new LocalDisk(), policy, null)) {
      return restarted.logEndOffset();
    }
  }

  private PartitionLog open(Disk disk, FsyncPolicy policy, RecoveryPoint fsynced)
      throws IOException {
    return PartitionLog.open(
        disk,
        directory,
        new LogIdentity("tour", new UUID(0, 1), 0),
        new LogConfig(policy, 0, SEGMENT_BYTES),
        new RecoveryHint(0, fsynced, true),
        LogFixtures.NO_LISTENER);
  }

  private static void append(PartitionLog log, ByteBuffer batch) throws IOException {
    log.append(List.of(new BatchEntry(log.lastIndex() + 1, 1, batch)));
  }

  static byte[] bytesOf(ByteBuffer batch) {
    byte[] bytes = new byte[batch.remaining()];
    batch.duplicate().get(bytes);
    return bytes;
  }
}
