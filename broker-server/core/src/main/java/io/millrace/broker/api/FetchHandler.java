package io.millrace.broker.api;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.fetch.FetchCoordinator;
import io.millrace.broker.fetch.FetchParams;
import io.millrace.broker.fetch.FetchedData;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.read.PartitionReader;
import io.millrace.broker.partition.read.ReadResult;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.millrace.protocol.message.ResponseContext;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;

/**
 * Validates FETCH requests and translates them for the {@link FetchCoordinator}. A waiting fetch is
 * cancelled when its connection closes.
 */
public record FetchHandler(FetchCoordinator fetches, PartitionLookup partitions)
    implements RequestHandler {

  private static final int MAX_PARTITIONS = 4096;
  public static final int MAX_BYTES = 16 << 20;
  public static final int MAX_WAIT_MILLIS = 60_000;

  /** How long a throttled client should wait before it retries. */
  public static final int THROTTLE_MILLIS = 100;

  @Override
  public void handle(RequestContext request, Responder responder) {
    CompletableFuture<Void> responded = new CompletableFuture<>();
    Runnable cancel =
        fetch(
            request.header(FetchRequest.parser()),
            request.connection().activity(),
            (response, data) -> {
              if (!responded.complete(null)) {
                data.release(); // The connection has just closed.
                return;
              }
              if (response.getContext().getThrottleMillis() > 0) {
                request.connection().throttle(THROTTLE_MILLIS);
              }
              responder.respond(response, data.slices(), data::release);
            });
    Runnable abandon =
        () -> {
          cancel.run();
          if (responded.complete(null)) {
            responder.noResponse();
          }
        };
    Runnable removeCloseListener = request.connection().onClose(abandon);
    responded.thenRun(removeCloseListener);
  }

  /**
   * Starts a fetch as {@link FetchCoordinator#fetch} does, and returns the action that cancels it.
   *
   * @throws RejectedException if the request is malformed
   */
  public Runnable fetch(
      FetchRequest request, ClientActivity activity, BiConsumer<FetchResponse, FetchedData> done) {
    FetchParams params = toParams(request);
    return fetches.fetch(
        params,
        data -> {
          activity.read(params, data);
          done.accept(toResponse(request, params, data), data);
        });
  }

  private FetchParams toParams(FetchRequest request) {
    int count = request.getPartitionsCount();
    if (count == 0 || count > MAX_PARTITIONS) {
      throw RequestLimits.malformed(
          "the fetch has " + count + " partitions; it must have 1 to " + MAX_PARTITIONS);
    }
    String group = request.getGroup();
    if (!group.isEmpty() && request.getMember().isEmpty()) {
      throw RequestLimits.malformed("a fetch for group '" + group + "' must name its member");
    }
    RequestLimits.notNegative("max_wait_millis", request.getMaxWaitMillis());
    long waitMillis = Math.min(request.getMaxWaitMillis(), MAX_WAIT_MILLIS);
    long deadlineMillis = request.getContext().getDeadlineMillis();
    return new FetchParams(
        request.getPartitionsList().stream().map(partition -> toTarget(partition, group)).toList(),
        request.getMinBytes(),
        maxBytes(request.getMaxBytes()),
        deadlineMillis > 0 ? Math.min(waitMillis, deadlineMillis) : waitMillis,
        window(request.getPrefetchRecords(), request.getInFlightRecords()),
        window(request.getPrefetchBytes(), request.getInFlightBytes()));
  }

  private FetchParams.Target toTarget(FetchPartition request, String group) {
    long epoch = request.getClaimEpoch();
    if (group.isEmpty() ? epoch != 0 : epoch < 1) {
      throw RequestLimits.malformed(
          "claim_epoch is " + epoch + "; it must be positive with a group and 0 without one");
    }
    return new FetchParams.Target(
        PartitionMessages.find(partitions, request.getTopicId(), request.getPartition()),
        new PartitionReader.Request(
            request.getPosition(),
            request.getLastFetchedTerm(),
            group,
            epoch,
            false,
            request.hasUnreadable() ? request.getUnreadable() : -1),
        maxBytes(request.getMaxBytes()),
        window(request.getPrefetchRecords(), request.getInFlightRecords()));
  }

  private static int maxBytes(int requested) {
    RequestLimits.notNegative("max_bytes", requested);
    return requested == 0 ? MAX_BYTES : Math.min(requested, MAX_BYTES);
  }

  private static FetchParams.Window window(long prefetch, long inFlight) {
    RequestLimits.notNegative("a prefetch limit", prefetch);
    RequestLimits.notNegative("an in-flight count", inFlight);
    return new FetchParams.Window(prefetch == 0 ? Long.MAX_VALUE : prefetch, inFlight);
  }

  private FetchResponse toResponse(FetchRequest request, FetchParams params, FetchedData data) {
    FetchResponse.Builder response = FetchResponse.newBuilder();
    if (!data.status().isOk()) {
      response.setContext(
          ResponseContext.newBuilder()
              .setError(data.status().toInfo())
              .setThrottleMillis(
                  data.status().code() == ErrorCode.THROTTLED ? THROTTLE_MILLIS : 0));
    }
    for (int i = 0; i < data.results().size(); i++) {

      response.addResults(
          toResult(request.getPartitions(i), params.targets().get(i), data.results().get(i)));
    }
    return response.build();
  }

  private FetchResult.Builder toResult(
      FetchPartition request, FetchParams.Target target, ReadResult fetched) {
    Partition partition = target.partition();
    FetchResult.Builder result =
        FetchResult.newBuilder()
            .setTopicId(request.getTopicId())
            .setPartition(request.getPartition())
            .setSize(fetched.bytes());
    if (partition == null) {
      return result.setError(
          PartitionMessages.notFound(partitions, request.getTopicId(), request.getPartition())
              .toInfo());
    }
    // Withheld records must not look like a backlog, or the client would fetch without waiting.
    long end =
        fetched.status().isOk()
            ? partition.reader().endOffset(target.request())
            : partition.readableEnd();
    long stable = partition.lastStableOffset();
    result
        .addAllAborted(fetched.skipped())
        .setTerm(partition.leaderTerm())
        .setPartitionCount(partition.barrierGates().barriers().newest())
        .setReadableEnd(Math.min(end, stable))
        .setLastStableOffset(stable)
        .setHighWatermark(partition.highWatermark())
        .setLogStartOffset(partition.logStartOffset());
    if (!(fetched.status() instanceof Failure error)) {
      return result;
    }
    String group = target.request().group();
    long next = fetched.nextOffset();
    if (error.code() == ErrorCode.LOG_TRUNCATED) {
      result.setTruncated(PartitionMessages.range(next, request.getPosition()));
    } else if (error.code() == ErrorCode.OFFSET_OUT_OF_RANGE && next >= 0) {
      // Report the log start offset that the count refers to, even if it has advanced since.
      result.setLogStartOffset(next);
      result.setRecordsLost(
          partition.groups().countUnprocessed(group, request.getPosition(), next));
    } else if (error.code() == ErrorCode.CLAIM_FENCED || error.code() == ErrorCode.NOT_CLAIMED) {
      result.setFenceEpoch(partition.groups().fenceEpoch(group));
    }
    return result.setError(error.toInfo());
  }
}
