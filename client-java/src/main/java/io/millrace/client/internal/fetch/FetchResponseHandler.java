package io.millrace.client.internal.fetch;

import com.google.protobuf.ByteString;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.LogTruncatedException;
import io.millrace.client.errors.OffsetOutOfRangeException;
import io.millrace.client.errors.RecordsLostException;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.netty.buffer.ByteBuf;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What follows from the answer to a fetch. Batches are copied out of the network buffer here, once.
 *
 * <p>Threads: event loops, under the reader's lock.
 *
 * <p>Errors: whatever may get better is retried with a back-off and stays in the cursor's trouble;
 * what needs a decision becomes the cursor's failure.
 */
final class FetchResponseHandler {

  private static final Logger LOG = LoggerFactory.getLogger(FetchResponseHandler.class);

  private final FetchState state;
  private final ReaderConfig config;
  private final FetchSizeLimit size;
  private final MetadataCache metadata;
  private final Runnable pump;

  FetchResponseHandler(
      FetchState state,
      ReaderConfig config,
      FetchSizeLimit size,
      MetadataCache metadata,
      Runnable pump) {
    this.state = state;
    this.config = config;
    this.size = size;
    this.metadata = metadata;
    this.pump = pump;
  }

  void failed(InFlightFetch call, MillraceException failure) {
    int throttle = failure instanceof BrokerErrorException e ? e.throttleMillis() : 0;
    state.lock.lock();
    try {
      if (!(failure instanceof BrokerErrorException)) {
        size.lost();
      }
      state.inFlight.remove(call);
      for (InFlightFetch.Part part : call.parts()) {
        if (state.isCurrent(call, part)) {
          part.cursor().fetch = null;
          if (failure instanceof BrokerErrorException && isHopeless(failure.code())) {
            state.fail(part.cursor(), failure);
          } else {
            part.cursor().suspectedLeader = call.broker();
            state.retry(part.cursor(), failure.getMessage(), throttle);
          }
        }
      }
    } finally {
      state.lock.unlock();
    }
    metadata.refreshSoon();
    pump.run();
  }

  void answered(InFlightFetch call, FetchResponse response, ByteBuf payload) {
    boolean refresh = false;
    int throttleMillis = response.getContext().getThrottleMillis();
    // Told to the metadata outside the lock: its listeners take locks of other readers.
    List<Runnable> hints = new ArrayList<>();
    state.lock.lock();
    try {
      size.arrived();
      state.inFlight.remove(call);
      int offset = payload.readerIndex();
      for (int i = 0; i < call.parts().size(); i++) {
        InFlightFetch.Part part = call.parts().get(i);
        Cursor cursor = part.cursor();
        FetchResult result = i < response.getResultsCount() ? response.getResults(i) : null;
        int size = result == null ? 0 : Math.max(0, result.getSize());
        if (state.isCurrent(call, part)) {
          cursor.fetch = null;
          try {
            if (result == null || offset + size > payload.writerIndex()) {
              state.retry(
                  cursor, "broker " + call.broker() + " answered without this partition", 0);
            } else if (result.getError().getCode() != 0) {
              refresh |= refused(call, cursor, result, throttleMillis, hints);
            } else {
              take(call, cursor, result, payload, offset, size);
              cursor.waitFor(throttleMillis);
            }
          } catch (RuntimeException | Error e) {
            // Memory for one partition may be missing: it is fetched again, the others go on.
            LOG.error("an answer for {} could not be taken; asking again", cursor.partition, e);
            state.retry(cursor, "an answer could not be taken: " + e, 0);
          }
        }
        offset += size;
      }
      state.changed.signalAll();
    } finally {
      state.lock.unlock();
    }
    hints.forEach(Runnable::run);
    if (refresh) {
      metadata.refreshSoon();
    }
    pump.run();
  }

  /**
   * What neither another leader nor time will mend. Whether a topic is gone is for the metadata to
   * say, and a fault inside a broker may pass.
   */
  private static boolean isHopeless(ErrorCode code) {
    return code.outcome() == Outcome.NOT_DONE
        && !code.retriable()
        && code != ErrorCode.UNKNOWN_TOPIC
        && code != ErrorCode.UNKNOWN_PARTITION
        && code != ErrorCode.CLIENT_CLOSED;
  }

  private void take(
      InFlightFetch call,
      Cursor cursor,
      FetchResult result,
      ByteBuf payload,
      int offset,
      int size) {
    boolean whole = size == 0 || add(cursor, payload, offset, size);
    // Also where nothing came: there may have been no credit for more, or it was at its cap.
    cursor.mayHaveBacklog &= result.getReadableEnd() > cursor.fetchOffset;
    if (result.getDeliverUpTo() > 0) {
      // What is asked for again gets its credit then.
      long limit = whole ? Long.MAX_VALUE : cursor.fetchOffset;
      cursor.deliverUpTo = Math.max(cursor.deliverUpTo, Math.min(result.getDeliverUpTo(), limit));
    } else if (!call.raiseOnly()) {
      // The broker saw credit beyond all that is here: nothing of it is kept back.
      cursor.deliverUpTo = Math.max(cursor.deliverUpTo, cursor.fetchOffset);
    }
    if (cursor.pausedUntilNanos != 0) {
      // Held since the fetch was sent: it must not use credit while nobody may have it.
      cursor.deliverUpTo = cursor.position;
    }
    if (!whole) {
      LOG.warn(
          "broker {} answered for {} with no batch at {}; asking again",
          call.broker(),
          cursor.partition,
          cursor.fetchOffset);
      cursor.unreadableOffset = cursor.fetchOffset;
      state.retry(
          cursor, "broker " + call.broker() + " has no readable batch at " + cursor.fetchOffset, 0);
      return;
    }
    cursor.failures = 0;
    cursor.suspectedLeader = 0;
    cursor.lastError = "";
  }

  /**
   * Takes the batches up to the first that is none, or not the next one: no checksum covers length
   * and offset. False if there is such a one.
   */
  private static boolean add(Cursor cursor, ByteBuf payload, int offset, int size) {
    ByteBuffer copy = ByteBuffer.allocate(size);
    payload.getBytes(offset, copy);
    int left = size;
    for (ByteBuffer batch : BatchReader.split(copy.flip())) {
      Cursor.Batch chunk = Cursor.Batch.of(batch);
      if (chunk.baseOffset() > cursor.fetchOffset || chunk.nextOffset() <= cursor.fetchOffset) {
        return false;
      }
      cursor.add(chunk);
      left -= chunk.bytes();
    }
    return left == 0;
  }

  /** True when the metadata should be refreshed. */
  private boolean refused(
      InFlightFetch call,
      Cursor cursor,
      FetchResult result,
      int throttleMillis,
      List<Runnable> hints) {
    ErrorInfo error = result.getError();
    ErrorCode code = ErrorCode.of(error.getCode());
    TopicPartition tp = cursor.partition;
    switch (code) {
      case OFFSET_OUT_OF_RANGE -> {
        if (cursor.fetchOffset < result.getLogStartOffset()) {
          lost(cursor, result);
        } else {
          state.fail(
              cursor,
              new OffsetOutOfRangeException(
                  tp, cursor.fetchOffset, result.getLogStartOffset(), result.getHighWatermark()));
        }
        return false;
      }
      case LOG_TRUNCATED -> {
        state.fail(
            cursor,
            new LogTruncatedException(
                tp, result.getTruncated().getFirst(), result.getTruncated().getEnd()));
        return false;
      }
      default -> {
        if (isHopeless(code)) {
          state.fail(cursor, Errors.exception(error));
          return false;
        }
        // Everything else may get better: another leader, a broker that catches up, a repair.
        if (error.hasLeader()) {
          ByteString topicId = cursor.topicId;
          hints.add(
              () -> metadata.leaderHint(tp.topic(), topicId, tp.partition(), error.getLeader()));
        }
        state.retry(cursor, code + " " + error.getText(), throttleMillis);
        if (code == ErrorCode.THROTTLED) {
          return false;
        }
        cursor.suspectedLeader = call.broker();
        return true;
      }
    }
  }

  private void lost(Cursor cursor, FetchResult result) {
    long count = result.getRecordsLost();
    long position = cursor.fetchOffset;
    if (position > cursor.position) {
      // First what is here, without regard to the broker's limit, which it cannot raise any more.
      cursor.deliverUpTo = position;
      state.retry(cursor, count + " records from offset " + position + " are gone", 0);
      return;
    }
    // The count ends there: if the log starts even later by now, the next fetch says how much.
    long start = result.getLogStartOffset();
    if (count == 0) {
      // A member of the group had processed them all.
      cursor.skipTo(start);
      return;
    }
    if (config.onLost() == DataLossPolicy.FAIL) {
      state.fail(cursor, new RecordsLostException(cursor.partition, position, start, count));
      return;
    }
    state.recordsLost += count;
    LOG.warn(
        "{} records of {} from offset {} were deleted by retention before they were read;"
            + " going on at {}",
        count,
        cursor.partition,
        position,
        start);
    cursor.recordsLost += count;
    cursor.skipTo(start);
  }
}
