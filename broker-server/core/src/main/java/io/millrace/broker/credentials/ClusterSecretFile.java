package io.millrace.broker.credentials;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.config.ConfigException;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.io.PrivateFiles;
import io.millrace.protocol.text.TextFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.EnumSet;
import java.util.Set;
import java.util.UUID;

/**
 * Reads and creates the cluster secret file, which has one line. An invalid file causes a {@link
 * ConfigException} that never includes the secret.
 */
public final class ClusterSecretFile {

  /** Kubernetes mounts a secret for a pod's fsGroup with the owner root and mode 440. */
  private static final Set<PosixFilePermission> ALLOWED =
      PosixFilePermissions.fromString("rwxr-----");

  /** Avoids reading a large file that was configured by mistake. */
  private static final int MAX_BYTES = 4096;

  private ClusterSecretFile() {}

  /**
   * Durably creates a random secret with mode 600 unless the file exists, and returns whether it
   * did.
   */
  public static boolean createIfMissing(Path file) throws IOException {
    return createIfMissing(new LocalDisk(), file);
  }

  /** Like {@link #createIfMissing(Path)}, but syncs the directory through the given disk. */
  public static boolean createIfMissing(LocalDisk disk, Path file) throws IOException {
    if (Files.exists(file)) {
      read(file);
      return false;
    }
    Path directory = requireNonNull(file.toAbsolutePath().getParent());
    Files.createDirectories(directory);
    // Write to a temporary file, so that no broker reads a partial secret.
    Path temporary = file.resolveSibling(file.getFileName() + "." + UUID.randomUUID() + ".new");
    try {
      Set<StandardOpenOption> options =
          EnumSet.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE);
      try (FileChannel channel =
          FileChannel.open(temporary, options, PrivateFiles.attributes(temporary))) {
        ByteBuffer line =
            StandardCharsets.UTF_8.encode(ClusterSecret.random().print() + System.lineSeparator());
        while (line.hasRemaining()) {
          channel.write(line);
        }
        channel.force(true);
      }
      Files.move(temporary, file);
      disk.syncDirectory(directory);
      return true;
    } catch (FileAlreadyExistsException another) {
      read(file); // Another process created it first.
      return false;
    } finally {
      Files.deleteIfExists(temporary);
    }
  }

  public static ClusterSecret read(Path file) {
    try {
      requirePrivate(file);
      if (Files.size(file) > MAX_BYTES) {
        throw new ConfigException(
            file + " has " + Files.size(file) + " bytes, too many for a cluster secret");
      }
      return ClusterSecret.parse(TextFiles.read(file));
    } catch (NoSuchFileException missing) {
      throw new ConfigException(
          file
              + " does not exist; copy it from another broker, or run `broker format` to"
              + " create it for a new cluster",
          missing);
    } catch (IOException unreadable) {
      throw new ConfigException(describe(unreadable), unreadable);
    } catch (IllegalArgumentException wrong) {
      throw new ConfigException(file + ": " + wrong.getMessage(), wrong);
    }
  }

  /** Adds a reason to exceptions whose message is only a file name. */
  static String describe(IOException failure) {
    return failure instanceof FileSystemException named && named.getReason() == null
        ? named.getFile() + " cannot be read: " + failure.getClass().getSimpleName()
        : String.valueOf(failure.getMessage());
  }

  /**
   * Rejects a file with a secret, key or password unless only its owner can change it, and only its
   * owner and group can read it. For a symbolic link, the mode of the target counts.
   */
  public static void requirePrivate(Path file) throws IOException {
    if (!PrivateFiles.hasModes(file)) {
      return;
    }
    Set<PosixFilePermission> mode = Files.getPosixFilePermissions(file);
    if (!ALLOWED.containsAll(mode)) {
      throw new ConfigException(
          ("%s has mode %s and is accessible to other users; run chmod 600 on it, or chmod 640 if"
                  + " its group must read it")
              .formatted(file, PosixFilePermissions.toString(mode)));
    }
  }
}
