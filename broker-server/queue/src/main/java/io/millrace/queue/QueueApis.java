package io.millrace.queue;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.broker.api.Connection;
import io.millrace.broker.api.MetadataApis;
import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.RequestHandler;
import io.millrace.broker.api.Responder;
import io.millrace.broker.api.Routes;
import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataLimits;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.Futures;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.Uuids;
import io.millrace.common.ErrorCode;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.DeadLetterRequest;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.QueueAction;
import io.millrace.protocol.message.QueueAlterRequest;
import io.millrace.protocol.message.QueueCreateRequest;
import io.millrace.protocol.message.QueueCreateResponse;
import io.millrace.protocol.message.QueueDeleteRequest;
import io.millrace.protocol.message.QueueDescribeRequest;
import io.millrace.protocol.message.QueueDescribeResponse;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueListRequest;
import io.millrace.protocol.message.QueueListResponse;
import io.millrace.protocol.message.QueuePriority;
import io.millrace.protocol.message.QueuePurgeRequest;
import io.millrace.protocol.message.QueuePurgeResponse;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.protocol.message.QueueResetRequest;
import io.millrace.protocol.message.QueueResolveRequest;
import io.millrace.protocol.message.QueueResolveResponse;
import io.millrace.protocol.message.QueueSettleRequest;
import io.millrace.protocol.message.QueueSettleResponse;
import io.millrace.protocol.message.QueueWhereRequest;
import io.millrace.protocol.message.QueueWhereResponse;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import io.millrace.queue.engine.Dispatcher;
import io.millrace.queue.engine.Poll;
import io.millrace.queue.engine.QueueService;
import io.millrace.queue.engine.QueueThread;
import io.millrace.queue.engine.Received;
import io.millrace.queue.state.QueueDefinitions;
import io.millrace.queue.state.Queues;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Validates the requests of {@code queue.proto}, and passes them to the metadata or to dispatchers.
 * The public methods are the same operations for other listeners, which must authorize them. They
 * are thread-safe and do not block.
 *
 * @param caughtUp whether the local metadata has caught up with the leader since startup
 */
public record QueueApis(
    QueueService service, MetadataApis topics, BooleanSupplier caughtUp, EventLog events) {

  public static final int MAX_CONSUMER_CHARS = 256;
  public static final int MAX_SETTLED_RECORDS = 1_000_000;

  private static final int MAX_SETTLEMENTS = 10_000;
  private static final int RETRY_MILLIS = 100;

  public void register(Routes routes) {
    routes.add(ApiKind.QUEUE_CREATE, handler(QueueCreateRequest.parser(), this::create));
    routes.add(ApiKind.QUEUE_ALTER, handler(QueueAlterRequest.parser(), this::alter));
    routes.add(ApiKind.QUEUE_DELETE, handler(QueueDeleteRequest.parser(), this::delete));
    routes.add(ApiKind.QUEUE_LIST, this::list);
    routes.add(ApiKind.QUEUE_RECEIVE, this::receive);
    routes.add(ApiKind.QUEUE_SETTLE, this::settle);
    routes.add(ApiKind.QUEUE_DESCRIBE, handler(QueueDescribeRequest.parser(), this::describe));
    routes.add(ApiKind.QUEUE_WHERE, handler(QueueWhereRequest.parser(), this::where));
    routes.add(ApiKind.QUEUE_PURGE, handler(QueuePurgeRequest.parser(), this::purge));
    routes.add(ApiKind.QUEUE_RESET, handler(QueueResetRequest.parser(), this::reset));
    routes.add(ApiKind.QUEUE_RESOLVE, handler(QueueResolveRequest.parser(), this::resolve));
    routes.add(ApiKind.DEAD_LETTER, this::deadLetter);
  }

  /** Returns a handler that passes the header to an operation, and responds with its result. */
  private static <Q extends Message> RequestHandler handler(
      Parser<Q> parser, Function<Q, CompletableFuture<? extends Message>> operation) {
    return (request, responder) ->
        responder.respondWhenDone(operation.apply(request.header(parser)));
  }

  /**
   * Creates a queue and its dead-letter topic. An error is thrown, fails the future, or is in the
   * response, depending on the step that finds it.
   */
  public CompletableFuture<QueueCreateResponse> create(QueueCreateRequest header) {
    MetadataState state = metadata(header.getContext().getMetadataIndex());
    QueueInfo queue = QueueDefinitions.define(state, header);
    long timeout = Deadlines.millisFor(header.getContext());
    var command = Queues.createCommand(queue);
    // The leader checks again, but by then a rejected queue would have left its dead-letter topic.
    new MetadataLimits(() -> state).reserve(command);
    return ensureDeadLetterTopic(state, queue, timeout)
        .thenCompose(done -> service.metadata.submit(command, timeout))
        .thenApply(
            result ->
                QueueCreateResponse.newBuilder()
                    .setContext(MetadataResults.toContext(result))
                    .setQueue(Queues.created(result))
                    .build());
  }

  private CompletableFuture<Void> ensureDeadLetterTopic(
      MetadataState state, QueueInfo queue, long timeout) {
    String name = Queues.deadLetterTopic(queue);
    if (state.topic(name) != null) {
      return CompletableFuture.completedFuture(null);
    }
    topics.checkDiskSpace(name);
    TopicSettings source = requireNonNull(state.topic(queue.getTopic())).settings();
    TopicSettings settings =
        TopicSettings.newBuilder()
            .setPartitions(1)
            .setReplicas(source.getReplicas())
            .setMaxRecordBytes((int) TopicSetting.MAX_RECORD_BYTES.range().max())
            .build();
    return service
        .metadata
        .submit(
            MetadataCommands.createTopic(name, Platform.current().randomUuid(), settings), timeout)
        .thenAccept(
            result -> {
              ErrorCode code = MetadataResults.code(result);
              if (code != ErrorCode.NONE && code != ErrorCode.TOPIC_EXISTS) {
                throw new RejectedException(
                    code,
                    "cannot create the dead-letter topic %s: %s",
                    name,
                    result.getErrorText());
              }
            });
  }

  /** Changes a queue's settings. Errors are reported as by {@link #create(QueueCreateRequest)}. */
  public CompletableFuture<BareResponse> alter(QueueAlterRequest header) {
    QueueInfo queue = queue(header.getContext().getMetadataIndex(), header.getQueue(), 0);
    QueueDefinitions.preview(queue, header.getChanges());
    return submit(
        Queues.alterCommand(queue, header.getChanges()), Deadlines.millisFor(header.getContext()));
  }

  /** Deletes a queue, and keeps its topics. */
  public CompletableFuture<BareResponse> delete(QueueDeleteRequest header) {
    QueueInfo queue = queue(header.getContext().getMetadataIndex(), header.getQueue(), 0);
    return submit(Queues.deleteCommand(queue), Deadlines.millisFor(header.getContext()));
  }

  private CompletableFuture<BareResponse> submit(MetadataCommand command, long timeout) {
    return service
        .metadata
        .submit(command, timeout)
        .thenApply(
            result ->
                BareResponse.newBuilder().setContext(MetadataResults.toContext(result)).build());
  }

  private void list(RequestContext request, Responder responder) {
    var header = request.header(QueueListRequest.parser());
    MetadataState state = metadata(header.getContext().getMetadataIndex());
    String name = header.getQueue();
    responder.respond(
        QueueListResponse.newBuilder()
            .setContext(ResponseContext.newBuilder().setMetadataIndex(state.index()))
            .addAllQueues(
                name.isEmpty() ? Queues.of(state).byName().values() : List.of(named(state, header)))
            .build());
  }

  private static QueueInfo named(MetadataState state, QueueListRequest request) {
    QueueInfo queue = Queues.require(state, request.getQueue());
    return request.hasPreview() ? QueueDefinitions.preview(queue, request.getPreview()) : queue;
  }

  private void receive(RequestContext request, Responder responder) {
    var header = request.header(QueueReceiveRequest.parser());
    QueueInfo queue =
        queue(header.getContext().getMetadataIndex(), header.getQueue(), header.getQueueId());
    checkRange(
        "the number of partitions",
        header.getPartitionsCount(),
        1,
        TopicSettingsRules.MAX_PARTITIONS);
    checkRange(
        "the length of the consumer's name", header.getConsumer().length(), 0, MAX_CONSUMER_CHARS);
    checkRange("max_records", header.getMaxRecords(), 0, Integer.MAX_VALUE);
    checkRange("max_redeliveries", header.getMaxRedeliveries(), 0, Integer.MAX_VALUE);
    checkRange("max_bytes", header.getMaxBytes(), 0, Integer.MAX_VALUE);
    checkRange("min_priority", header.getMinPriorityValue(), 0, QueuePriority.PRIORITY_HIGH_VALUE);
    if (header.getLease() == 0 && header.getMaxRecords() > 0) {
      throw new RejectedException(ErrorCode.MALFORMED_REQUEST, "the lease id must not be 0");
    }
    if (header.getLeaseMillis() != 0) {
      checkLease(header.getLeaseMillis());
    }
    QueueThread thread = threadOf(queue);
    responder.execute(
        thread,
        () -> {
          var dispatchers =
              header.getPartitionsList().stream()
                  .distinct()
                  .map(number -> service.dispatcher(queue, number))
                  .toList();
          var poll =
              new Poll(header, false, service.metadata, dispatchers, new CompletableFuture<>());
          poll.response
              .thenApply(received -> countRead(request.connection(), queue, received))
              .thenAccept(received -> respond(responder, received))
              .exceptionally(
                  failure -> {
                    responder.fail(requireNonNull(failure.getCause()));
                    return null;
                  });
          poll.start(thread, request.connection(), header.getMaxWaitMillis());
        });
  }

  private static Received countRead(Connection connection, QueueInfo queue, Received received) {
    if (!received.batches().isEmpty()) {
      long bytes = received.batches().stream().mapToLong(ByteBuffer::remaining).sum();
      long records =
          received.header().getAcquiredList().stream()
              .mapToLong(each -> each.getRange().getEnd() - each.getRange().getFirst())
              .sum();
      connection.activity().read(queue.getTopic(), bytes, records);
    }
    return received;
  }

  private static void respond(Responder responder, Received received) {
    if (received.batches().isEmpty()) {
      responder.respond(received.header());
    } else {
      ByteBuf payload = Unpooled.wrappedBuffer(received.batches().toArray(ByteBuffer[]::new));
      responder.respond(received.header(), payload, received.release());
    }
  }

  /** A valid request for the records of one queue. */
  public record Source(QueueInfo queue, QueueReceiveRequest request) {}

  /** The records of one of several sources, or none. */
  public record Delivery(@Nullable Source source, Received received) {}

  /**
   * Like QUEUE_RECEIVE, for another listener and several queues. The records come from the first
   * queue that has any, and are in offset order. A partition that cannot serve yet is left out, and
   * shortens the wait so that it is soon asked again.
   *
   * @param sources at least one
   * @param connection ends the wait when it closes
   * @return a future that fails with a {@link RejectedException} if leadership ends
   */
  public CompletableFuture<Delivery> receiveAscending(
      List<Source> sources, int maxWaitMillis, Connection connection) {
    CompletableFuture<Delivery> result = new CompletableFuture<>();
    startPolls(sources.iterator(), maxWaitMillis, connection, new CompletableFuture<>(), result);
    return result;
  }

  /**
   * Starts a poll on its queue's thread, and then that of the next source. The last one has the
   * timer.
   */
  private void startPolls(
      Iterator<Source> sources,
      int maxWaitMillis,
      Connection connection,
      CompletableFuture<Poll> winner,
      CompletableFuture<Delivery> result) {
    Source source = sources.next();
    QueueThread thread = threadOf(source.queue);
    Runnable start =
        () -> {
          List<Dispatcher> open = new ArrayList<>();
          int waitMillis = maxWaitMillis;
          for (int partition : source.request.getPartitionsList()) {
            try {
              open.add(service.dispatcher(source.queue, partition));
            } catch (RejectedException notOpen) {
              waitMillis = Math.min(waitMillis, RETRY_MILLIS);
            }
          }
          var poll = new Poll(source.request, true, service.metadata, open, winner);
          winner.thenAccept(
              first -> {
                if (poll.equals(first)) {
                  poll.response
                      .thenApply(received -> countRead(connection, source.queue, received))
                      .thenApply(received -> result.complete(new Delivery(source, received)))
                      .exceptionally(result::completeExceptionally);
                } else {
                  thread.execute(poll::take);
                }
              });
          if (!sources.hasNext()) {
            poll.start(thread, connection, waitMillis);
          } else if (poll.serveOrWait()) {
            startPolls(sources, waitMillis, connection, winner, result);
          }
        };
    CompletableFuture.runAsync(start, thread)
        .exceptionally(
            failure -> {
              winner.complete(null); // Withdraws the earlier polls.
              result.completeExceptionally(failure);
              return null;
            });
  }

  private void settle(RequestContext request, Responder responder) {
    var header = request.header(QueueSettleRequest.parser());
    QueueInfo queue =
        queue(header.getContext().getMetadataIndex(), header.getQueue(), header.getQueueId());
    checkRange("the number of settlements", header.getSettlementsCount(), 0, MAX_SETTLEMENTS);
    long records = header.getSettlementsList().stream().mapToLong(QueueApis::countRecords).sum();
    checkRange("the number of settled records", records, 0, MAX_SETTLED_RECORDS);
    responder.execute(
        threadOf(queue),
        () ->
            responder.respondWhenDone(
                settleAll(queue, header.getSettlementsList())
                    .thenApply(results -> results.stream().map(Status::toInfo).toList())
                    .thenApply(
                        errors -> QueueSettleResponse.newBuilder().addAllResults(errors).build())));
  }

  /**
   * Like QUEUE_SETTLE, for well-formed settlements of another listener. They take effect before any
   * later call.
   *
   * @return the status of each settlement
   */
  public CompletableFuture<List<Status>> settle(QueueInfo queue, List<Settlement> settlements) {
    return CompletableFuture.completedFuture(settlements)
        .thenComposeAsync(all -> settleAll(queue, all), threadOf(queue));
  }

  /** Makes a lease expire now, in a partition that this broker leads. */
  public CompletableFuture<Status> expireLease(QueueInfo queue, int partition, long lease) {
    Settlement withoutTime =
        Settlement.newBuilder()
            .setLease(lease)
            .setAction(SettleAction.SETTLE_EXTEND)
            .setMillis(0)
            .build();
    return call(queue, partition, dispatcher -> dispatcher.settle(withoutTime))
        .exceptionally(QueueApis::rejectionOf);
  }

  private CompletableFuture<List<Status>> settleAll(QueueInfo queue, List<Settlement> settlements) {
    return Futures.inOrder(settlements.stream().map(each -> settle(queue, each)).toList());
  }

  private CompletableFuture<Status> settle(QueueInfo queue, Settlement settlement) {
    return CompletableFuture.completedFuture(settlement)
        .thenAccept(QueueApis::checkDuration)
        .thenCompose(
            valid ->
                service
                    .dispatcher(queue, settlement.getPartition())
                    .change(dispatcher -> dispatcher.settle(settlement)))
        .exceptionally(QueueApis::rejectionOf);
  }

  /** Returns the error of a rejected operation. Any other failure is a bug and is rethrown. */
  private static Status rejectionOf(Throwable failure) {
    return Status.of(Errors.info(failure));
  }

  /** Checks that a settlement is well-formed, and returns the number of records that it lists. */
  private static long countRecords(Settlement settlement) {
    checkRange("the action", settlement.getActionValue(), 1, SettleAction.SETTLE_ABANDON_VALUE);
    boolean mayBeEmpty =
        settlement.getAction() == SettleAction.SETTLE_RELEASE
            || settlement.getAction() == SettleAction.SETTLE_EXTEND;
    checkRange(
        "the number of ranges",
        settlement.getOffsetsCount(),
        mayBeEmpty ? 0 : 1,
        MAX_SETTLED_RECORDS);
    long count = 0;
    long previousEnd = 0;
    for (OffsetRange range : settlement.getOffsetsList()) {
      long first = range.getFirst();
      checkRange("the start of a range", first, previousEnd, Long.MAX_VALUE - MAX_SETTLED_RECORDS);
      checkRange("the end of a range", range.getEnd(), first + 1, first + MAX_SETTLED_RECORDS);
      count += range.getEnd() - first;
      previousEnd = range.getEnd();
    }
    return count;
  }

  private static void checkDuration(Settlement settlement) {
    boolean restartsLease =
        settlement.getAction() == SettleAction.SETTLE_EXTEND
            || settlement.getAction() == SettleAction.SETTLE_ISOLATE;
    if (settlement.hasMillis() && restartsLease) {
      checkLease(settlement.getMillis());
    } else {
      checkRange(
          ErrorCode.INVALID_DELAY,
          "the delay in ms",
          settlement.getMillis(),
          0,
          QueueHeaders.MAX_DELAY.toMillis());
    }
  }

  private static void checkLease(long millis) {
    checkRange(
        ErrorCode.INVALID_DELAY,
        "the lease in ms",
        millis,
        QueueDefinitions.MIN_LEASE_MILLIS,
        QueueDefinitions.MAX_LEASE_MILLIS);
  }

  /** Describes a queue in a partition that this broker leads. */
  public CompletableFuture<QueueDescribeResponse> describe(QueueDescribeRequest header) {
    QueueInfo queue = queue(header.getContext().getMetadataIndex(), header.getQueue(), 0);
    checkRange("max_waiting", header.getMaxWaiting(), 0, Dispatcher.MAX_DESCRIBED_RECORDS);
    return call(
        queue, header.getPartition(), dispatcher -> dispatcher.describe(header.getMaxWaiting()));
  }

  private CompletableFuture<QueueWhereResponse> where(QueueWhereRequest header) {
    QueueInfo queue = queue(header.getContext().getMetadataIndex(), header.getQueue(), 0);
    checkRange("the offset", header.getOffset(), 0, Long.MAX_VALUE);
    checkRange("the action", header.getPreviewValue(), 0, QueueAction.ACTION_CANCEL_VALUE);
    int partition = header.getPartition();
    long offset = header.getOffset();
    var record =
        header.hasPreview()
            ? change(queue, partition, leader -> leader.preview(offset, header.getPreview()))
            : call(queue, partition, leader -> leader.where(offset));
    var response = QueueWhereResponse.newBuilder().setPreviewed(header.hasPreview());
    return record.thenApply(info -> response.setRecord(info).build());
  }

  private CompletableFuture<QueuePurgeResponse> purge(QueuePurgeRequest header) {
    QueueInfo queue = queue(header.getContext().getMetadataIndex(), header.getQueue(), 0);
    int partition = header.getPartition();
    var response = change(queue, partition, Dispatcher::purge);
    response.thenAccept(done -> audit("Purged " + done.getPurged() + " records", queue, partition));
    return response;
  }

  /** Makes a queue start again at an offset, in a partition that this broker leads. */
  public CompletableFuture<BareResponse> reset(QueueResetRequest header) {
    QueueInfo queue = queue(header.getContext().getMetadataIndex(), header.getQueue(), 0);
    int partition = header.getPartition();
    var response = change(queue, partition, dispatcher -> dispatcher.reset(header.getOffset()));
    response.thenRun(() -> audit("Reset to offset " + header.getOffset(), queue, partition));
    return response;
  }

  private CompletableFuture<QueueResolveResponse> resolve(QueueResolveRequest header) {
    QueueInfo queue = queue(header.getContext().getMetadataIndex(), header.getQueue(), 0);
    boolean cancel = header.hasCancelOffset();
    long offset = cancel ? header.getCancelOffset() : header.getOffset();
    checkRange("the offset", offset, 0, Long.MAX_VALUE);
    QueueAction action =
        cancel
            ? QueueAction.ACTION_CANCEL
            : header.getSkip() ? QueueAction.ACTION_SKIP : QueueAction.ACTION_RETRY;
    var response = change(queue, header.getPartition(), leader -> leader.resolve(offset, action));
    String verb = cancel ? "Cancelled" : header.getSkip() ? "Skipped" : "Retried";
    response.thenRun(() -> audit(verb + " offset " + offset, queue, header.getPartition()));
    return response;
  }

  private void audit(String action, QueueInfo queue, int partition) {
    events.add(
        EventLog.Kind.ADMIN,
        "%s of queue %s on %s-%s",
        action,
        queue.getName(),
        queue.getTopic(),
        partition);
  }

  private void deadLetter(RequestContext request, Responder responder) {
    var header = request.header(DeadLetterRequest.parser());
    ByteBuffer batch = ByteBuffer.wrap(ByteBufUtil.getBytes(request.payload()));
    responder.respondWhenDone(
        service.deadLetters.appendLocally(
            Uuids.of(header.getTopicId()), header.getPartition(), batch));
  }

  private <T> CompletableFuture<T> call(
      QueueInfo queue, int partition, Function<Dispatcher, T> operation) {
    return CompletableFuture.completedFuture(partition)
        .thenComposeAsync(
            number -> service.dispatcher(queue, number).call(operation), threadOf(queue));
  }

  private <T> CompletableFuture<T> change(
      QueueInfo queue, int partition, Function<Dispatcher, T> operation) {
    return CompletableFuture.completedFuture(partition)
        .thenComposeAsync(
            number -> service.dispatcher(queue, number).change(operation), threadOf(queue));
  }

  private QueueThread threadOf(QueueInfo queue) {
    return service.threadOf(Uuids.of(queue.getTopicId()));
  }

  /** Looks up the queue that a request names. An id of 0 matches any. */
  private QueueInfo queue(long metadataIndex, String name, long id) {
    // An id is the index of the queue's creation. A broker that has applied that can serve the
    // queue's workers, although they have seen newer metadata elsewhere.
    QueueInfo queue = Queues.require(metadata(id != 0 ? id : metadataIndex), name);
    if (id != 0 && id != queue.getId()) {
      throw new RejectedException(
          ErrorCode.UNKNOWN_QUEUE, "queue %s was deleted and created again", name);
    }
    return queue;
  }

  /** Stale metadata would report a new queue as unknown, so it causes a retriable error. */
  private MetadataState metadata(long minIndex) {
    if (!caughtUp.getAsBoolean() || service.metadata.state().index() < minIndex) {
      throw new RejectedException(ErrorCode.NOT_READY, "The broker is loading metadata");
    }
    return service.metadata.state();
  }

  private static void checkRange(String name, long value, long min, long max) {
    checkRange(ErrorCode.MALFORMED_REQUEST, name, value, min, max);
  }

  private static void checkRange(ErrorCode code, String name, long value, long min, long max) {
    if (value < min || value > max) {
      throw new RejectedException(code, "%s is %d; it must be %d to %d", name, value, min, max);
    }
  }
}
