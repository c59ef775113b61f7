package io.millrace.broker;

import io.millrace.broker.log.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A {@link CheckedTextFile} without which a broker cannot start, and a copy of it beside it, {@code
 * <name>.copy}: it is tiny, and one bad byte would cost all that the broker has.
 *
 * <p>Durability: {@link #write} replaces the file, then the copy, so the file is never the older
 * one. Errors: {@link DataDirectoryException} if neither can be read.
 */
public final class TwoCopies {

  private static final Logger LOG = LoggerFactory.getLogger(TwoCopies.class);

  static final String SUFFIX = ".copy";

  private final Path path;
  private final CheckedTextFile file;
  private final CheckedTextFile copy;

  public TwoCopies(Disk disk, Path path, int format) {
    this.path = path;
    this.file = new CheckedTextFile(disk, path, format);
    this.copy = new CheckedTextFile(disk, copyOf(path), format);
  }

  static Path copyOf(Path path) {
    return path.resolveSibling(path.getFileName() + SUFFIX);
  }

  /** Both, for whoever looks at all files. */
  static List<Path> paths(Path path) {
    return List.of(path, copyOf(path));
  }

  /** False only if it was never written, or if both are gone. */
  public boolean exists() {
    return file.exists() || copy.exists();
  }

  public void write(Map<String, String> values) throws IOException {
    file.write(values);
    copy.write(values);
  }

  /** What is wrong with both of them, null if one is whole. */
  String damage() throws IOException {
    String damage = damage(file);
    String damageOfCopy = damage(copy);
    return damage == null || damageOfCopy == null
        ? null
        : path + " is damaged: " + damage + "; so is its copy: " + damageOfCopy;
  }

  /** The content; changes nothing. */
  Map<String, String> read() throws IOException {
    return damage(file) != null && damage(copy) == null ? copy.read() : file.read();
  }

  private static String damage(CheckedTextFile one) throws IOException {
    return one.exists() ? one.damage() : "it is missing";
  }

  /**
   * Makes both whole and equal again, and says so. If that fails, say on a full disk, the next
   * start tries it again.
   *
   * @return the content
   */
  Map<String, String> readAndRepair() throws IOException {
    Map<String, String> values = read();
    String damage = damage(file);
    String damageOfCopy = damage(copy);
    try {
      if (damage != null) {
        LOG.warn("{}: {}. It is made again from its copy", path, damage);
        file.write(values);
      }
      if (damageOfCopy != null || !copy.read().equals(values)) {
        LOG.info("{}: its copy is made again", path);
        copy.write(values);
      }
    } catch (IOException e) {
      LOG.warn("{} cannot be repaired now", path, e);
    }
    return values;
  }
}
