package io.millrace.broker.io;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.WritableByteChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.stream.Stream;

/**
 * The real disk for whoever only looks: files are opened for reading and never created, and every
 * call that would change something is refused. What runs on it cannot harm the files of a running
 * broker, whatever its faults.
 *
 * <p>Threads: any. Errors: {@link UnsupportedOperationException} for a change, a defect of the
 * caller.
 */
public final class ReadOnlyDisk implements Disk {

  @Override
  public DiskFile open(Path path, boolean create) throws IOException {
    if (create) {
      throw rejected("create " + path);
    }
    return new ReadOnlyFile(path, FileChannel.open(path, StandardOpenOption.READ));
  }

  @Override
  public List<Path> list(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files.sorted().toList();
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
  }

  @Override
  public boolean exists(Path path) {
    return Files.exists(path);
  }

  @Override
  public boolean isDirectory(Path path) {
    return Files.isDirectory(path);
  }

  @Override
  public void createDirectory(Path directory) {
    throw rejected("create " + directory);
  }

  @Override
  public void delete(Path path) {
    throw rejected("delete " + path);
  }

  @Override
  public void rename(Path from, Path to) {
    throw rejected("rename " + from);
  }

  @Override
  public void syncDirectory(Path directory) {
    throw rejected("sync " + directory);
  }

  @Override
  public long usableBytes(Path path) throws IOException {
    return Files.getFileStore(path).getUsableSpace();
  }

  @Override
  public long totalBytes(Path path) throws IOException {
    return Files.getFileStore(path).getTotalSpace();
  }

  @Override
  public String bootId() {
    throw rejected("compare boots");
  }

  @Override
  public WriteBufferPool writeBuffers() {
    throw rejected("write");
  }

  private static UnsupportedOperationException rejected(String what) {
    return new UnsupportedOperationException("read-only: refused to " + what);
  }

  private static final class ReadOnlyFile implements DiskFile {

    private final FileChannel channel;
    private final BadBlockReader blocks;

    ReadOnlyFile(Path path, FileChannel channel) {
      this.channel = channel;
      this.blocks = new BadBlockReader(path, this, channel::read);
    }

    @Override
    public long size() throws IOException {
      return channel.size();
    }

    @Override
    public int read(ByteBuffer target, long position) throws IOException {
      return blocks.read(target, position);
    }

    @Override
    public boolean hasBadBlocks() {
      return blocks.foundBadBlock();
    }

    @Override
    public void write(ByteBuffer source, long position) {
      throw rejected("write");
    }

    @Override
    public void sync() {
      throw rejected("sync");
    }

    @Override
    public void truncate(long size) {
      throw rejected("truncate");
    }

    @Override
    public long transferTo(long position, long count, WritableByteChannel target)
        throws IOException {
      return channel.transferTo(position, count, target);
    }

    @Override
    public FileChannel channelOrNull() {
      return channel;
    }

    @Override
    public void close() throws IOException {
      channel.close();
    }
  }
}
