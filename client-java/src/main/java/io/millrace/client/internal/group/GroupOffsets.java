package io.millrace.client.internal.group;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.client.TopicPartition;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.OffsetFetchPartition;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.RequestContext;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Committed offsets of a group as a tool sees and sets them, without being a member: asked of the
 * partitions' leaders until they answer or the time is over.
 *
 * <p>Threads: any; futures complete on an event loop.
 */
public final class GroupOffsets {

  private final ClientContext context;

  public GroupOffsets(ClientContext context) {
    this.context = context;
  }

  /** Partitions without a committed offset are not among the answers. */
  public CompletableFuture<Map<TopicPartition, CommittedOffset>> committed(
      String group, Collection<TopicPartition> partitions) {
    return calls(partitions)
        .thenCompose(
            calls ->
                run(calls, new Fetch(context, group))
                    .thenApply(
                        done -> {
                          Map<TopicPartition, CommittedOffset> found = new HashMap<>();
                          for (Call call : calls) {
                            if (call.result != null && call.result.getCommitted()) {
                              found.put(call.partition, of(call.result));
                            }
                          }
                          return Map.copyOf(found);
                        }));
  }

  private static CommittedOffset of(OffsetFetchResult result) {
    return new CommittedOffset(
        result.getOffset(),
        result.getProcessedList().stream()
            .map(r -> new ProcessedRange(r.getFirst(), r.getEnd()))
            .toList(),
        result.getHolder());
  }

  /**
   * Adds to what is processed; never takes anything back. Refused with GROUP_ACTIVE while a member
   * holds the partition.
   */
  public CompletableFuture<Void> markProcessed(
      String group, TopicPartition partition, long below, List<ProcessedRange> above) {
    return calls(List.of(partition))
        .thenCompose(calls -> run(calls, new Commit(context, group, below, above)));
  }

  /** Finds the topics first, by one more look at the metadata where one is not known. */
  private CompletableFuture<List<Call>> calls(Collection<TopicPartition> partitions) {
    MetadataCache metadata = context.metadata();
    long startNanos = Ticks.now();
    partitions.forEach(tp -> metadata.want(tp.topic()));
    boolean known = partitions.stream().allMatch(tp -> metadata.view().topic(tp.topic()) != null);
    CompletableFuture<ClusterView> view =
        known ? CompletableFuture.completedFuture(metadata.view()) : metadata.refresh();
    return view.thenApply(
        seen -> {
          List<Call> calls = new ArrayList<>();
          for (TopicPartition tp : partitions) {
            TopicView topic = seen.topic(tp.topic());
            if (topic == null) {
              if (metadata.saidUnknownNanos(tp.topic()) < startNanos) {
                throw new MillraceException(
                    ErrorCode.NOT_READY, "nothing is known of topic '" + tp.topic() + "' yet");
              }
              throw new UnknownTopicException(
                  tp.topic(), "topic '" + tp.topic() + "' does not exist");
            }
            calls.add(new Call(tp, topic.id()));
          }
          return calls;
        });
  }

  private CompletableFuture<Void> run(List<Call> items, LeaderCalls.Transport<Call> transport) {
    LeaderCalls<Call> calls = new LeaderCalls<>(context, transport);
    CompletableFuture<Void> all =
        CompletableFuture.allOf(
            items.stream().map(call -> call.done).toArray(CompletableFuture[]::new));
    long timeout = context.config().requestTimeoutMillis();
    CompletableFuture<Void> result =
        all.orTimeout(timeout, TimeUnit.MILLISECONDS)
            .handle(
                (done, failure) -> {
                  calls.close();
                  return failure == null ? null : explain(failure, items, timeout);
                })
            .thenCompose(
                failure ->
                    failure == null
                        ? CompletableFuture.completedFuture(null)
                        : CompletableFuture.failedFuture(failure));
    calls.add(items);
    return result;
  }

  private static Throwable explain(Throwable failure, List<Call> items, long timeoutMillis) {
    Throwable cause = failure.getCause() == null ? failure : failure.getCause();
    if (cause instanceof MillraceException) {
      return cause;
    }
    String trouble =
        items.stream()
            .map(LeaderCalls.Item::trouble)
            .filter(t -> !t.isEmpty())
            .findFirst()
            .orElse("");
    return new MillraceException(
        ErrorCode.REQUEST_TIMEOUT, "no answer within " + timeoutMillis + " ms; last: " + trouble);
  }

  /** One partition; its future ends with the answer. */
  private static final class Call extends LeaderCalls.Item {
    final CompletableFuture<Void> done = new CompletableFuture<>();
    volatile OffsetFetchResult result;

    Call(TopicPartition partition, ByteString topicId) {
      super(partition, topicId);
    }

    @Override
    boolean isWanted() {
      return !done.isDone();
    }

    @Override
    void abandoned() {
      done.complete(null);
    }

    @Override
    void refused(MillraceException failure, long fenceEpoch) {
      done.completeExceptionally(failure);
    }

    @Override
    void clientClosed(MillraceException failure) {
      done.completeExceptionally(failure);
    }
  }

  private static final class Fetch
      extends LeaderCalls.Requests<Call, OffsetFetchResponse, OffsetFetchResult> {
    private final String group;

    Fetch(ClientContext context, String group) {
      super(context, Api.OFFSET_FETCH);
      this.group = group;
    }

    @Override
    Message request(RequestContext requestContext, List<Call> calls) {
      OffsetFetchRequest.Builder request =
          OffsetFetchRequest.newBuilder().setContext(requestContext).setGroup(group);
      for (Call call : calls) {
        request.addPartitions(
            OffsetFetchPartition.newBuilder()
                .setTopicId(call.topicId)
                .setPartition(call.partition.partition()));
      }
      return request.build();
    }

    @Override
    List<OffsetFetchResult> results(OffsetFetchResponse answer) {
      return answer.getResultsList();
    }

    @Override
    ErrorInfo error(OffsetFetchResult result) {
      return result.getError();
    }

    @Override
    long fenceEpoch(OffsetFetchResult result) {
      return 0;
    }

    @Override
    void taken(Call call, OffsetFetchResult result) {
      call.result = result;
      call.done.complete(null);
    }
  }

  private static final class Commit
      extends LeaderCalls.Requests<Call, CommitResponse, CommitResult> {
    private final String group;
    private final long below;
    private final List<ProcessedRange> above;

    Commit(ClientContext context, String group, long below, List<ProcessedRange> above) {
      super(context, Api.COMMIT);
      this.group = group;
      this.below = below;
      this.above = above;
    }

    @Override
    Message request(RequestContext requestContext, List<Call> calls) {
      CommitRequest.Builder request =
          CommitRequest.newBuilder().setContext(requestContext).setGroup(group);
      for (Call call : calls) {
        CommitPartition.Builder partition =
            CommitPartition.newBuilder()
                .setTopicId(call.topicId)
                .setPartition(call.partition.partition())
                .setOffset(below);
        above.forEach(
            span ->
                partition.addProcessed(
                    OffsetRange.newBuilder().setFirst(span.first()).setEnd(span.end())));
        request.addPartitions(partition);
      }
      return request.build();
    }

    @Override
    List<CommitResult> results(CommitResponse answer) {
      return answer.getResultsList();
    }

    @Override
    ErrorInfo error(CommitResult result) {
      return result.getError();
    }

    @Override
    long fenceEpoch(CommitResult result) {
      return 0;
    }

    @Override
    void taken(Call call, CommitResult result) {
      call.done.complete(null);
    }
  }
}
