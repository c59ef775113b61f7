package io.millrace.embedded;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.LocalDisk;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class WindowsDiskTest {

  private final StrictWindows windows = new StrictWindows();
  private final Path scratch = windows.getPath("C:\\scratch");
  private final Path directory = windows.getPath("C:\\data");
  private final Path log = directory.resolve("log");
  private final Path next = directory.resolve("next");
  private final WindowsDisk disk = new WindowsDisk("boot", scratch);

  @BeforeEach
  void createFiles() throws IOException {
    disk.createDirectory(scratch);
    disk.createDirectory(directory);
    Files.writeString(log, "old");
    Files.writeString(next, "new");
  }

  @AfterEach
  void nothingIsLeft() throws IOException {
    try (windows) {
      assertThat(windows.openFiles()).isEmpty();
      assertThat(disk.list(scratch)).isEmpty();
    }
  }

  @Test
  void theFileSystemRejectsWhatAServerDoes() throws IOException {
    var server = new LocalDisk("boot");
    try (DiskFile file = server.open(log, false)) {
      assertThatThrownBy(() -> server.delete(log)).isInstanceOf(AccessDeniedException.class);
      assertThatThrownBy(() -> server.rename(next, log)).isInstanceOf(AccessDeniedException.class);
      assertThatThrownBy(() -> server.rename(directory, scratch.resolve("gone")))
          .isInstanceOf(AccessDeniedException.class);
      assertThatThrownBy(() -> server.syncDirectory(directory)).isInstanceOf(IOException.class);
      assertThatThrownBy(() -> file.channelOrNull().map(FileChannel.MapMode.READ_ONLY, 0, 1))
          .isInstanceOf(UnsupportedOperationException.class);
    }
  }

  @Test
  void aDeletedFileStaysReadableUntilItsLastReaderCloses() throws IOException {
    try (DiskFile last = disk.open(log, false)) {
      try (DiskFile first = disk.open(log, false)) {
        disk.delete(log);
        disk.delete(next);
        disk.delete(directory);
        assertThat(read(first)).isEqualTo("old");
      }
      assertThat(read(last)).isEqualTo("old");
    }
  }

  @Test
  void anOpenFileReplacesAnOpenFile() throws IOException {
    try (DiskFile reader = disk.open(log, false);
        DiskFile writer = disk.open(next, false)) {
      disk.rename(next, log);
      writer.write(UTF_8.encode("er"), 3);
      assertThat(read(reader)).isEqualTo("old");
    }
    assertThat(Files.readString(log)).isEqualTo("newer");
  }

  @Test
  void anOpenFileMovesWithItsDirectory() throws IOException {
    Path gone = directory.resolveSibling("gone");
    try (DiskFile file = disk.open(log, false)) {
      disk.rename(directory, gone);
      file.write(UTF_8.encode("er"), 3);
      assertThat(Files.readString(gone.resolve("log"))).isEqualTo("older");
      disk.delete(gone.resolve("log"));
      assertThat(read(file)).isEqualTo("older");
    }
  }

  @Test
  void aFailedRenameChangesNothing() throws IOException {
    try (DiskFile file = disk.open(log, false)) {
      assertThatThrownBy(() -> disk.rename(directory.resolve("missing"), log))
          .isInstanceOf(NoSuchFileException.class);
      file.write(UTF_8.encode("er"), 3);
    }
    assertThat(Files.readString(log)).isEqualTo("older");
  }

  @Test
  void aReaderDoesNotNoticeConcurrentRenames() throws Exception {
    try (DiskFile file = disk.open(log, false)) {
      var renames =
          new FutureTask<Void>(
              () -> {
                for (int i = 0; i < 200; i++) {
                  disk.rename(log, next);
                  disk.rename(next, log);
                }
                return null;
              });
      new Thread(renames).start();
      while (!renames.isDone()) {
        assertThat(read(file)).isEqualTo("old");
      }
      renames.get();
    }
  }

  /** A zero-copy transfer would map the file on Windows, and locks it in Jimfs. */
  @Test
  void aFileCanBeTruncatedAndDeletedWhileItIsBeingSent() throws IOException {
    try (DiskFile file = disk.open(log, false)) {
      var sent = new ByteArrayOutputStream();
      var socket =
          new OutputStream() {
            @Override
            public void write(int value) throws IOException {
              file.truncate(0);
              disk.deleteIfExists(log);
              sent.write(value);
            }
          };
      assertThat(file.channelOrNull()).isNull();
      assertThat(file.transferTo(0, 3, Channels.newChannel(socket))).isEqualTo(3);
      assertThat(sent.toString(UTF_8)).isEqualTo("old");
    }
  }

  private static String read(DiskFile file) throws IOException {
    ByteBuffer content = ByteBuffer.allocate((int) file.size());
    file.readFully(content, 0);
    return UTF_8.decode(content.flip()).toString();
  }
}
