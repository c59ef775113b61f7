package io.millrace.broker.io;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ReadOnlyDiskTest {

  @TempDir Path directory;
  private final Disk disk = LocalDisk.readOnly();

  private static void assertRejected(ThrowingCallable change) {
    assertThatThrownBy(change).isInstanceOf(IllegalStateException.class);
  }

  @Test
  void readsAndChangesNothing() throws IOException {
    Path path = directory.resolve("a");
    Files.writeString(path, "content");
    try (DiskFile file = disk.open(path, false)) {
      ByteBuffer bytes = ByteBuffer.allocate(3);
      assertThat(file.readFully(bytes, 4)).isTrue();
      assertThat(new String(bytes.array())).isEqualTo("ent");
      assertThat(file.size()).isEqualTo(7);
      assertRejected(() -> file.write(ByteBuffer.allocate(1), 0));
      assertRejected(() -> file.truncate(0));
    }
    assertRejected(() -> disk.open(path, true));
    assertRejected(() -> disk.delete(path));
    assertRejected(() -> disk.rename(path, directory.resolve("b")));
    assertRejected(() -> disk.createDirectory(directory.resolve("c")));

    assertThatThrownBy(() -> disk.open(directory.resolve("missing"), false))
        .isInstanceOf(NoSuchFileException.class);
    assertThat(disk.list(directory)).containsExactly(path);
    assertThat(Files.readString(path)).isEqualTo("content");
  }
}
