package io.millrace.broker.net;

import io.millrace.broker.io.ByteRange;
import io.millrace.broker.log.FetchSlice;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.handler.stream.ChunkedInput;
import io.netty.handler.stream.ChunkedWriteHandler;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Sends fetched batches over TLS, which cannot use sendfile because it needs the bytes in memory.
 *
 * <p>A pool thread reads one chunk whenever the socket has accepted the previous one. A slow disk
 * therefore never blocks the event loop, and a slow client holds one chunk instead of its whole
 * response. Later writes wait their turn.
 */
final class ChunkedSliceWriter extends ChunkedWriteHandler {

  static final int CHUNK_BYTES = 256 * 1024;

  private final Channel channel;
  private final Executor readPool;

  ChunkedSliceWriter(Channel channel, Executor readPool) {
    this.channel = channel;
    this.readPool = readPool;
  }

  /** Returns a message to write to this handler's channel. */
  ChunkedInput<ByteBuf> chunksOf(List<FetchSlice> slices, LongConsumer onProgress) {
    return new Chunks(slices, onProgress);
  }

  private final class Chunks implements ChunkedInput<ByteBuf> {
    private final Deque<ByteRange> unread = new ArrayDeque<>();
    private final long length;
    private final LongConsumer onProgress;
    private long progress;
    private @Nullable CompletableFuture<ByteBuf> reading;

    Chunks(List<FetchSlice> slices, LongConsumer onProgress) {
      slices.forEach(slice -> unread.addAll(slice.regions()));
      this.length = OutboundResponse.bytesOf(slices);
      this.onProgress = onProgress;
    }

    /** Returns null while a read is in progress, which suspends the transfer. */
    @Override
    public @Nullable ByteBuf readChunk(ByteBufAllocator allocator) {
      if (reading == null) {
        List<ByteRange> ranges = nextRanges();
        reading =
            CompletableFuture.supplyAsync(() -> ResponseWriter.read(ranges, allocator), readPool);
        // Asynchronous, because resuming from inside this method would reenter the transfer.
        reading.whenCompleteAsync((chunk, failure) -> resumeTransfer(), channel.eventLoop());
      }
      if (!reading.isDone()) {
        return null;
      }
      ByteBuf chunk = reading.join();
      reading = null;
      progress += chunk.readableBytes();
      onProgress.accept(chunk.readableBytes());
      return chunk;
    }

    @Override
    @Deprecated
    public @Nullable ByteBuf readChunk(ChannelHandlerContext ctx) {
      return readChunk(ctx.alloc());
    }

    private List<ByteRange> nextRanges() {
      List<ByteRange> ranges = new ArrayList<>();
      int free = CHUNK_BYTES;
      while (free > 0 && !unread.isEmpty()) {
        ByteRange next = unread.remove();
        int bytes = Math.min(free, next.length());
        ranges.add(next.slice(0, bytes));
        if (bytes < next.length()) {
          unread.addFirst(next.slice(bytes, next.length() - bytes));
        }
        free -= bytes;
      }
      return ranges;
    }

    @Override
    public boolean isEndOfInput() {
      return progress == length;
    }

    @Override
    public long length() {
      return length;
    }

    @Override
    public long progress() {
      return progress;
    }

    @Override
    public void close() {
      if (reading != null) {
        reading.thenAccept(ByteBuf::release);
        reading = null;
      }
    }
  }
}
