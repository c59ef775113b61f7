package io.millrace.broker.io;

import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.WritableByteChannel;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * An open file with positional I/O, safe for one writer and any number of readers.
 *
 * <p>{@link #sync} makes all earlier writes and truncations durable (fdatasync). If it fails,
 * everything since the last successful sync may be lost.
 */
public interface DiskFile extends Closeable {

  long size() throws IOException;

  /** Writes all remaining bytes of {@code source} at {@code position}. */
  void write(ByteBuffer source, long position) throws IOException;

  /**
   * Returns the number of bytes read, or -1 at the end of the file. Bad blocks read as 0xFF; see
   * {@link BadBlockReader}.
   */
  int read(ByteBuffer target, long position) throws IOException;

  /** Returns whether a read through this object has hit a bad block. */
  boolean hasBadBlocks();

  void sync() throws IOException;

  /**
   * Starts to make appended bytes durable through a journal that many files share. All bytes before
   * them must be durable already.
   *
   * @return null if no journal takes them, or else a future that tells whether they have become
   *     durable. Unless they have, the caller must {@link #sync}.
   */
  default @Nullable CompletableFuture<Boolean> copyToJournal(long position, int length)
      throws IOException {
    return null;
  }

  /**
   * Returns whether a journal has copied an append to this file, and has not begun to free the last
   * copy that it made.
   */
  default boolean hasCopyInJournal() {
    return false;
  }

  void truncate(long size) throws IOException;

  /** Sends up to {@code count} bytes with zero copy (sendfile) and returns the number sent. */
  long transferTo(long position, long count, WritableByteChannel target) throws IOException;

  /** Returns the underlying channel, or null if the file does not support zero copy. */
  @Nullable FileChannel channelOrNull();

  /** Fills {@code target}. Returns false if the file ends first. */
  default boolean readFully(ByteBuffer target, long position) throws IOException {
    long at = position;
    while (target.hasRemaining()) {
      int count = read(target, at);
      if (count < 0) {
        return false;
      }
      at += count;
    }
    return true;
  }
}
