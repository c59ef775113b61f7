package io.millrace.client.internal.admin;

import com.google.protobuf.Message;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueChange;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.PartitionCall;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Futures;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.QueueAction;
import io.millrace.protocol.message.QueueAlterRequest;
import io.millrace.protocol.message.QueueCreateRequest;
import io.millrace.protocol.message.QueueDeleteRequest;
import io.millrace.protocol.message.QueueDescribeRequest;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueListRequest;
import io.millrace.protocol.message.QueueListResponse;
import io.millrace.protocol.message.QueuePurgeRequest;
import io.millrace.protocol.message.QueuePurgeResponse;
import io.millrace.protocol.message.QueueResolveRequest;
import io.millrace.protocol.message.QueueWhereRequest;
import io.millrace.protocol.message.RequestContext;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;

/**
 * Implements {@link QueueAdmin}. Any broker knows a queue's definition, and the leaders of its
 * topic know its records. The requests of one operation share a {@link Deadline}.
 */
final class QueueAdminImpl implements QueueAdmin {

  private interface PartitionRequest {
    Message build(RequestContext context, int partition);
  }

  private final AdminImpl admin;
  private final ClientContext context;
  private final RequestDriver requests;

  QueueAdminImpl(AdminImpl admin) {
    this.admin = admin;
    this.context = admin.context;
    this.requests = context.requests();
  }

  @Override
  public CompletableFuture<Description> create(QueueSpec spec) {
    var request = createRequest(spec);
    Deadline deadline = context.newDeadline();
    // Describing a partition also fixes the offset at which the queue starts.
    return admin.deliver(create(request, deadline).thenCompose(queue -> describe(queue, deadline)));
  }

  private static QueueCreateRequest.Builder createRequest(QueueSpec spec) {
    return QueueCreateRequest.newBuilder()
        .setQueue(Checks.notNull("spec", spec).name())
        .setTopic(spec.topic())
        .setSettings(QueueConversions.settings(spec));
  }

  private CompletableFuture<QueueInfo> create(
      QueueCreateRequest.Builder request, Deadline deadline) {
    return admin
        .toAnyBroker(Api.QUEUE_CREATE, deadline, ctx -> request.setContext(ctx).build())
        .thenApply(created -> created.getQueue());
  }

  /** Describes an existing queue too, because its creator may not have fixed its start yet. */
  CompletableFuture<Description> declare(QueueSpec spec) {
    var request = createRequest(spec);
    Deadline deadline = context.newDeadline();
    CompletableFuture<QueueInfo> found =
        Declarations.findOrCreate(
            requests,
            deadline,
            () -> find(spec.name(), deadline).thenApply(queues -> queues.get(0)),
            () -> create(request, deadline));
    return admin.deliver(
        found.thenCompose(
            queue -> {
              Declarations.check(
                  spec, QueueConversions.spec(queue), queue.getSelectionVersion() > 0);
              return describe(queue, deadline);
            }));
  }

  @Override
  public CompletableFuture<QueueSpec> alter(String queue, QueueChange change) {
    var request =
        QueueAlterRequest.newBuilder()
            .setQueue(Checks.queueName(queue))
            .setChanges(QueueConversions.changes(Checks.notNull("change", change)));
    Deadline deadline = context.newDeadline();
    return admin.deliver(
        admin
            .toAnyBroker(Api.QUEUE_ALTER, deadline, ctx -> request.setContext(ctx).build())
            .thenCompose(altered -> find(queue, deadline))
            .thenCompose(queues -> awaitSelection(queues.get(0), change, deadline)));
  }

  /** A leader describes its partition only after it has committed the new selection. */
  private CompletableFuture<QueueSpec> awaitSelection(
      QueueInfo queue, QueueChange change, Deadline deadline) {
    if (change.filters().isEmpty()
        && change.dedupWindow().isEmpty()
        && change.ordered().isEmpty()
        && change.blockKeyOnFailure().isEmpty()) {
      return CompletableFuture.completedFuture(QueueConversions.spec(queue));
    }
    return describe(queue, deadline)
        .thenApply(
            described -> {
              if (!described.errors().isEmpty()) {
                throw new MillraceException(
                    ErrorCode.OUTCOME_UNKNOWN,
                    "the change is stored, but not all partitions follow it yet; repeat it to wait for "
                        + String.join("; ", described.errors()));
              }
              return described.spec();
            });
  }

  @Override
  public CompletableFuture<QueueSpec> preview(String queue, QueueChange change) {
    var request =
        QueueListRequest.newBuilder()
            .setQueue(Checks.queueName(queue))
            .setPreview(QueueConversions.changes(Checks.notNull("change", change)));
    return admin.deliver(
        admin
            .toAnyBroker(
                Api.QUEUE_LIST, context.newDeadline(), ctx -> request.setContext(ctx).build())
            .thenApply(response -> QueueConversions.spec(response.getQueues(0))));
  }

  @Override
  public CompletableFuture<List<QueueSpec>> list() {
    return admin.deliver(
        find("", context.newDeadline())
            .thenApply(queues -> queues.stream().map(QueueConversions::spec).toList()));
  }

  @Override
  public CompletableFuture<Description> describe(String queue) {
    return withQueue(queue, this::describe);
  }

  @Override
  public CompletableFuture<Description> peek(String queue, int count) {
    Checks.between("count", count, 1, MAX_PEEK);
    return withQueue(queue, (info, deadline) -> describe(info, count, deadline));
  }

  private CompletableFuture<Description> describe(QueueInfo queue, Deadline deadline) {
    return describe(queue, 0, deadline);
  }

  private CompletableFuture<Description> describe(
      QueueInfo queue, int maxWaiting, Deadline deadline) {
    var request =
        QueueDescribeRequest.newBuilder().setMaxWaiting(maxWaiting).setQueue(queue.getName());
    PartitionRequest each = (ctx, p) -> request.setContext(ctx).setPartition(p).build();
    return toAllLeaders(Api.QUEUE_DESCRIBE, queue, deadline, each)
        .thenCompose(calls -> Futures.all(calls).handle((all, failure) -> calls))
        .thenApply(calls -> QueueConversions.description(queue, calls, maxWaiting));
  }

  @Override
  public CompletableFuture<RecordStatus> where(String queue, int partition, long offset) {
    return where(queue, partition, offset, QueueWhereRequest.newBuilder());
  }

  @Override
  public CompletableFuture<RecordStatus> preview(
      String queue, int partition, long offset, Action action) {
    var preview = QueueAction.valueOf("ACTION_" + Checks.notNull("action", action));
    return where(queue, partition, offset, QueueWhereRequest.newBuilder().setPreview(preview));
  }

  private CompletableFuture<RecordStatus> where(
      String queue, int partition, long offset, QueueWhereRequest.Builder request) {
    Checks.atLeast("offset", offset, 0);
    request.setOffset(offset);
    PartitionRequest one =
        (ctx, p) -> request.setContext(ctx).setQueue(queue).setPartition(p).build();
    return withQueue(
        queue,
        (info, deadline) ->
            toLeader(Api.QUEUE_WHERE, info, partition, deadline, one)
                .thenApply(
                    response -> {
                      if (request.hasPreview() && !response.getPreviewed()) {
                        throw new MillraceException(
                            ErrorCode.UNSUPPORTED_VERSION,
                            "the partition's leader cannot preview this; upgrade the brokers");
                      }
                      return QueueConversions.status(response.getRecord());
                    }));
  }

  @Override
  public CompletableFuture<Void> retry(String queue, int partition, long offset) {
    return resolve(queue, partition, offset, Action.RETRY);
  }

  @Override
  public CompletableFuture<Void> skip(String queue, int partition, long offset) {
    return resolve(queue, partition, offset, Action.SKIP);
  }

  @Override
  public CompletableFuture<Void> cancel(String queue, int partition, long offset) {
    return resolve(queue, partition, offset, Action.CANCEL);
  }

  private CompletableFuture<Void> resolve(String queue, int partition, long offset, Action action) {
    Checks.atLeast("offset", offset, 0);
    var request =
        action == Action.CANCEL
            ? QueueResolveRequest.newBuilder().setOffset(-1).setCancelOffset(offset)
            : QueueResolveRequest.newBuilder().setOffset(offset).setSkip(action == Action.SKIP);
    PartitionRequest one =
        (ctx, p) -> request.setContext(ctx).setQueue(queue).setPartition(p).build();
    return withQueue(
        queue,
        (info, deadline) ->
            toLeader(Api.QUEUE_RESOLVE, info, partition, deadline, one).thenApply(done -> null));
  }

  @Override
  public CompletableFuture<Long> purge(String queue) {
    PartitionRequest each =
        (ctx, p) ->
            QueuePurgeRequest.newBuilder().setContext(ctx).setQueue(queue).setPartition(p).build();
    return withQueue(
        queue,
        (info, deadline) ->
            toAllLeaders(Api.QUEUE_PURGE, info, deadline, each)
                .thenCompose(Futures::all)
                .thenApply(
                    all -> QueueConversions.sum(all.values(), QueuePurgeResponse::getPurged)));
  }

  @Override
  public CompletableFuture<Void> delete(String queue) {
    var request = QueueDeleteRequest.newBuilder().setQueue(Checks.queueName(queue));
    return admin.deliver(
        admin
            .toAnyBroker(
                Api.QUEUE_DELETE, context.newDeadline(), ctx -> request.setContext(ctx).build())
            .thenApply(done -> null));
  }

  private <T> CompletableFuture<T> withQueue(
      String queue, BiFunction<QueueInfo, Deadline, CompletableFuture<T>> operation) {
    Deadline deadline = context.newDeadline();
    return admin.deliver(
        find(Checks.queueName(queue), deadline)
            .thenCompose(found -> operation.apply(found.get(0), deadline)));
  }

  private CompletableFuture<List<QueueInfo>> find(String nameOrEmpty, Deadline deadline) {
    var request = QueueListRequest.newBuilder().setQueue(nameOrEmpty);
    return admin
        .toAnyBroker(Api.QUEUE_LIST, deadline, ctx -> request.setContext(ctx).build())
        .thenApply(QueueListResponse::getQueuesList);
  }

  private <R extends Message> CompletableFuture<Map<Integer, CompletableFuture<R>>> toAllLeaders(
      Api<R> api, QueueInfo queue, Deadline deadline, PartitionRequest request) {
    return admin
        .findTopic(queue.getTopic(), deadline)
        .thenApply(
            topic -> {
              Map<Integer, CompletableFuture<R>> calls = new TreeMap<>();
              for (int p = 0; p < topic.getPartitionsCount(); p++) {
                calls.put(p, toLeader(api, queue, p, deadline, request));
              }
              return calls;
            });
  }

  private <R extends Message> CompletableFuture<R> toLeader(
      Api<R> api, QueueInfo queue, int partition, Deadline deadline, PartitionRequest request) {
    var target = new TopicPartition(queue.getTopic(), partition);
    var format =
        new PartitionCall.Format<TopicPartition, R, R>(
            api,
            (ctx, entries) -> request.build(ctx, partition),
            List::of,
            response -> ErrorInfo.getDefaultInstance());
    return requests.toLeader(format, target, deadline, id -> target);
  }
}
