package io.millrace.broker.io;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.channels.WritableByteChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import org.jspecify.annotations.Nullable;

/**
 * A file on the local file system. Thread-safe.
 *
 * <p>Interrupting one thread closes a {@link FileChannel} for all threads. Positional reads and
 * writes are idempotent, so they reopen the channel, retry and restore the interrupt. An
 * interrupted fsync is not retried, because that could hide a real error.
 */
final class LocalFile implements DiskFile {

  private interface Operation {
    long run(FileChannel channel) throws IOException;
  }

  private final Path path;
  private final boolean writable;
  private final @Nullable Object fileKey;
  private final BadBlockReader blocks;
  private volatile FileChannel channel;

  @GuardedBy("this")
  private boolean closed;

  LocalFile(Path path, boolean create, boolean writable) throws IOException {
    this.writable = writable;
    this.path = path;
    this.channel =
        create
            ? FileChannel.open(
                path, StandardOpenOption.READ, StandardOpenOption.WRITE, StandardOpenOption.CREATE)
            : openExisting();
    this.fileKey = fileKey(path);
    this.blocks = new BadBlockReader(path, this, this::readDevice);
  }

  private FileChannel openExisting() throws IOException {
    return writable
        ? FileChannel.open(path, StandardOpenOption.READ, StandardOpenOption.WRITE)
        : FileChannel.open(path, StandardOpenOption.READ);
  }

  private static @Nullable Object fileKey(Path path) throws IOException {
    return Files.readAttributes(path, BasicFileAttributes.class).fileKey();
  }

  private long retryingOnInterrupt(Operation operation) throws IOException {
    boolean interrupted = false;
    try {
      while (true) {
        FileChannel current = channel;
        try {
          return operation.run(current);
        } catch (ClosedByInterruptException e) {
          interrupted |= Thread.interrupted();
          reopen(current, e);
        } catch (ClosedChannelException e) {
          reopen(current, e);
        }
      }
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private synchronized void reopen(FileChannel broken, ClosedChannelException cause)
      throws IOException {
    if (closed) {
      throw cause;
    }
    if (channel != broken) {
      return;
    }
    FileChannel fresh = openExisting();
    // The path may refer to a different file by now.
    if (fileKey != null && !fileKey.equals(fileKey(path))) {
      fresh.close();
      throw cause;
    }
    channel = fresh;
  }

  @Override
  public long size() throws IOException {
    return retryingOnInterrupt(FileChannel::size);
  }

  @Override
  public void write(ByteBuffer source, long position) throws IOException {
    int start = source.position();
    retryingOnInterrupt(
        current -> {
          source.position(start);
          long at = position;
          while (source.hasRemaining()) {
            at += current.write(source, at);
          }
          return at;
        });
  }

  @Override
  public int read(ByteBuffer target, long position) throws IOException {
    return blocks.read(target, position);
  }

  private int readDevice(ByteBuffer target, long position) throws IOException {
    int start = target.position();
    return (int)
        retryingOnInterrupt(
            current -> {
              target.position(start);
              return current.read(target, position);
            });
  }

  @Override
  public boolean hasBadBlocks() {
    return blocks.foundBadBlock();
  }

  @Override
  public void sync() throws IOException {
    boolean interrupted = Thread.interrupted();
    try {
      FileChannel current = channel;
      if (!current.isOpen()) {
        reopen(current, new ClosedChannelException());
      }
      channel.force(false);
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  @Override
  public void truncate(long size) throws IOException {
    retryingOnInterrupt(
        current -> {
          current.truncate(size);
          return size;
        });
  }

  @Override
  public long transferTo(long position, long count, WritableByteChannel target) throws IOException {
    try {
      return channel.transferTo(position, count, target);
    } catch (ClosedChannelException e) {
      throw e;
    } catch (IOException e) {
      // The cause may be a bad block, which read() handles. A broken target fails again.
      ByteBuffer part = ByteBuffer.allocate((int) Math.min(count, BadBlockReader.BLOCK_BYTES));
      return read(part, position) <= 0 ? 0 : target.write(part.flip());
    }
  }

  @Override
  public FileChannel channelOrNull() {
    return channel;
  }

  @Override
  public synchronized void close() throws IOException {
    closed = true;
    channel.close();
  }
}
