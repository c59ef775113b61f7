package io.millrace.broker.net;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.log.TestSlices;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.embedded.EmbeddedChannel;
import java.io.EOFException;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Drives the read pool by hand, so that a read on the event loop would show. */
class ChunkedSliceWriterTest {

  private static final int CHUNK = ChunkedSliceWriter.CHUNK_BYTES;

  @TempDir Path directory;
  private final byte[] content = new byte[4 * CHUNK];
  private final Queue<Runnable> reads = new ArrayDeque<>();
  private final CountingAllocator allocator = new CountingAllocator();
  private final EmbeddedChannel channel = new EmbeddedChannel();
  private final ChunkedSliceWriter writer = new ChunkedSliceWriter(channel, reads::add);
  private FetchSlice slice;

  private ChannelFuture send(int... ranges) throws IOException {
    new Random(1).nextBytes(content);
    Path file = Files.write(directory.resolve("segment"), content);
    slice = new TestSlices.OpenFile(new LocalDisk(), file).slice(ranges);
    channel.config().setAllocator(allocator);
    channel.pipeline().addLast(writer);
    return channel.writeAndFlush(writer.chunksOf(List.of(slice), bytes -> {}));
  }

  private void runReads() {
    while (!reads.isEmpty()) {
      reads.remove().run();
      channel.runPendingTasks();
    }
  }

  @AfterEach
  void leaksNothing() {
    channel.finishAndReleaseAll();
    slice.release();
    assertThat(allocator.used()).isZero();
  }

  @Test
  void sendsAllRangesBeforeLaterWrites() throws IOException {
    ChannelFuture sent = send(5, 10, 100, 2 * CHUNK + 1, 3 * CHUNK, 7);
    channel.writeAndFlush(Unpooled.wrappedBuffer(content, 0, 3));
    assertThat(channel.outboundMessages()).isEmpty();

    runReads();

    ByteBuf expected =
        Unpooled.buffer()
            .writeBytes(content, 5, 10)
            .writeBytes(content, 100, 2 * CHUNK + 1)
            .writeBytes(content, 3 * CHUNK, 7)
            .writeBytes(content, 0, 3);
    assertThat(sent.isSuccess()).isTrue();
    assertThat(Unpooled.copiedBuffer(channel.outboundMessages().toArray(ByteBuf[]::new)))
        .isEqualTo(expected);
  }

  @Test
  void splitsHeapRegionsBetweenChunks() {
    new Random(1).nextBytes(content);
    slice = TestSlices.onHeap(content);
    channel.pipeline().addLast(writer);
    channel.writeAndFlush(writer.chunksOf(List.of(slice), bytes -> {}));

    runReads();

    assertThat(Unpooled.copiedBuffer(channel.outboundMessages().toArray(ByteBuf[]::new)))
        .isEqualTo(Unpooled.wrappedBuffer(content));
  }

  @Test
  void aClientThatDoesNotReadHoldsOneChunk() throws IOException {
    channel
        .pipeline()
        .addLast(
            new ChannelDuplexHandler() {
              @Override
              public void flush(ChannelHandlerContext ctx) {}
            });
    send(0, content.length);
    runReads();
    assertThat(allocator.used()).isEqualTo(CHUNK);
  }

  @Test
  void closingDuringAReadFailsTheWrite() throws IOException {
    ChannelFuture sent = send(0, content.length);
    channel.close();
    runReads();
    assertThat(sent.cause()).isInstanceOf(ClosedChannelException.class);
  }

  @Test
  void aShortFileFailsTheWrite() throws IOException {
    ChannelFuture sent = send(0, content.length + 1);
    runReads();
    assertThat(sent.cause()).hasRootCauseInstanceOf(EOFException.class);
  }
}
