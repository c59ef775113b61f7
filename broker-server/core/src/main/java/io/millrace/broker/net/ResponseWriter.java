package io.millrace.broker.net;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.io.ByteRange;
import io.millrace.broker.io.FileRange;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Writes the responses of one connection. Responses that are ready together share one flush, and
 * large fetch payloads use sendfile. A failed write closes the connection.
 *
 * <p>{@link #send} and the getters are thread-safe. Everything else runs on the event loop.
 */
final class ResponseWriter {

  /** Payloads up to this size are copied, which is cheaper than a separate sendfile call. */
  static final int COPY_BYTES = 16 * 1024;

  /** The steps in which a large buffer reports its progress. */
  static final int PART_BYTES = 256 * 1024;

  private final Channel channel;
  private final ByteBudget budget;
  private final NetworkMetrics metrics;
  private final NettyConnection connection;
  private final Queue<OutboundResponse> queue = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean scheduled = new AtomicBoolean();
  private final AtomicLong pendingBytes = new AtomicLong();
  private final StallDetector stallDetector = new StallDetector();
  private boolean suspended;

  ResponseWriter(NettyConnection connection, Channel channel, ServerContext shared) {
    this.channel = channel;
    this.budget = shared.outBudget;
    this.metrics = shared.metrics;
    this.connection = connection;
  }

  /** Queues a response and takes ownership of it. */
  void send(OutboundResponse response) {
    budget.charge(response.bytes());
    metrics.bufferedBytesOut.addAndGet(response.bufferedBytes());
    if (pendingBytes.get() == 0) {
      stallDetector.begin(Platform.current().nanoTime());
    }
    pendingBytes.addAndGet(response.bytes());
    queue.add(response);
    schedule();
  }

  /** Returns the bytes that are queued but not yet written to the socket. */
  long pendingBytes() {
    return pendingBytes.get();
  }

  /** Returns the lag behind the minimum rate. Only meaningful while bytes are pending. */
  long lagNanos(long nowNanos) {
    return stallDetector.lagNanos(nowNanos);
  }

  /** Suspends writing until {@link #resume}. */
  void suspend() {
    suspended = true;
  }

  void resume() {
    suspended = false;
    schedule();
  }

  private void schedule() {
    if (scheduled.compareAndSet(false, true)) {
      runOnEventLoop();
    }
  }

  private void runOnEventLoop() {
    try {
      channel.eventLoop().execute(this::drain);
    } catch (RejectedExecutionException stopped) {
      // The server has shut down.
      discardAll();
    }
  }

  private void drain() {
    if (!channel.eventLoop().inEventLoop()) {
      runOnEventLoop(); // The connection has moved to another event loop.
      return;
    }
    scheduled.set(false);
    if (suspended && channel.isOpen()) {
      return;
    }
    if (!channel.isActive()) {
      discardAll();
      return;
    }
    boolean wrote = false;
    for (OutboundResponse next = queue.poll(); next != null; next = queue.poll()) {
      write(next);
      wrote = true;
    }
    if (wrote) {
      channel.flush();
    }
    connection.pendingChanged();
  }

  /**
   * Writes a buffer, and reports each part but the last when the socket has taken it. A single
   * write would show no progress until its end, so a steady reader on a slow link would count as
   * stalled.
   */
  static ChannelFuture writeInParts(Channel channel, ByteBuf buffer, LongConsumer onProgress) {
    while (buffer.readableBytes() > PART_BYTES) {
      channel
          .write(buffer.readRetainedSlice(PART_BYTES))
          .addListener(written -> onProgress.accept(PART_BYTES));
    }
    return channel.write(buffer);
  }

  private void write(OutboundResponse response) {
    ChannelFuture last = writeInParts(channel, response.head(), this::transferred);
    long sliceBytes = OutboundResponse.bytesOf(response.slices());
    if (sliceBytes > 0) {
      last.addListener(head -> FatalErrorHandler.reportIfError(head.cause()));
      try {
        last = writeSlices(response, sliceBytes);
      } catch (RuntimeException unreadable) {
        // The frame length is already written, so the connection has to be closed.
        finished(response, unreadable);
        return;
      }
    }
    last.addListener(written -> finished(response, written.cause()));
  }

  private ChannelFuture writeSlices(OutboundResponse response, long sliceBytes) {
    ChunkedSliceWriter tls = channel.pipeline().get(ChunkedSliceWriter.class);
    if (tls != null) {
      return channel.write(tls.chunksOf(response.slices(), this::transferred));
    }
    List<ByteRange> ranges = new ArrayList<>();
    response.slices().forEach(slice -> ranges.addAll(slice.regions()));
    if (sliceBytes <= COPY_BYTES || ranges.stream().anyMatch(ResponseWriter::lacksSendfile)) {
      return channel.write(read(ranges, channel.alloc()));
    }
    ChannelFuture last = null;
    for (ByteRange range : ranges) {
      last = channel.write(new SliceRegion(range, this::transferred));
      if (range instanceof FileRange) {
        metrics.fileBytesOut.increment(range.length());
      }
    }
    return requireNonNull(last); // There is a range, because sliceBytes is positive.
  }

  /** Copies ranges into a new buffer. May be called from any thread. */
  static ByteBuf read(List<ByteRange> ranges, ByteBufAllocator allocator) {
    ByteBuf copy = allocator.ioBuffer(ranges.stream().mapToInt(ByteRange::length).sum());
    try {
      for (ByteRange range : ranges) {
        range.copyTo(copy.nioBuffer(copy.writerIndex(), range.length()));
        copy.writerIndex(copy.writerIndex() + range.length());
      }
      return copy.retain();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } finally {
      copy.release();
    }
  }

  private static boolean lacksSendfile(ByteRange range) {
    return range instanceof FileRange stored && stored.file().channelOrNull() == null;
  }

  private void finished(OutboundResponse response, @Nullable Throwable failure) {
    response.release().run();
    releaseBudget(response);
    if (failure != null) {
      connection.writeFailed(failure);
      return;
    }
    metrics.bytesOut.increment(response.bytes());
    if (!response.partial()) {
      connection.responseSent();
    }
    if (response.closeReason() != null) {
      connection.closeAfterLast(response.closeReason());
    }
    connection.pendingChanged();
  }

  private void discardAll() {
    scheduled.set(false);
    for (OutboundResponse next = queue.poll(); next != null; next = queue.poll()) {
      next.discard();
      releaseBudget(next);
    }
  }

  private void releaseBudget(OutboundResponse response) {
    pendingBytes.addAndGet(-response.bytes());
    budget.release(response.bytes());
    metrics.bufferedBytesOut.addAndGet(-response.bufferedBytes());
    stallDetector.begin(Platform.current().nanoTime()); // The next response starts now.
  }

  private void transferred(long bytes) {
    stallDetector.transferred(bytes, Platform.current().nanoTime());
  }
}
