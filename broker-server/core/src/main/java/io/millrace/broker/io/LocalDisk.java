package io.millrace.broker.io;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** The local file system of Linux or macOS. Thread-safe. */
public class LocalDisk implements Disk {

  private static final Path LINUX_BOOT_ID = Path.of("/proc/sys/kernel/random/boot_id");
  private static final int BOOT_ID_WAIT_SECONDS = 5;

  private final WriteBufferPool writeBuffers =
      new WriteBufferPool(WriteBufferPool.DEFAULT_COUNT, WriteBufferPool.DEFAULT_BYTES);
  private final String bootId;
  private final boolean writable;

  public LocalDisk() {
    this(machineBootId());
  }

  /**
   * Creates a disk that does not ask the operating system for its boot id. The given id must change
   * at least with every reboot. If it changes more often, a crash is treated as a power loss.
   */
  public LocalDisk(String bootId) {
    this(bootId, true);
  }

  /**
   * Returns a disk that rejects every modification, for tools that read a running broker's files.
   */
  public static LocalDisk readOnly() {
    return new LocalDisk(machineBootId(), false);
  }

  private LocalDisk(String bootId, boolean writable) {
    this.bootId = bootId;
    this.writable = writable;
  }

  private static String machineBootId() {
    try {
      return Files.isReadable(LINUX_BOOT_ID)
          ? Files.readString(LINUX_BOOT_ID).strip()
          : macBootId();
    } catch (IOException e) {
      throw new UncheckedIOException("Cannot read the boot id of this machine", e);
    }
  }

  private static String macBootId() throws IOException {
    Process process = new ProcessBuilder("sysctl", "-n", "kern.bootsessionuuid").start();
    try {
      if (!process.waitFor(BOOT_ID_WAIT_SECONDS, TimeUnit.SECONDS)) {
        process.destroyForcibly();
        throw new IOException("sysctl timed out after " + BOOT_ID_WAIT_SECONDS + " s");
      }
      String output =
          new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
      if (process.exitValue() != 0 || output.isEmpty()) {
        throw new IOException("sysctl kern.bootsessionuuid exited with " + process.exitValue());
      }
      return output;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("Interrupted while reading the boot id", e);
    }
  }

  @Override
  public DiskFile open(Path path, boolean create) throws IOException {
    if (create) {
      checkWritable();
    }
    return new LocalFile(path, create, writable);
  }

  @Override
  public List<Path> list(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files.sorted().toList();
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
  }

  @Override
  public boolean exists(Path path) {
    return Files.exists(path);
  }

  @Override
  public boolean isDirectory(Path path) {
    return Files.isDirectory(path);
  }

  @Override
  public void createDirectory(Path directory) throws IOException {
    checkWritable();
    Path parent = directory.toAbsolutePath().getParent();
    if (parent != null && !Files.isDirectory(parent)) {
      createDirectory(parent);
    }
    Files.createDirectories(directory);
    if (parent != null) {
      syncDirectory(parent);
    }
  }

  @Override
  public void delete(Path path) throws IOException {
    checkWritable();
    Files.delete(path);
  }

  @Override
  public void rename(Path from, Path to) throws IOException {
    checkWritable();
    Files.move(from, to, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
  }

  @Override
  public void syncDirectory(Path directory) throws IOException {
    try (FileChannel channel = FileChannel.open(directory, StandardOpenOption.READ)) {
      channel.force(true);
    }
  }

  @Override
  public long usableBytes(Path path) throws IOException {
    return Files.getFileStore(path).getUsableSpace();
  }

  @Override
  public long totalBytes(Path path) throws IOException {
    return Files.getFileStore(path).getTotalSpace();
  }

  @Override
  public String bootId() {
    return bootId;
  }

  @Override
  public String fileSystemId(Path directory) throws IOException {
    return bootId + "/" + Files.getAttribute(directory, "unix:dev");
  }

  @Override
  public WriteBufferPool writeBuffers() {
    return writeBuffers;
  }

  private void checkWritable() {
    if (!writable) {
      throw new IllegalStateException("The disk is read-only");
    }
  }
}
