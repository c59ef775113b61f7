package io.millrace.broker.io;

import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Collections;
import java.util.Set;
import org.slf4j.LoggerFactory;

/**
 * Keeps records and credentials from the other accounts of the machine, whatever the umask is. With
 * the usual umask of 022, any of them could read a data directory and so bypass all ACLs.
 *
 * <p>A private directory protects everything below it, so its files need no mode of their own. On a
 * file system without POSIX modes, nothing is restricted.
 */
public final class PrivateFiles {

  private static final Set<PosixFilePermission> FILE = mode("rw-------");
  private static final Set<PosixFilePermission> DIRECTORY = mode("rwx------");
  private static final Set<PosixFilePermission> WORLD = mode("------rwx");

  private PrivateFiles() {}

  /** Returns the attributes that give a new file mode 600. */
  public static FileAttribute<?>[] attributes(Path file) {
    return attributes(file, FILE);
  }

  /**
   * Creates a directory with mode 700 unless it exists, and returns it. Missing parents get the
   * default mode, because the directories of other accounts may belong there too.
   */
  public static Path createDirectory(Path directory) throws IOException {
    if (!Files.isDirectory(directory)) {
      Files.createDirectories(directory.toAbsolutePath().getParent());
      Files.createDirectories(directory, attributes(directory, DIRECTORY));
    }
    return directory;
  }

  /**
   * Gives a directory mode 700 if every account has some access to it. A mode such as 750 is kept,
   * because an operator chose it, for example for a backup account. If the directory belongs to
   * another account, as a container's volume can, the method only logs a warning.
   */
  public static void restrict(Path directory) throws IOException {
    if (!hasModes(directory)
        || Collections.disjoint(Files.getPosixFilePermissions(directory), WORLD)) {
      return;
    }
    try {
      Files.setPosixFilePermissions(directory, DIRECTORY);
    } catch (FileSystemException notOwner) {
      LoggerFactory.getLogger(PrivateFiles.class)
          .warn(
              "Every account of this machine can access {}, and changing that failed: {}. Run chmod"
                  + " o-rwx on it as its owner",
              directory,
              notOwner.getReason());
    }
  }

  public static boolean hasModes(Path path) {
    return path.getFileSystem().supportedFileAttributeViews().contains("posix");
  }

  private static FileAttribute<?>[] attributes(Path path, Set<PosixFilePermission> mode) {
    return hasModes(path)
        ? new FileAttribute<?>[] {PosixFilePermissions.asFileAttribute(mode)}
        : new FileAttribute<?>[0];
  }

  private static Set<PosixFilePermission> mode(String text) {
    return PosixFilePermissions.fromString(text);
  }
}
