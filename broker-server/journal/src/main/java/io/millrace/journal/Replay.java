package io.millrace.journal;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes the journal's copies into some segment files again, and fsyncs those. It is idempotent, so
 * a crash may interrupt it. Not thread-safe.
 */
final class Replay {

  private static final Logger LOG = LoggerFactory.getLogger(Replay.class);

  private final Disk disk;
  private final Path dataDir;
  private final Consumer<Path> done;
  private final Map<Path, DiskFile> files = new LinkedHashMap<>();
  private final Map<Path, IOException> failures = new LinkedHashMap<>();

  /** Passes each file that needs no further replay to {@code done}. */
  Replay(Disk disk, Path dataDir, Consumer<Path> done) {
    this.done = done;
    this.disk = disk;
    this.dataDir = dataDir;
  }

  /** Opens a segment file for {@link #run}, which must follow. */
  void include(Path segment) {
    try {
      files.put(segment, disk.open(segment, false));
    } catch (NoSuchFileException e) {
      // Retention or a topic's deletion has removed it. A log notices any other loss by itself.
      LOG.debug("Not replaying the journal into the deleted {}", segment);
      done.accept(segment);
    } catch (IOException e) {
      failures.put(segment, e);
    }
  }

  boolean isEmpty() {
    return files.isEmpty() && failures.isEmpty();
  }

  /**
   * Replays the journal and closes the files.
   *
   * @throws IOException if a file cannot be written, after the others have been restored
   */
  void run(JournalFile journal) throws IOException {
    LOG.info("Replaying the journal into {} segment files", files.size());
    try {
      journal.forEach(this::write);
      files.forEach(this::sync);
    } finally {
      for (DiskFile file : files.values()) {
        file.close();
      }
    }
    files.keySet().stream().filter(segment -> !failures.containsKey(segment)).forEach(done);
    if (!failures.isEmpty()) {
      var first = failures.entrySet().iterator().next();
      throw new IOException(
          "cannot replay the journal into " + first.getKey() + ": " + first.getValue(),
          first.getValue());
    }
  }

  private void write(Append append) {
    Path segment = append.segmentIn(dataDir);
    DiskFile file = files.get(segment);
    try {
      // Only corruption leaves a file that ends before a copy. Writing it would only add a hole.
      if (file != null && append.position() <= file.size()) {
        file.write(ByteBuffer.wrap(append.bytes()), append.position());
      }
    } catch (IOException e) {
      failures.putIfAbsent(segment, e);
    }
  }

  private void sync(Path segment, DiskFile file) {
    try {
      file.sync();
    } catch (IOException e) {
      failures.putIfAbsent(segment, e);
    }
  }
}
