package io.millrace.broker.datadir;

import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A {@link ChecksummedProperties} without which a broker cannot start, and a copy of it beside it,
 * {@code <name>.copy}: it is tiny, and one bad byte would cost all that the broker has.
 *
 * <p>Durability: {@link #write} replaces the file, then the copy, so the file is never the older
 * one. Errors: {@link DataDirectoryException} if neither can be read.
 */
public final class MirroredProperties {

  private static final Logger LOG = LoggerFactory.getLogger(MirroredProperties.class);

  static final String SUFFIX = ".copy";

  private final Path path;
  private final ChecksummedProperties file;
  private final ChecksummedProperties copy;

  public MirroredProperties(Disk disk, Path path, int format) {
    this.path = path;
    this.file = new ChecksummedProperties(disk, path, format);
    this.copy = new ChecksummedProperties(disk, copyOf(path), format);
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
  String corruption() throws IOException {
    String corruption = corruption(file);
    String copyCorruption = corruption(copy);
    return corruption == null || copyCorruption == null
        ? null
        : path + " is damaged: " + corruption + "; so is its copy: " + copyCorruption;
  }

  /** The content; changes nothing. */
  Map<String, String> read() throws IOException {
    return corruption(file) != null && corruption(copy) == null ? copy.read() : file.read();
  }

  private static String corruption(ChecksummedProperties one) throws IOException {
    return one.exists() ? one.corruption() : "it is missing";
  }

  /**
   * Makes both whole and equal again, and says so. If that fails, say on a full disk, the next
   * start tries it again.
   *
   * @return the content
   */
  Map<String, String> readAndRepair() throws IOException {
    Map<String, String> values = read();
    String corruption = corruption(file);
    String copyCorruption = corruption(copy);
    try {
      if (corruption != null) {
        LOG.warn("{}: {}. It is made again from its copy", path, corruption);
        file.write(values);
      }
      if (copyCorruption != null || !copy.read().equals(values)) {
        LOG.info("{}: its copy is made again", path);
        copy.write(values);
      }
    } catch (IOException e) {
      LOG.warn("{} cannot be repaired now", path, e);
    }
    return values;
  }
}
