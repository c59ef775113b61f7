package io.millrace.broker.net;

import io.millrace.broker.io.ByteRange;
import io.netty.channel.FileRegion;
import io.netty.util.AbstractReferenceCounted;
import java.io.IOException;
import java.nio.channels.WritableByteChannel;
import java.util.function.LongConsumer;

/**
 * Writes a region of a fetch slice straight to the socket. Netty's {@code DefaultFileRegion} would
 * close the file, which other readers share. A heap buffer would be copied to direct memory, and
 * stay there for as long as a slow client takes.
 */
final class SliceRegion extends AbstractReferenceCounted implements FileRegion {

  private final ByteRange range;
  private final LongConsumer onProgress;
  private long transferred;

  SliceRegion(ByteRange range, LongConsumer onProgress) {
    this.range = range;
    this.onProgress = onProgress;
  }

  @Override
  public long transferTo(WritableByteChannel target, long position) throws IOException {
    int rest = range.length() - (int) position;
    if (rest <= 0) {
      return 0;
    }
    long written = range.slice((int) position, rest).transferTo(target);
    if (written > 0) {
      transferred += written;
      onProgress.accept(written);
    }
    return written;
  }

  @Override
  public long position() {
    return 0;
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
    return range.length();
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
