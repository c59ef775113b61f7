package io.millrace.broker.io;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.Platform;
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
import org.jspecify.annotations.Nullable;

/** The local file system of Linux or macOS. Thread-safe. */
public class LocalDisk implements Disk {

  private static final Path LINUX_BOOT_ID = Path.of("/proc/sys/kernel/random/boot_id");
  private static final Path LINUX_DEVICES = Path.of("/sys/dev/block");
  private static final int BOOT_ID_WAIT_SECONDS = 5;

  private static final long PROCESS_ID = Platform.current().random().nextLong();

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

  /**
   * Identifies the mount by the directory that Linux keeps for each mounted ext4 or XFS file
   * system, such as {@code /sys/fs/xfs/sda1}. Each mount creates it anew, with another inode
   * number, and containers see the same one. Without that evidence, the id lasts only as long as
   * this process, so that a crash counts as a power loss.
   */
  @Override
  public String pageCacheId(Path directory) throws IOException {
    Path mount = mountDirectoryOf(directory);
    return mount != null && Files.isDirectory(mount)
        ? bootId + "/" + Files.getAttribute(mount, "unix:ino")
        : bootId + "/process-" + PROCESS_ID;
  }

  private static @Nullable Path mountDirectoryOf(Path directory) throws IOException {
    if (!Files.isDirectory(LINUX_DEVICES)) {
      return null;
    }
    // The layout of a device number is that of makedev(3).
    long number = (Long) Files.getAttribute(directory, "unix:dev");
    long major = (number >> 8) & 0xfff;
    long minor = (number & 0xff) | ((number >> 12) & 0xfff00);
    Path device = LINUX_DEVICES.resolve(major + ":" + minor);
    return Files.exists(device)
        ? Path.of("/sys/fs", Files.getFileStore(directory).type())
            .resolve(requireNonNull(device.toRealPath().getFileName()))
        : null;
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
