package io.millrace.broker.io;

import static io.millrace.broker.log.TestBatches.records;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.LogScript;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.WritableByteChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LocalDiskTest {

  private final LocalDisk disk = new LocalDisk();

  @TempDir Path directory;

  private static ByteBuffer bytes(String text) {
    return ByteBuffer.wrap(text.getBytes());
  }

  private static String read(DiskFile file, int from, int length) throws IOException {
    ByteBuffer target = ByteBuffer.allocate(length);
    assertThat(file.readFully(target, from)).isTrue();
    return new String(target.array());
  }

  @Test
  void readsWhatWasWrittenAtPositions() throws IOException {
    Path path = directory.resolve("a");
    assertThatThrownBy(() -> disk.open(path, false)).isInstanceOf(NoSuchFileException.class);
    try (DiskFile file = disk.open(path, true)) {
      file.write(bytes("hello world"), 0);
      file.write(bytes("W"), 6);
      file.sync();
      assertThat(file.size()).isEqualTo(11);
      assertThat(read(file, 6, 5)).isEqualTo("World");
      assertThat(file.readFully(ByteBuffer.allocate(12), 0)).isFalse();
      assertThat(file.read(ByteBuffer.allocate(1), 11)).isEqualTo(-1);
      ByteArrayOutputStream sent = new ByteArrayOutputStream();
      assertThat(file.transferTo(6, 5, Channels.newChannel(sent))).isEqualTo(5);
      assertThat(sent.toString()).isEqualTo("World");
      file.truncate(5);
      assertThat(file.size()).isEqualTo(5);
      assertThat(file.channelOrNull()).isNotNull();
    }
    assertThat(Files.readString(path)).isEqualTo("hello");
  }

  /** Simulates sendfile hitting a bad sector. */
  @Test
  void failedTransferFallsBackToRead() throws IOException {
    Path path = directory.resolve("a");
    try (DiskFile file = disk.open(path, true)) {
      file.write(bytes("hello world"), 0);
      ByteArrayOutputStream sent = new ByteArrayOutputStream();
      WritableByteChannel target = Channels.newChannel(sent);
      AtomicInteger failures = new AtomicInteger(1);
      WritableByteChannel failing =
          new WritableByteChannel() {
            @Override
            public int write(ByteBuffer source) throws IOException {
              if (failures.getAndDecrement() > 0) {
                throw new IOException("Input/output error");
              }
              return target.write(source);
            }

            @Override
            public boolean isOpen() {
              return true;
            }

            @Override
            public void close() {}
          };
      assertThat(file.transferTo(6, 5, failing)).isEqualTo(5);
      assertThat(sent.toString()).isEqualTo("world");
      failures.set(2);
      assertThatThrownBy(() -> file.transferTo(6, 5, failing)).hasMessage("Input/output error");
    }
  }

  @Test
  void keepsNamesAndDirectories() throws IOException {
    Path deep = directory.resolve("x/y/z");
    disk.createDirectory(deep);
    disk.createDirectory(deep);
    disk.open(deep.resolve("b"), true).close();
    disk.open(deep.resolve("a"), true).close();
    assertThat(disk.list(deep)).containsExactly(deep.resolve("a"), deep.resolve("b"));
    disk.rename(deep.resolve("a"), deep.resolve("b"));
    disk.syncDirectory(deep);
    assertThat(disk.list(deep)).containsExactly(deep.resolve("b"));
    disk.delete(deep.resolve("b"));
    assertThat(disk.exists(deep.resolve("b"))).isFalse();
    assertThat(disk.usableBytes(deep)).isPositive();
    assertThat(disk.bootId()).isNotBlank().isEqualTo(new LocalDisk().bootId());
  }

  @Test
  void anInterruptedThreadNeitherFailsNorClosesTheFileForOthers() throws IOException {
    Path path = directory.resolve("a");
    try (DiskFile file = disk.open(path, true)) {
      Thread.currentThread().interrupt();
      file.write(bytes("written"), 0);
      assertThat(read(file, 0, 7)).isEqualTo("written");
      file.sync();
      file.truncate(3);
      assertThat(file.size()).isEqualTo(3);
      assertThat(Thread.interrupted()).as("the interrupt is left to the caller").isTrue();
      assertThat(read(file, 0, 3)).isEqualTo("wri");
    }
  }

  @Test
  void doesNotReopenReplacedFile() throws IOException {
    Path path = directory.resolve("a");
    DiskFile file = disk.open(path, true);
    file.write(bytes("old"), 0);
    disk.rename(path, directory.resolve("moved"));
    Files.writeString(path, "new");
    Thread.currentThread().interrupt();
    assertThatThrownBy(() -> read(file, 0, 3)).isInstanceOf(IOException.class);
    assertThat(Thread.interrupted()).isTrue();
    file.close();
    assertThatThrownBy(() -> read(file, 0, 3)).isInstanceOf(IOException.class);
  }

  @Test
  void logOnTheRealDiskSurvivesReopening() throws IOException {
    LogConfig config = new LogConfig(FsyncPolicy.ALWAYS, 0, 100_000);
    Path log = directory.resolve("t/0");
    for (int round = 0; round < 3; round++) {
      try (PartitionLog open =
          PartitionLog.open(
              disk, log, LogScript.IDENTITY, config, RecoveryHint.NONE, LogFixtures.NO_LISTENER)) {
        assertThat(open.lastIndex()).isEqualTo(round * 101L);
        for (int i = 0; i < 100; i++) {
          long index = open.lastIndex() + 1;
          open.append(List.of(new BatchEntry(index, 1 + round, records(1, 3000, index, index))));
        }
        long large = open.lastIndex() + 1;
        open.append(List.of(new BatchEntry(large, 1 + round, records(9, 700_000, large, large))));
        assertThat(open.read(large).remaining()).isEqualTo(700_000);
        FetchSlice slice = LogFixtures.slice(open, 0, open.logEndOffset(), Integer.MAX_VALUE);
        assertThat(slice.bytes()).isEqualTo((round + 1) * 1_000_000);
        slice.release();
      }
    }
    assertThat(disk.list(log)).hasSizeGreaterThan(20);
  }
}
