package io.millrace.kafka.share;

import static io.millrace.protocol.frame.Errors.info;
import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.Message;
import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.common.QueueNames;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.KafkaErrors;
import io.millrace.protocol.frame.ApiKind;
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
import io.millrace.queue.state.Queues;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/** Administers the queues behind share groups, and translates their errors. Thread-safe. */
record QueueCalls(BrokerServices broker, QueueApis apis) {

  /** Returns a group's queue on a topic, or null. */
  @Nullable QueueInfo find(String group, String topic) {
    return Queues.of(broker.metadata().state()).find(group, topic);
  }

  List<QueueInfo> ofGroup(String group) {
    return Queues.of(broker.metadata().state()).ofGroup(group).toList();
  }

  /**
   * Throws unless the user may consume a queue. As for native workers, that includes writing dead
   * letters, because even a consumer that only lets its leases expire causes some.
   */
  static void requireConsumer(Caller caller, String name, String topic) {
    caller.require(Permission.TOPIC_READ, topic);
    caller.require(Permission.TOPIC_WRITE, DeadLetterNames.topic(topic, name));
  }

  /** Creates a queue unless it exists, if the user could do that with {@code queue create}. */
  CompletableFuture<Void> ensureExists(
      Caller caller, String group, String topic, QueueSettings settings) {
    if (find(group, topic) != null) {
      return completedFuture(null);
    }
    requireValidName(group);
    if (!ofGroup(group).isEmpty()) {
      return create(caller, QueueNames.of(group, topic), topic, settings);
    }
    // A member with another topic may take the group's own name first.
    return create(caller, group, topic, settings)
        .thenCompose(
            done ->
                find(group, topic) != null
                    ? completedFuture(null)
                    : create(caller, QueueNames.of(group, topic), topic, settings));
  }

  static void requireValidName(String group) {
    if (GroupNames.validate(group) instanceof Failure problem) {
      throw Errors.INVALID_GROUP_ID.exception(
          problem.message() + ", because a share group is a queue");
    }
  }

  private CompletableFuture<Void> create(
      Caller caller, String name, String topic, QueueSettings settings) {
    String group = QueueNames.groupOf(name);
    String deadLetters = DeadLetterNames.topic(topic, group);
    if (!caller.authorize(Permission.GROUP_ADMIN, group)
        || (broker.metadata().state().topic(deadLetters) == null
            && !caller.authorize(Permission.TOPIC_ADMIN, deadLetters))) {
      throw Errors.GROUP_AUTHORIZATION_FAILED.exception(
          "Creating queue %s needs admin access to group %s and to topic %s. Ask for it, or for `millrace queue create %s --topic %s`"
              .formatted(name, group, deadLetters, name, topic));
    }
    caller.audit("create queue " + name);
    var request = QueueCreateRequest.newBuilder().setQueue(name).setTopic(topic);
    return changeDefinitions(
        "Cannot create a queue for share group " + group,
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
        .handle((context, failure) -> failure == null ? context.getError() : info(failure))
        .thenAccept(
            error -> {
              if (error.getCode() != 0 && error.getCode() != harmless.number()) {
                throw KafkaErrors.ofShareGroup(
                    error.toBuilder().setText(summary + ": " + error.getText()).build());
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
            LeaderCaller.Request.of(ApiKind.QUEUE_DESCRIBE, request, apis::describe))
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
        queue, partition, LeaderCaller.Request.of(ApiKind.QUEUE_RESET, request, apis::reset));
  }

  /** A queue's id is the index of its creation, so a leader that lacks it knows to wait. */
  private static RequestContext contextOf(QueueInfo queue) {
    return RequestContext.newBuilder().setMetadataIndex(queue.getId()).build();
  }

  private <R extends Message> CompletableFuture<R> atLeader(
      QueueInfo queue, int partition, LeaderCaller.Request<R> request) {
    var key = new PartitionKey(Uuids.of(queue.getTopicId()), partition);
    return broker
        .leaderCaller()
        .call(key, request, LeaderCaller.Policy.AT_MOST_ONCE)
        .exceptionally(
            failure -> {
              throw KafkaErrors.ofShareGroup(info(failure));
            });
  }

  /** Returns a future that completes after a delay, or never if the broker has stopped. */
  CompletableFuture<Void> pause(long millis) {
    CompletableFuture<Void> done = new CompletableFuture<>();
    broker.scheduler().schedule(millis, () -> done.complete(null));
    return done;
  }
}
