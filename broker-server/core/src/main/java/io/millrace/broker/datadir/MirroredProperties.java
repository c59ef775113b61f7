package io.millrace.broker.datadir;

import io.millrace.broker.common.Failure;
import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * {@link ChecksummedProperties} with a second copy, {@code <name>.copy}, for files that the broker
 * cannot start without. The primary is written first, so it is never older than the copy. Read it
 * with {@link DataDirectory#read}.
 */
public final class MirroredProperties {

  private static final Logger LOG = LoggerFactory.getLogger(MirroredProperties.class);

  private final Path path;
  private final ChecksummedProperties primary;
  private final ChecksummedProperties copy;

  public MirroredProperties(Disk disk, Path path) {
    this.path = path;
    this.primary = new ChecksummedProperties(disk, path);
    this.copy = new ChecksummedProperties(disk, paths(path).get(1));
  }

  static List<Path> paths(Path path) {
    return List.of(path, path.resolveSibling(path.getFileName() + ".copy"));
  }

  public boolean exists() {
    return primary.exists() || copy.exists();
  }

  /** Durably replaces both files. */
  public void write(Map<String, String> values) throws IOException {
    primary.write(values);
    copy.write(values);
  }

  /** Reads the first intact file. Reports corruption only if both are unusable. */
  ChecksummedProperties.Content load() throws IOException {
    ChecksummedProperties.Content first = primary.load();
    if (!(first.status() instanceof Failure error)) {
      return first;
    }
    ChecksummedProperties.Content second = copy.load();
    return second.status().isOk()
        ? second
        : ChecksummedProperties.Content.unusable(
            path + " and its copy are unusable: " + error.message());
  }

  /** Rewrites a corrupt or outdated file. If that fails, the next start tries again. */
  void repair(ChecksummedProperties.Content intact) {
    try {
      for (ChecksummedProperties file : List.of(primary, copy)) {
        if (!file.load().equals(intact)) {
          LOG.warn("Restoring one of the two copies of {}", path);
          file.write(intact.values());
        }
      }
    } catch (IOException e) {
      LOG.warn("Failed to repair {}", path, e);
    }
  }
}
