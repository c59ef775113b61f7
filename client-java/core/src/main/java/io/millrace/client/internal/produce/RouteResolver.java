package io.millrace.client.internal.produce;

import static java.util.Objects.requireNonNull;

import io.millrace.client.errors.DeliveryTimeoutException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Resolves topic routes when their metadata arrives, and fails the records of topics that stay
 * missing. Runs on the sender thread.
 *
 * <p>When a topic grows, its old partitions reject new batches but still acknowledge duplicates.
 * Batches with an unknown outcome are therefore retried there. Once none is left, all remaining
 * records are routed again with the new partition count. The same happens when a topic becomes
 * compacted, so that its records without a key fail one by one.
 *
 * <p>When a topic is deleted, the records that it has certainly not stored wait for a new topic of
 * that name. A transaction fails instead, because the new topic could get only a part of it.
 */
final class RouteResolver {

  private static final Logger LOG = LoggerFactory.getLogger(RouteResolver.class);
  private static final long LOG_WAIT_NANOS = TimeUnit.SECONDS.toNanos(3);

  private final ProducerConfig config;
  private final MetadataCache metadata;
  private final Map<String, TopicRoute> routes;
  private final Sender sender;
  private final BatchOutcomes outcomes;
  private final List<TopicRoute> unresolved = new ArrayList<>();

  /** The metadata used for the last check of all routes. */
  private @Nullable ClusterView checkedView;

  /** True if a queue has become active since the last check. */
  private boolean checkActive;

  RouteResolver(Sender sender, MetadataCache metadata) {
    this.config = sender.config;
    this.metadata = metadata;
    this.routes = sender.routes;
    this.sender = sender;
    this.outcomes = sender.outcomes;
  }

  void add(TopicRoute route) {
    unresolved.add(route);
  }

  boolean allResolved() {
    return unresolved.isEmpty();
  }

  /** Returns when the oldest record began waiting for metadata, or {@link Ticks#NEVER}. */
  long oldestNanos() {
    long oldest = Ticks.NEVER;
    for (TopicRoute route : unresolved) {
      oldest = Math.min(oldest, route.oldestNanos());
    }
    return oldest;
  }

  /** Moves each waiting route on, as far as the metadata allows; see {@link TopicRoute.State}. */
  void resolve(long now) {
    for (Iterator<TopicRoute> i = unresolved.iterator(); i.hasNext(); ) {
      TopicRoute route = i.next();
      boolean done =
          switch (route.state()) {
            case UNRESOLVED, MISSING -> tryOpen(route, now);
            case SUSPENDED -> tryResume(route, now);
            case OPEN, RETIRED -> true;
          };
      if (done) {
        i.remove();
      }
    }
  }

  /** Returns false if a route without queues has to wait longer. */
  private boolean tryOpen(TopicRoute route, long now) {
    TopicView view = metadata.view().topic(route.topic);
    if (view != null && view.partitions() > 0) {
      route.resolve(view);
      return true;
    }
    long since = route.oldestNanos();
    MillraceException error = since == Ticks.NEVER ? null : metadata.topicError(route.topic, since);
    if (error instanceof UnknownTopicException) {
      expireMissing(route, now, error);
    } else if (error != null) {
      routes.remove(route.topic, route);
      outcomes.failAll(route, outcome -> error);
      return true;
    }
    metadata.track(route.topic);
    logLongWait(route, now, error);
    expire(route, now);
    if (metadata.reportedUnknownNanos(route.topic) >= 0 && route.retireIfEmpty()) {
      fail(route, "topic '" + route.topic + "' does not exist");
      return true;
    }
    return false;
  }

  /**
   * Fails the records that have waited for maxBlock, not counting the time to reach a broker. A
   * transaction does not wait, because it holds back the readers of its other topics.
   */
  private void expireMissing(TopicRoute route, long now, MillraceException error) {
    if (route.state() == TopicRoute.State.UNRESOLVED) {
      route.missingSinceNanos = now;
      // Wake the sends that wait for buffer space. One that a callback has made to this topic now
      // fails, because its wait would delay the results of all other topics.
      sender.budget.wakeWaiters();
    }
    long timeout = config.deliveryTimeout().toNanos();
    long maxBlock =
        sender.transaction() != null ? 0 : TimeUnit.NANOSECONDS.convert(config.maxBlock());
    if (now - route.missingSinceNanos >= maxBlock) {
      timeout = Math.min(timeout, maxBlock);
    }
    route.waitingSinceBefore(now - timeout).forEach(late -> outcomes.failWaiting(late, error));
  }

  private void logLongWait(TopicRoute route, long now, @Nullable MillraceException errorOrNull) {
    if (!route.waitLogged && route.oldestNanos() < now - LOG_WAIT_NANOS) {
      route.waitLogged = true;
      String reason =
          errorOrNull == null ? "brokers: " + metadata.failures() : errorOrNull.getMessage();
      LOG.warn("Records are waiting for topic '{}'; {}", route.topic, reason);
    }
  }

  /** Returns false if a suspended route has to wait longer. */
  private boolean tryResume(TopicRoute route, long now) {
    if (resumeQueues(route)) {
      return true;
    }
    expire(route, now);
    return false;
  }

  private boolean resumeQueues(TopicRoute route) {
    boolean refreshed = metadata.isRefreshedSince(route.suspendedNanos());
    TopicView view = metadata.view().topic(route.topic);
    PartitionQueue[] queues = route.queues();
    if (view == null || !view.id().equals(queues[0].topicId)) {
      if (sender.transaction() == null) {
        leaveDeletedTopic(route);
      } else {
        onDeleted(route);
      }
      return route.isRetired();
    }
    if (route.isOutdatedBy(view)) {
      if (!Arrays.stream(queues).allMatch(queue -> queue.state.canReroute())) {
        return false;
      }
      // The new queues start at sequence 0, so they need an unused producer id.
      sender.producerId.invalidate(sender.producerId.get());
    } else if (!refreshed) {
      return false;
    }
    route.resolve(view);
    return true;
  }

  private void expire(TopicRoute route, long now) {
    long timeout = config.deliveryTimeout().toNanos();
    for (TopicRoute.Waiting late : route.waitingSinceBefore(now - timeout)) {
      String message =
          "no metadata for topic '%s' within %s ms; brokers: %s"
              .formatted(route.topic, config.deliveryTimeout().toMillis(), metadata.failures());
      outcomes.failWaiting(late, new DeliveryTimeoutException(false, message));
    }
  }

  /** Forces a check of the active queues even if the metadata has not changed. */
  void checkAgain() {
    checkActive = true;
  }

  /**
   * Finds the routes of deleted topics, including topics recreated under the same name, and
   * suspends the outdated ones.
   */
  void checkTopics(List<PartitionQueue> active) {
    ClusterView view = metadata.view();
    if (view == checkedView && !checkActive) {
      return;
    }
    checkActive = false;
    if (view != checkedView) {
      checkedView = view;
      // Include idle routes, which would otherwise leak.
      for (TopicRoute route : routes.values()) {
        TopicView topic = view.topic(route.topic);
        if (route.resolved() != null && topic == null) {
          onDeleted(route);
        } else if (topic != null && route.isOutdatedBy(topic)) {
          route.suspend();
        }
      }
    }
    for (PartitionQueue queue : active) {
      TopicRoute route = routes.get(queue.topic);
      TopicRoute.Resolved resolved = route == null ? null : route.resolved();
      if (resolved == null || !resolved.view().id().equals(queue.topicId)) {
        continue;
      }
      TopicView topic = view.topic(queue.topic);
      if (topic != null && !topic.id().equals(queue.topicId)) {
        onDeleted(requireNonNull(route));
      }
    }
  }

  private void onDeleted(TopicRoute route) {
    if (sender.transaction() == null) {
      route.suspend();
    } else {
      fail(route, "topic '" + route.topic + "' was deleted");
    }
  }

  /** Fails the batches that a deleted topic may have stored, and makes the others wait again. */
  private void leaveDeletedTopic(TopicRoute route) {
    var error = unknownTopic(route, "topic '" + route.topic + "' was deleted", Outcome.UNKNOWN);
    for (PartitionQueue queue : route.queues()) {
      queue.state.waitingSinceBefore(Ticks.NEVER).stream()
          .filter(batch -> batch.maybeStored)
          .forEach(batch -> outcomes.fail(batch, error));
    }
    if (Arrays.stream(route.queues()).allMatch(queue -> queue.state.canReroute())) {
      route.unpackQueues();
    }
  }

  private void fail(TopicRoute route, String message) {
    routes.remove(route.topic, route);
    outcomes.failAll(route, outcome -> unknownTopic(route, message, outcome));
  }

  private MillraceException unknownTopic(TopicRoute route, String message, Outcome outcome) {
    boolean recreated = metadata.view().topic(route.topic) != null;
    return new UnknownTopicException(
        ErrorCode.UNKNOWN_TOPIC,
        route.topic,
        recreated ? message + " and created again" : message,
        outcome,
        recreated);
  }
}
