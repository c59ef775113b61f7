package io.millrace.client.internal.fetch;

import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.errors.LogTruncatedException;
import io.millrace.client.errors.OffsetOutOfRangeException;
import io.millrace.client.errors.RecordsLostException;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.millrace.protocol.message.OffsetRange;
import io.netty.buffer.ByteBuf;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Applies fetch responses to the cursors. Retriable errors cause a backoff, and other errors stop
 * the partition until the application reacts.
 *
 * <p>Runs on event loops. The metadata cache is called outside the lock, because its listeners take
 * the locks of other fetchers.
 */
final class FetchResponseHandler {

  private static final Logger LOG = LoggerFactory.getLogger(FetchResponseHandler.class);

  private final FetchState state;
  private final DataLossPolicy dataLossPolicy;
  private final FetchSizeLimit sizeLimit;
  private final MetadataCache metadata;

  FetchResponseHandler(
      FetchState state,
      DataLossPolicy dataLossPolicy,
      FetchSizeLimit sizeLimit,
      MetadataCache metadata) {
    this.state = state;
    this.dataLossPolicy = dataLossPolicy;
    this.sizeLimit = sizeLimit;
    this.metadata = metadata;
  }

  void onFailure(InFlightFetch fetch, MillraceException failure) {
    state.update(() -> applyFailure(fetch, failure));
    metadata.refreshSoon();
  }

  private void applyFailure(InFlightFetch fetch, MillraceException failure) {
    BrokerErrorException rejection = failure instanceof BrokerErrorException e ? e : null;
    if (rejection == null) {
      sizeLimit.responseLost();
    }
    state.inFlight.remove(fetch);
    for (Cursor cursor : fetch.cursors()) {
      if (cursor.fetch == fetch) {
        cursor.fetch = null;
        if (rejection != null && isPermanent(failure.code())) {
          state.fail(cursor, rejection.toPublic());
        } else {
          cursor.suspectedLeader = fetch.broker();
          cursor.retryLater(
              failure.getMessage(), rejection == null ? 0 : rejection.throttleMillis());
        }
      }
    }
  }

  void onResponse(InFlightFetch fetch, FetchResponse response, ByteBuf payload) {
    Map<Cursor, ErrorInfo> leaderErrors = new HashMap<>();
    state.update(() -> applyResponse(fetch, response, payload, leaderErrors));
    leaderErrors.forEach(
        (cursor, error) -> {
          if (error.hasLeader()) {
            TopicPartition tp = cursor.partition;
            metadata.leaderHint(tp.topic(), cursor.topicId, tp.partition(), error.getLeader());
          }
        });
    if (!leaderErrors.isEmpty()) {
      metadata.refreshSoon();
    }
    for (int i = 0; i < Math.min(fetch.cursors().size(), response.getResultsCount()); i++) {
      String topic = fetch.cursors().get(i).partition.topic();
      int count = response.getResults(i).getPartitionCount();
      if (count > 0) {
        metadata.partitionCountHint(topic, count);
      }
    }
  }

  private void applyResponse(
      InFlightFetch fetch,
      FetchResponse response,
      ByteBuf payload,
      Map<Cursor, ErrorInfo> leaderErrors) {
    sizeLimit.responseReceived();
    state.inFlight.remove(fetch);
    int throttleMillis = response.getContext().getThrottleMillis();
    long start = payload.readerIndex();
    for (int i = 0; i < fetch.cursors().size(); i++) {
      Cursor cursor = fetch.cursors().get(i);
      FetchResult result = i < response.getResultsCount() ? response.getResults(i) : null;
      int size = result == null ? 0 : Math.max(0, result.getSize());
      if (cursor.fetch == fetch) {
        cursor.fetch = null;
        if (result == null || start + size > payload.writerIndex()) {
          cursor.retryLater("incomplete response from broker " + fetch.broker(), 0);
        } else if (result.getError().getCode() == 0) {
          cursor.retryAtNanos = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(throttleMillis);
          onRecords(fetch.broker(), cursor, result, payload.slice((int) start, size));
        } else if (onError(cursor, result, throttleMillis)) {
          cursor.suspectedLeader = fetch.broker();
          leaderErrors.put(cursor, result.getError());
        }
      }
      start += size;
    }
  }

  private void onRecords(int broker, Cursor cursor, FetchResult result, ByteBuf batches) {
    boolean empty = !batches.isReadable() && result.getAbortedCount() == 0;
    if (empty || buffer(cursor, result, batches)) {
      cursor.clearErrors();
    } else {
      String error = "broker " + broker + " sent a corrupt batch at offset " + cursor.fetchOffset;
      LOG.warn("Fetching {} again: {}", cursor.partition, error);
      cursor.unreadableOffset = cursor.fetchOffset;
      cursor.retryLater(error, 0);
    }
    cursor.mayHaveBacklog = result.getReadableEnd() > cursor.fetchOffset;
  }

  /**
   * Copies the batches out of the network buffer. The CRC covers neither the length nor the base
   * offset of a batch, so both are checked here. Offsets may be missing only where the result lists
   * aborted records.
   *
   * @return false if a batch is malformed; the batches before it are kept
   */
  private boolean buffer(Cursor cursor, FetchResult result, ByteBuf batches) {
    int remaining = batches.readableBytes();
    ByteBuffer copy = ByteBuffer.allocate(remaining);
    batches.readBytes(copy);
    cursor.lastFetchTurn = state.nextTurn();
    Deque<OffsetRange> aborted = new ArrayDeque<>(result.getAbortedList());
    skipAborted(cursor, aborted, result.getTerm());
    for (ByteBuffer bytes : BatchReader.split(copy.flip())) {
      Cursor.Batch batch = new Cursor.Batch(bytes);
      if (batch.baseOffset > cursor.fetchOffset || batch.nextOffset <= cursor.fetchOffset) {
        return false;
      }
      cursor.add(batch);
      remaining -= bytes.remaining();
      skipAborted(cursor, aborted, result.getTerm());
    }
    return remaining == 0 && aborted.isEmpty();
  }

  /** Removes the ranges that the fetch offset has reached, and steps over them. */
  private void skipAborted(Cursor cursor, Deque<OffsetRange> aborted, long leaderTerm) {
    while (!aborted.isEmpty() && aborted.getFirst().getFirst() <= cursor.fetchOffset) {
      long end = aborted.removeFirst().getEnd();
      if (end > cursor.fetchOffset) {
        cursor.skipAborted(end, leaderTerm);
        // A consumer must commit the new position, although no record will wake it.
        state.woken |= cursor.batches.isEmpty();
      }
    }
  }

  /** Returns true if the error suggests that the leader has changed. */
  private boolean onError(Cursor cursor, FetchResult result, int throttleMillis) {
    ErrorCode code = ErrorCode.of(result.getError().getCode());
    TopicPartition tp = cursor.partition;
    long logStartOffset = result.getLogStartOffset();
    if (code == ErrorCode.OFFSET_OUT_OF_RANGE && cursor.fetchOffset < logStartOffset) {
      onDataLoss(cursor, logStartOffset, result.getRecordsLost());
    } else if (code == ErrorCode.OFFSET_OUT_OF_RANGE) {
      long end = result.getHighWatermark();
      state.fail(
          cursor, new OffsetOutOfRangeException(tp, cursor.fetchOffset, logStartOffset, end));
    } else if (code == ErrorCode.LOG_TRUNCATED) {
      var lost = result.getTruncated();
      state.fail(cursor, new LogTruncatedException(tp, lost.getFirst(), lost.getEnd()));
    } else if (isPermanent(code)) {
      state.fail(cursor, Errors.exception(result.getError()));
    } else {
      cursor.retryLater(code + " " + result.getError().getText(), throttleMillis);
      return code != ErrorCode.THROTTLED;
    }
    return false;
  }

  /** An unknown topic is not permanent here: only the metadata can tell that it was deleted. */
  static boolean isPermanent(ErrorCode code) {
    return code.outcome() == Outcome.NOT_DONE
        && !code.retriable()
        && code != ErrorCode.UNKNOWN_TOPIC
        && code != ErrorCode.UNKNOWN_PARTITION
        && code != ErrorCode.CLIENT_CLOSED;
  }

  private void onDataLoss(Cursor cursor, long logStartOffset, long count) {
    long offset = cursor.fetchOffset;
    if (!cursor.batches.isEmpty()) {
      // Deliver the buffered records before reporting the gap after them.
      cursor.retryLater(count + " records from offset " + offset + " were deleted", 0);
    } else if (count == 0) {
      // The consumer group had already processed all of the deleted records.
      cursor.skipTo(logStartOffset);
    } else if (dataLossPolicy == DataLossPolicy.FAIL) {
      state.fail(cursor, new RecordsLostException(cursor.partition, offset, logStartOffset, count));
    } else {
      LOG.warn(
          "Retention deleted {} unread records of {}; skipping from offset {} to {}",
          count,
          cursor.partition,
          offset,
          logStartOffset);
      state.recordsLost += count;
      cursor.recordsLost += count;
      cursor.skipTo(logStartOffset);
    }
  }
}
