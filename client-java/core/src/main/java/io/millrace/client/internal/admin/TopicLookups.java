package io.millrace.client.internal.admin;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.util.Deadline;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.TopicInfo;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Looks up topics by name. The lookups that begin before the event loop has sent a request share
 * it, so describing hundreds of topics costs a few requests and waits for no timer. Thread-safe.
 */
final class TopicLookups {
  /** Keeps a request well within the broker's limit on topics. */
  private static final int MAX_TOPICS = 500;

  /** A lookup joins only a request that began at about the same time, whose deadline it gets. */
  private static final long MAX_AGE_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

  private record Request(
      Set<String> names, Deadline deadline, CompletableFuture<Map<String, TopicInfo>> topics) {}

  private final ClientContext context;

  @GuardedBy("this")
  private @Nullable Request unsent;

  TopicLookups(ClientContext context) {
    this.context = context;
  }

  /** Fails with an {@link UnknownTopicException} if the topic does not exist. */
  CompletableFuture<TopicInfo> find(String name, Deadline deadline) {
    Request request;
    boolean isNew;
    synchronized (this) {
      request = unsent;
      isNew =
          request == null
              || request.names.size() == MAX_TOPICS
              || Math.abs(deadline.startNanos() - request.deadline.startNanos()) > MAX_AGE_NANOS;
      if (request == null || isNew) {
        request = new Request(new HashSet<>(), deadline, new CompletableFuture<>());
        unsent = request;
      }
      request.names.add(name);
    }
    if (isNew) {
      send(request);
    }
    return request.topics.thenCompose(
        topics ->
            isNotReady(topics.get(name))
                ? findAlone(name, deadline)
                : completedFuture(checked(name, topics.get(name))));
  }

  /** Retries one topic, so that the others of its request need not wait for it. */
  private CompletableFuture<TopicInfo> findAlone(String name, Deadline deadline) {
    var request = MetadataRequest.newBuilder().addTopics(name);
    return context
        .requests()
        .toAnyBroker(
            Api.METADATA,
            deadline,
            ctx -> request.setContext(ctx).build(),
            response -> {
              TopicInfo topic = byName(response).get(name);
              if (isNotReady(topic)) {
                throw new BrokerErrorException(requireNonNull(topic).getError(), 0);
              }
              return checked(name, topic);
            });
  }

  private static boolean isNotReady(@Nullable TopicInfo topic) {
    return topic != null && ErrorCode.of(topic.getError().getCode()) == ErrorCode.NOT_READY;
  }

  private void send(Request request) {
    context
        .requests()
        .toAnyBroker(
            Api.METADATA,
            request.deadline,
            ctx -> seal(request).setContext(ctx).build(),
            TopicLookups::byName)
        .whenComplete(
            (topics, failure) -> {
              if (failure == null) {
                request.topics.complete(topics);
              } else {
                request.topics.completeExceptionally(failure);
              }
            });
  }

  private synchronized MetadataRequest.Builder seal(Request request) {
    if (unsent == request) {
      unsent = null;
    }
    return MetadataRequest.newBuilder().addAllTopics(request.names);
  }

  private static Map<String, TopicInfo> byName(MetadataResponse response) {
    Map<String, TopicInfo> topics = new HashMap<>();
    response.getTopicsList().forEach(topic -> topics.put(topic.getName(), topic));
    return topics;
  }

  private static TopicInfo checked(String name, @Nullable TopicInfo topic) {
    if (topic == null || ErrorCode.of(topic.getError().getCode()) == ErrorCode.UNKNOWN_TOPIC) {
      throw new UnknownTopicException(name, "topic '" + name + "' does not exist");
    }
    if (topic.getError().getCode() != 0) {
      throw new BrokerErrorException(topic.getError(), 0).toPublic();
    }
    return topic;
  }
}
