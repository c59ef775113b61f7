package io.millrace.broker.log.inspect;

import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.LogListener;
import java.nio.ByteBuffer;
import java.util.function.ToLongFunction;

/**
 * How a segment is read.
 *
 * @param logTimeOf the log time in a TIME batch, as {@link LogListener#logTimeOf}
 * @param fromIndex begin with the batch of this entry, if the index leads there; 0 = at the head
 * @param fromOffset begin at or before the batch of this record; 0 = at the head
 */
public record SegmentReading(
    Throttler throttler, ToLongFunction<ByteBuffer> logTimeOf, long fromIndex, long fromOffset) {

  public static SegmentReading whole(Throttler throttler, ToLongFunction<ByteBuffer> logTimeOf) {
    return new SegmentReading(throttler, logTimeOf, 0, 0);
  }
}
