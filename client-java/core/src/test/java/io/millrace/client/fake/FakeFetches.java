package io.millrace.client.fake;

import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.millrace.protocol.message.OffsetRange;
import io.netty.channel.Channel;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/** A model of long polls and credit. Returns whole batches while credit remains. */
final class FakeFetches {

  private static final long RECHECK_MILLIS = 3;

  private final FakeCluster cluster;
  boolean holdLongPolls;

  FakeFetches(FakeCluster cluster) {
    this.cluster = cluster;
  }

  void fetch(FakeBroker broker, Channel channel, int correlation, FetchRequest request) {
    check(
        broker,
        channel,
        correlation,
        request,
        Ticks.now() + request.getMaxWaitMillis() * 1_000_000L);
  }

  void rejectEach(Channel channel, int correlation, FetchRequest request, ErrorInfo error) {
    FetchResponse.Builder response = FetchResponse.newBuilder().setContext(cluster.context());
    request.getPartitionsList().forEach(p -> response.addResults(result(p).setError(error)));
    cluster.send(channel, ApiKind.FETCH, correlation, response.build(), null);
  }

  private static long own(FetchPartition requested) {
    return requested.getPrefetchRecords() == 0
        ? Long.MAX_VALUE
        : requested.getPrefetchRecords() - requested.getInFlightRecords();
  }

  private static FetchResult.Builder result(FetchPartition requested) {
    return FetchResult.newBuilder()
        .setTopicId(requested.getTopicId())
        .setPartition(requested.getPartition());
  }

  private void check(
      FakeBroker broker, Channel channel, int correlation, FetchRequest request, long deadline) {
    if (channel == null || !channel.isActive()) {
      return;
    }
    long credit =
        request.getPrefetchRecords() == 0
            ? Long.MAX_VALUE
            : request.getPrefetchRecords() - request.getInFlightRecords();
    boolean byteCredit =
        request.getPrefetchBytes() == 0 || request.getPrefetchBytes() > request.getInFlightBytes();
    boolean hadCredit = credit > 0 && byteCredit;
    boolean error = false;
    boolean skipped = false;
    int bytes = 0;
    List<ByteBuffer> payload = new ArrayList<>();
    FetchResponse.Builder response = FetchResponse.newBuilder().setContext(cluster.context());
    for (FetchPartition requested : request.getPartitionsList()) {
      FetchResult.Builder result = result(requested);
      FakePartition p = cluster.find(requested.getTopicId(), requested.getPartition());
      ErrorInfo rejection =
          cluster.claims.rejection(
              request.getGroup(),
              requested.getTopicId(),
              requested.getPartition(),
              requested.getClaimEpoch());
      if (rejection != null && p != null && p.leader == broker.id) {
        result.setError(rejection);
        error = true;
      } else if (!check(broker, p, request.getGroup(), requested, result)) {
        error = true;
      } else if (hadCredit && credit > 0 && own(requested) > 0) {
        long allowedHere = Math.min(credit, own(requested));
        long position = requested.getPosition();
        long at = position;
        int size = 0;
        for (int i = p.indexOf(position);
            i < p.batches.size() && credit > 0 && allowedHere > 0;
            i++) {
          ByteBuffer batch = p.batches.get(i);
          long next = FakePartition.nextOffset(batch);
          if (p.abortedBatches.contains(i) && next <= p.visibleEnd()) {
            result.addAborted(OffsetRange.newBuilder().setFirst(at).setEnd(next));
            at = next;
            skipped = true;
            continue;
          }
          boolean tooMuch = bytes > 0 && bytes + batch.remaining() > request.getMaxBytes();
          long fresh = next - at;
          // A batch larger than the credit is sent alone.
          boolean tooMany = size > 0 && fresh > allowedHere;
          if (next > p.visibleEnd() || tooMuch || tooMany) {
            break;
          }
          allowedHere -= fresh;
          credit -= fresh;
          at = next;
          size += batch.remaining();
          bytes += batch.remaining();
          payload.add(batch.duplicate());
        }
        result.setSize(size);
      }
      response.addResults(result);
    }
    boolean enough = skipped || (bytes > 0 && bytes >= request.getMinBytes());
    boolean held = holdLongPolls && request.getMaxWaitMillis() > 0;
    if (!enough && !error && (held || Ticks.now() - deadline < 0)) {
      cluster.later(RECHECK_MILLIS, () -> check(broker, channel, correlation, request, deadline));
      return;
    }
    ByteBuffer body = ByteBuffer.allocate(bytes);
    payload.forEach(body::put);
    cluster.send(channel, ApiKind.FETCH, correlation, response.build(), body.flip());
  }

  /** False when the result is an error. */
  private boolean check(
      FakeBroker broker,
      FakePartition p,
      String group,
      FetchPartition requested,
      FetchResult.Builder result) {
    if (p == null) {
      result.setError(Errors.info(ErrorCode.UNKNOWN_TOPIC, "no such topic id"));
      return false;
    }
    if (p.leader != broker.id) {
      result.setError(cluster.notLeader(p));
      return false;
    }
    result
        .setTerm(p.term)
        .setLogStartOffset(p.logStartOffset)
        .setHighWatermark(p.end)
        .setReadableEnd(p.visibleEnd());
    long position = requested.getPosition();
    if (position < p.logStartOffset) {
      result
          .setError(Errors.info(ErrorCode.OFFSET_OUT_OF_RANGE, "below the log start"))
          .setRecordsLost(
              group.isEmpty()
                  ? p.logStartOffset - position
                  : FakeClaims.missing(
                      cluster.claims.groupState(group, p.topicId, p.partition),
                      position,
                      p.logStartOffset));
      return false;
    }
    if (position > p.end) {
      boolean readBefore =
          requested.getLastFetchedTerm() > 0 && requested.getLastFetchedTerm() < p.term;
      if (readBefore) {
        result
            .setError(Errors.info(ErrorCode.LOG_TRUNCATED, "the tail is gone"))
            .setTruncated(OffsetRange.newBuilder().setFirst(p.end).setEnd(position));
      } else {
        result.setError(Errors.info(ErrorCode.OFFSET_OUT_OF_RANGE, "beyond the end"));
      }
      return false;
    }
    return true;
  }
}
