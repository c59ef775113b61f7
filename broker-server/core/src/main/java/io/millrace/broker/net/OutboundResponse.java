package io.millrace.broker.net;

import io.millrace.broker.log.FetchSlice;
import io.netty.buffer.ByteBuf;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An encoded response that has not been written yet.
 *
 * @param head the whole frame, or the part before the slices
 * @param slices the payload of a fetch; may be empty
 * @param release releases the slices after the write has completed or failed
 * @param bytes the size of the whole frame
 * @param closeReason if set, the connection is closed after the write
 * @param partial whether more parts of the same response follow
 */
record OutboundResponse(
    ByteBuf head,
    List<FetchSlice> slices,
    Runnable release,
    long bytes,
    @Nullable CloseReason closeReason,
    boolean partial) {

  private static final Runnable NOTHING = () -> {};

  static OutboundResponse of(ByteBuf frame) {
    return new OutboundResponse(frame, List.of(), NOTHING, frame.readableBytes(), null, false);
  }

  static OutboundResponse of(ByteBuf head, List<FetchSlice> slices, Runnable release) {
    return new OutboundResponse(
        head, slices, release, head.readableBytes() + bytesOf(slices), null, false);
  }

  /** Creates a leading part of a frame. The last part releases the slice. */
  static OutboundResponse partial(ByteBuf head, FetchSlice slice) {
    long bytes = (long) head.readableBytes() + slice.bytes();
    return new OutboundResponse(head, List.of(slice), NOTHING, bytes, null, true);
  }

  /** Creates a whole frame that does not complete its request. */
  static OutboundResponse partial(ByteBuf frame) {
    return new OutboundResponse(frame, List.of(), NOTHING, frame.readableBytes(), null, true);
  }

  static OutboundResponse thenClose(ByteBuf frame, CloseReason reason) {
    return new OutboundResponse(frame, List.of(), NOTHING, frame.readableBytes(), reason, false);
  }

  /** Returns the direct memory that the response holds until it is written. */
  long bufferedBytes() {
    long sliceBytes = bytesOf(slices);
    return sliceBytes <= ResponseWriter.COPY_BYTES ? bytes : bytes - sliceBytes;
  }

  static long bytesOf(List<FetchSlice> slices) {
    long sum = 0;
    for (FetchSlice slice : slices) {
      sum += slice.bytes();
    }
    return sum;
  }

  /** Releases a response that will not be written. */
  void discard() {
    head.release();
    release.run();
  }
}
