package io.millrace.kafka.share;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.peer.PeerRequestException;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.kafka.protocol.Caller;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.QueueCreateRequest;
import io.millrace.protocol.message.QueueDeleteRequest;
import io.millrace.protocol.message.QueueDescribeRequest;
import io.millrace.protocol.message.QueueDescribeResponse;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueuePartitionStats;
import io.millrace.protocol.message.QueueResetRequest;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.queue.QueueApis;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.protocol.Errors;

/** Administers the queues behind share groups, and translates their errors. Thread-safe. */
record QueueCalls(BrokerServices broker, QueueApis apis) {

  /** Long enough for an election, or for a new queue to start. */
  private static final int TIMEOUT_MILLIS = 5000;

  private static final int RETRY_MILLIS = 100;

  /** Returns a queue's definition, or null. */
  QueueInfo find(String name) {
    return QueueApis.definitions(broker.metadata().state()).get(name);
  }

  /**
   * Throws unless the user may consume a queue. As for native workers, that includes writing dead
   * letters, because even a consumer that only lets its leases expire causes some.
   */
  static void requireConsumer(Caller caller, String name, String topic) {
    caller.require(Permission.TOPIC_READ, topic);
    caller.require(Permission.TOPIC_WRITE, DeadLetterNames.topic(topic, name));
  }

  static ApiException otherTopic(QueueInfo queue, String topic) {
    return Errors.INVALID_REQUEST.exception(
        "Share group %s is a queue on topic %s, so it cannot read %s. Use another group.id, or delete the group"
            .formatted(queue.getName(), queue.getTopic(), topic));
  }

  /** Creates a queue unless it exists, if the user could do that with {@code queue create}. */
  CompletableFuture<Void> ensureExists(
      Caller caller, String name, String topic, QueueSettings settings) {
    if (find(name) != null) {
      return completedFuture(null);
    }
    String deadLetters = DeadLetterNames.topic(topic, name);
    if (!caller.authorize(Permission.GROUP_ADMIN, name)
        || (broker.metadata().state().topic(deadLetters) == null
            && !caller.authorize(Permission.TOPIC_ADMIN, deadLetters))) {
      throw Errors.GROUP_AUTHORIZATION_FAILED.exception(
          "Creating queue %s needs admin access to that group and to topic %s. Ask for it, or for `millrace queue create %s --topic %s`"
              .formatted(name, deadLetters, name, topic));
    }
    caller.audit("create queue " + name);
    var request = QueueCreateRequest.newBuilder().setQueue(name).setTopic(topic);
    return changeDefinitions(
        "Cannot create a queue for share group " + name,
        () -> apis.create(request.setSettings(settings).build()).thenApply(r -> r.getContext()),
        ErrorCode.QUEUE_EXISTS);
  }

  CompletableFuture<Void> delete(Caller caller, String name) {
    caller.audit("delete queue " + name);
    var request = QueueDeleteRequest.newBuilder().setQueue(name).build();
    return changeDefinitions(
        "Cannot delete queue " + name,
        () -> apis.delete(request).thenApply(r -> r.getContext()),
        ErrorCode.NONE);
  }

  /**
   * Creates or deletes a queue. The queue module throws an error, fails the future with it or puts
   * it in the response. This turns all three into a future that fails with Kafka's error.
   *
   * @param summary the start of the error message
   * @param harmless an error that counts as success
   */
  private static CompletableFuture<Void> changeDefinitions(
      String summary, Supplier<CompletableFuture<ResponseContext>> change, ErrorCode harmless) {
    return completedFuture(change)
        .thenCompose(Supplier::get)
        .handle((context, failure) -> failure == null ? context.getError() : errorOf(failure))
        .thenAccept(
            error -> {
              if (error.getCode() != 0 && error.getCode() != harmless.number()) {
                throw toKafka(error.toBuilder().setText(summary + ": " + error.getText()).build());
              }
            });
  }

  /** Returns a queue's counts in one partition, from its leader. */
  CompletableFuture<QueuePartitionStats> describe(QueueInfo queue, int partition) {
    var request =
        QueueDescribeRequest.newBuilder()
            .setContext(contextOf(queue))
            .setQueue(queue.getName())
            .setPartition(partition)
            .build();
    return atLeader(
            queue,
            partition,
            leader ->
                leader == broker.identity().id()
                    ? apis.describe(request)
                    : call(leader, ApiKind.QUEUE_DESCRIBE, request, QueueDescribeResponse.parser()),
            QueueDescribeResponse::getContext)
        .thenApply(QueueDescribeResponse::getStats);
  }

  /** Makes a queue start again at an offset of one partition. */
  CompletableFuture<?> reset(QueueInfo queue, int partition, long offset) {
    var request =
        QueueResetRequest.newBuilder()
            .setContext(contextOf(queue))
            .setQueue(queue.getName())
            .setPartition(partition)
            .setOffset(offset)
            .build();
    return atLeader(
        queue,
        partition,
        leader ->
            leader == broker.identity().id()
                ? apis.reset(request)
                : call(leader, ApiKind.QUEUE_RESET, request, BareResponse.parser()),
        BareResponse::getContext);
  }

  /** A queue's id is the index of its creation, so a leader that lacks it knows to wait. */
  private static RequestContext contextOf(QueueInfo queue) {
    return RequestContext.newBuilder().setMetadataIndex(queue.getId()).build();
  }

  private <R extends Message> CompletableFuture<R> call(
      int leader, ApiKind kind, Message request, Parser<R> parser) {
    return broker
        .peerClient()
        .call(leader, PeerChannel.PEER_CONTROL, kind, request, null, parser, TIMEOUT_MILLIS)
        .thenApply(PeerClient.Response::header);
  }

  /**
   * Sends a request to a partition's leader, and repeats it while it certainly had no effect.
   * Without a known leader it goes to this broker, which explains what is wrong.
   */
  private <R> CompletableFuture<R> atLeader(
      QueueInfo queue,
      int partition,
      IntFunction<CompletableFuture<R>> send,
      Function<R, ResponseContext> context) {
    return repeat(
        () -> {
          int leader = broker.leaders().leader(Uuids.of(queue.getTopicId()), partition).broker();
          return send.apply(leader == 0 ? broker.identity().id() : leader);
        },
        context,
        broker.scheduler().nowMillis() + TIMEOUT_MILLIS);
  }

  private <R> CompletableFuture<R> repeat(
      Supplier<CompletableFuture<R>> send,
      Function<R, ResponseContext> context,
      long deadlineMillis) {
    return completedFuture(send)
        .thenCompose(Supplier::get)
        .handle(
            (response, failure) -> {
              ErrorInfo error =
                  failure == null ? context.apply(response).getError() : errorOf(failure);
              ErrorCode code = ErrorCode.of(error.getCode());
              if (code == ErrorCode.NONE) {
                return completedFuture(response);
              }
              if (!code.retriable()
                  || code.outcome() != Outcome.NOT_DONE
                  || broker.scheduler().nowMillis() >= deadlineMillis) {
                throw toKafka(error);
              }
              return pause(RETRY_MILLIS).thenCompose(done -> repeat(send, context, deadlineMillis));
            })
        .thenCompose(Function.identity());
  }

  /** Returns a future that completes after a delay. */
  CompletableFuture<Void> pause(long millis) {
    CompletableFuture<Void> done = new CompletableFuture<>();
    broker.timer().newTimeout(timeout -> done.complete(null), millis, TimeUnit.MILLISECONDS);
    return done;
  }

  /** Returns the native error in a failed future. Any other failure is a bug and is rethrown. */
  private static ErrorInfo errorOf(Throwable failure) {
    Throwable cause = Errors.maybeUnwrapException(failure);
    ErrorCode code;
    if (cause instanceof RejectedException e) {
      code = e.code();
    } else if (cause instanceof RejectedException e) {
      code = e.code();
    } else if (cause instanceof MillraceException e) {
      code = e.code();
    } else if (cause instanceof PeerRequestException e) {
      code = e.certainlyNotSent() ? ErrorCode.NOT_READY : ErrorCode.OUTCOME_UNKNOWN;
    } else {
      throw new CompletionException(cause);
    }
    return ErrorInfo.newBuilder().setCode(code.number()).setText(cause.getMessage()).build();
  }

  private static ApiException toKafka(ErrorInfo error) {
    ErrorCode code = ErrorCode.of(error.getCode());
    Errors kafka =
        switch (code) {
          case INVALID_GROUP_NAME, INVALID_TOPIC_NAME -> Errors.INVALID_GROUP_ID;
          case WRONG_GROUP_TYPE, UNKNOWN_QUEUE -> Errors.GROUP_ID_NOT_FOUND;
          case LIMIT_EXCEEDED -> Errors.GROUP_MAX_SIZE_REACHED;
          // The topic has just been deleted, which the next attempt will find.
          case UNKNOWN_TOPIC -> Errors.COORDINATOR_LOAD_IN_PROGRESS;
          default ->
              code.retriable() || code.outcome() == Outcome.UNKNOWN
                  ? Errors.COORDINATOR_LOAD_IN_PROGRESS
                  : Errors.INVALID_REQUEST;
        };
    return kafka.exception(error.getText());
  }
}
