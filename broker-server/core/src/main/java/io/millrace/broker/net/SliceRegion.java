package io.millrace.broker.net;

import io.millrace.broker.io.DiskFile;
import io.netty.channel.FileRegion;
import io.netty.util.AbstractReferenceCounted;
import java.io.EOFException;
import java.io.IOException;
import java.nio.channels.WritableByteChannel;
import java.util.function.LongConsumer;

/**
 * A range of a segment file for a zero-copy transfer. Unlike Netty's {@code DefaultFileRegion}, it
 * does not close the file, which other readers share.
 */
final class SliceRegion extends AbstractReferenceCounted implements FileRegion {

  private final DiskFile file;
  private final long start;
  private final long count;
  private final LongConsumer onProgress;
  private long transferred;

  SliceRegion(DiskFile file, long start, long count, LongConsumer onProgress) {
    this.file = file;
    this.start = start;
    this.count = count;
    this.onProgress = onProgress;
  }

  @Override
  public long transferTo(WritableByteChannel target, long position) throws IOException {
    long rest = count - position;
    if (rest <= 0) {
      return 0;
    }
    long written = file.transferTo(start + position, rest, target);
    if (written > 0) {
      transferred += written;
      onProgress.accept(written);
    } else if (file.size() < start + count) {
      // Otherwise Netty would retry the write forever.
      throw new EOFException(
          "File ends at " + file.size() + ", expected at least " + (start + count));
    }
    return written;
  }

  @Override
  public long position() {
    return start;
  }

  @Override
  public long transferred() {
    return transferred;
  }

  @Override
  @Deprecated
  public long transfered() {
    return transferred;
  }

  @Override
  public long count() {
    return count;
  }

  @Override
  public FileRegion touch() {
    return this;
  }

  @Override
  public FileRegion touch(Object hint) {
    return this;
  }

  @Override
  public FileRegion retain() {
    super.retain();
    return this;
  }

  @Override
  public FileRegion retain(int increment) {
    super.retain(increment);
    return this;
  }

  @Override
  protected void deallocate() {
    // ResponseWriter releases the slice when the write completes.
  }
}
