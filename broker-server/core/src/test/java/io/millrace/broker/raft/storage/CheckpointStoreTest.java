package io.millrace.broker.raft.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.raft.message.Checkpoint;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CheckpointStoreTest {

  @TempDir Path directory;
  private final Disk disk = new LocalDisk();

  @Test
  void keepsTwoCheckpointsNewestFirst() throws IOException {
    CheckpointStore store = CheckpointStore.open(disk, directory);
    assertThat(store.checkpoints()).isEmpty();
    for (long index = 10; index <= 50; index += 10) {
      store.write(checkpoint(index));
    }
    assertThat(CheckpointStore.open(disk, directory).checkpoints())
        .containsExactly(checkpoint(50), checkpoint(40));
    // A reopened store overwrites the older generation first.
    CheckpointStore.open(disk, directory).write(checkpoint(60));
    assertThat(CheckpointStore.open(disk, directory).checkpoints())
        .containsExactly(checkpoint(60), checkpoint(50));
  }

  @Test
  void fallsBackToOlderCheckpointOnAnyFlippedByte() throws IOException {
    CheckpointStore store = CheckpointStore.open(disk, directory);
    store.write(checkpoint(10));
    store.write(checkpoint(20));
    Path newest = directory.resolve("checkpoint.1");
    byte[] whole = Files.readAllBytes(newest);
    for (int at = 0; at < whole.length; at++) {
      byte[] corrupt = whole.clone();
      corrupt[at] ^= 0x04;
      Files.write(newest, corrupt);
      CheckpointStore opened = CheckpointStore.open(disk, directory);
      assertThat(opened.checkpoints()).as("byte %d", at).containsExactly(checkpoint(10));
      assertThat(opened.corruptFiles()).hasSize(1);
    }
    ByteBuffer newer = ByteBuffer.wrap(whole);
    FileHeader.put(newer, newer.getInt(0), (short) 3);
    Files.write(newest, whole);
    assertThatThrownBy(() -> CheckpointStore.open(disk, directory))
        .hasMessageContaining("format version 3");
  }

  @Test
  void quarantineNeverOverwritesEarlierFiles() throws IOException {
    for (long index = 10; index <= 40; index += 10) {
      CheckpointStore store = CheckpointStore.open(disk, directory);
      store.write(checkpoint(index));
      store.quarantineAbove(index - 1);
      assertThat(CheckpointStore.open(disk, directory).checkpoints()).isEmpty();
    }
    try (Stream<Path> files = Files.list(directory)) {
      assertThat(files.map(file -> file.getFileName().toString()))
          .containsExactlyInAnyOrder(
              "checkpoint.0.aside-1",
              "checkpoint.0.aside-2",
              "checkpoint.0.aside-3",
              "checkpoint.0.aside-4");
    }
  }

  @Test
  void detectsEveryTruncation() throws IOException {
    CheckpointStore store = CheckpointStore.open(disk, directory);
    store.write(checkpoint(10));
    Path file = directory.resolve("checkpoint.0");
    byte[] whole = Files.readAllBytes(file);
    for (int length = 0; length < whole.length; length++) {
      Files.write(file, java.util.Arrays.copyOf(whole, length));
      CheckpointStore opened = CheckpointStore.open(disk, directory);
      assertThat(opened.checkpoints()).as("%d bytes", length).isEmpty();
      assertThat(opened.corruptFiles()).hasSize(1);
    }
  }

  @Test
  void copyNewestReplacesOlderGeneration() throws IOException {
    CheckpointStore store = CheckpointStore.open(disk, directory);
    assertThat(store.newestIndex()).isZero();
    store.write(checkpoint(10));
    assertThat(store.oldestIndex()).isZero();
    store.write(checkpoint(20));
    assertThat(store.newestIndex()).isEqualTo(20);
    assertThat(store.oldestIndex()).isEqualTo(10);
    store.copyNewest();
    assertThat(store.oldestIndex()).isEqualTo(20);
    assertThat(CheckpointStore.open(disk, directory).checkpoints())
        .containsExactly(checkpoint(20), checkpoint(20));

    // Either generation now suffices. A corrupt one is never copied.
    CheckpointStore again = CheckpointStore.open(disk, directory);
    assertThat(again.oldestIndex()).isEqualTo(20);
    again.write(checkpoint(30));
    Path newest = directory.resolve("checkpoint.1");
    byte[] corrupt = Files.readAllBytes(newest);
    corrupt[corrupt.length - 1] ^= 1;
    Files.write(newest, corrupt);
    assertThatThrownBy(again::copyNewest)
        .isInstanceOf(IOException.class)
        .hasMessageContaining("checkpoint.1")
        .hasMessageContaining("is missing or corrupt");
    assertThat(again.oldestIndex()).isEqualTo(20);
    assertThat(CheckpointStore.open(disk, directory).checkpoints()).containsExactly(checkpoint(20));
  }

  private static Checkpoint checkpoint(long index) {
    return Checkpoint.newBuilder()
        .setIndex(index)
        .setTerm(3)
        .setState(ByteString.copyFromUtf8("state at " + index))
        .build();
  }
}
