package io.millrace.broker.io;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Turns read errors into corruption by filling unreadable blocks with 0xFF. Checksums then fail,
 * and the normal repair path takes over. Zeros would not work, because they mark the end of a hard
 * state file. Thread-safe.
 */
public final class BadBlockReader {

  /** The page size. One bad sector makes its whole page unreadable. */
  static final int BLOCK_BYTES = 4096;

  private static final Logger LOG = LoggerFactory.getLogger(BadBlockReader.class);

  /** A positional read that throws on a bad block. */
  public interface Device {
    int read(ByteBuffer target, long position) throws IOException;
  }

  private final Path path;
  private final DiskFile file;
  private final Device device;
  private volatile boolean foundBadBlock;

  public BadBlockReader(Path path, DiskFile file, Device device) {
    this.path = path;
    this.file = file;
    this.device = device;
  }

  public boolean foundBadBlock() {
    return foundBadBlock;
  }

  public int read(ByteBuffer target, long position) throws IOException {
    int start = target.position();
    try {
      return device.read(target, position);
    } catch (ClosedChannelException e) {
      throw e;
    } catch (IOException e) {
      target.position(start);
      return readBlock(target, position);
    }
  }

  /** Reads no further than the end of the block, because later blocks may be intact. */
  private int readBlock(ByteBuffer target, long position) throws IOException {
    int start = target.position();
    int limit = target.limit();
    int length = (int) Math.min(limit - start, BLOCK_BYTES - position % BLOCK_BYTES);
    target.limit(start + length);
    try {
      return device.read(target, position);
    } catch (ClosedChannelException e) {
      throw e;
    } catch (IOException e) {
      if (!foundBadBlock) {
        foundBadBlock = true;
        LOG.error(
            "Failed to read {} at position {}; treating the block as corrupt", path, position, e);
      }
      int lost = (int) Math.min(length, file.size() - position);
      target.position(start);
      for (int i = 0; i < lost; i++) {
        target.put((byte) 0xFF);
      }
      return lost > 0 ? lost : -1;
    } finally {
      target.limit(limit);
    }
  }
}
