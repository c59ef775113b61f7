package io.millrace.broker.io;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads a file also where the device cannot: a block that it has lost is full of 0xFF. No check of
 * any file takes that for whole, so it is found and repaired as any other damage. Not zeros, which
 * are the end of a votes file.
 *
 * <p>Threads: any.
 */
final class BadBlockReader {

  /** What one lost sector costs: the page cache reads no less. */
  static final int BLOCK_BYTES = 4096;

  private static final Logger LOG = LoggerFactory.getLogger(BadBlockReader.class);

  /** As {@link DiskFile#read}, but fails where nothing can be read. */
  interface Device {
    int read(ByteBuffer target, long position) throws IOException;
  }

  private final Path path;
  private final DiskFile file;
  private final Device device;
  private volatile boolean foundBadBlock;

  BadBlockReader(Path path, DiskFile file, Device device) {
    this.path = path;
    this.file = file;
    this.device = device;
  }

  /** See {@link DiskFile#hasBadBlocks}. */
  boolean foundBadBlock() {
    return foundBadBlock;
  }

  int read(ByteBuffer target, long position) throws IOException {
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

  /** At most up to the end of the block: the ones behind it may be good. */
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
        LOG.error("{} cannot be read at {}, which counts as damage there", path, position, e);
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
