package io.millrace.client.internal.produce;

import io.millrace.client.errors.DeliveryTimeoutException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Iterator;
import java.util.List;
import java.util.Map;

/**
 * Resolves topic routes when their metadata arrives, and fails the records of nonexistent or
 * deleted topics. Runs on the sender thread.
 *
 * <p>When a topic grows, its old partitions reject new batches but still acknowledge duplicates.
 * Batches with an unknown outcome are therefore retried there. Once none is left, all remaining
 * records are routed again with the new partition count. The same happens when a topic becomes
 * compacted, so that its records without a key fail one by one.
 */
final class RouteResolver {

  private final ProducerConfig config;
  private final MetadataCache metadata;
  private final MemoryBudget budget;
  private final Map<String, TopicRoute> routes;
  private final Sender sender;
  private final BatchOutcomes outcomes;
  private final RecordAppender appender;
  private final List<TopicRoute> unresolved = new ArrayList<>();

  /** The metadata used for the last check of all routes. */
  private ClusterView checkedView;

  /** True if a queue has become active since the last check. */
  private boolean checkActive;

  RouteResolver(
      ClientContext context,
      ProducerConfig config,
      MemoryBudget budget,
      Map<String, TopicRoute> routes,
      Sender sender) {

    this.config = config;
    this.metadata = context.metadata();
    this.budget = budget;
    this.routes = routes;
    this.sender = sender;
    this.outcomes = sender.outcomes();
    this.appender = sender.appender();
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

  void resolve(long now) {
    unresolved.removeIf(TopicRoute::isRetired);
    for (Iterator<TopicRoute> i = unresolved.iterator(); i.hasNext(); ) {
      TopicRoute route = i.next();
      if (route.queues().length > 0) {
        if (tryResume(route)) {
          i.remove();
        } else {
          expire(route, now);
        }
        continue;
      }
      TopicView view = metadata.view().topic(route.topic());
      if (view != null && view.partitions() > 0) {
        open(route, view);
        i.remove();
        continue;
      }
      long since = route.oldestNanos();
      MillraceException error =
          since == Ticks.NEVER ? null : metadata.topicError(route.topic(), since);
      if (error != null) {
        routes.remove(route.topic(), route);
        outcomes.failAll(route, budget, outcome -> error);
        i.remove();
      } else {
        metadata.track(route.topic());
        expire(route, now);
        if (metadata.reportedUnknownNanos(route.topic()) >= 0 && route.retireIfEmpty()) {
          fail(route, "topic '" + route.topic() + "' does not exist");
          i.remove();
        }
      }
    }
  }

  private void open(TopicRoute route, TopicView view) {
    route.resolve(
        view,
        config,
        budget,
        (resolved, waiting) -> appender.appendWaiting(route, resolved, waiting));
  }

  /** Returns false if a suspended route has to wait longer. */
  private boolean tryResume(TopicRoute route) {
    boolean refreshed = metadata.isRefreshedSince(route.suspendedNanos());
    TopicView view = metadata.view().topic(route.topic());
    PartitionQueue[] queues = route.queues();
    if (view == null || !view.id().equals(queues[0].topicId())) {
      fail(route, "topic '" + route.topic() + "' was deleted");
      return true;
    }
    if (route.isOutdatedBy(view)) {
      if (!Arrays.stream(queues).allMatch(queue -> queue.state.canReroute())) {
        return false;
      }
      // The new queues start at sequence 0, so they need an unused producer id.
      sender.producerId().invalidate(sender.producerId().get());
    } else if (!refreshed) {
      return false;
    }
    open(route, view);
    return true;
  }

  private void expire(TopicRoute route, long now) {
    long timeout = config.deliveryTimeout().toNanos();
    for (TopicRoute.Waiting late : route.waitingSinceBefore(now - timeout)) {
      String message =
          "no metadata for topic '%s' within %s ms; brokers: %s"
              .formatted(route.topic(), config.deliveryTimeout().toMillis(), metadata.failures());
      outcomes.failWaiting(late, budget, new DeliveryTimeoutException(false, message));
    }
  }

  /** Forces a check of the active queues even if the metadata has not changed. */
  void checkAgain() {
    checkActive = true;
  }

  /**
   * Retires the routes of deleted topics, including topics recreated under the same name, and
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
        TopicView topic = view.topic(route.topic());
        if (route.resolved() != null && topic == null) {
          fail(route, "topic '" + route.topic() + "' was deleted");
        } else if (topic != null && route.isOutdatedBy(topic)) {
          route.suspend(sender::register);
        }
      }
    }
    for (PartitionQueue queue : active) {
      TopicRoute route = routes.get(queue.topic());
      TopicRoute.Resolved resolved = route == null ? null : route.resolved();
      if (resolved == null || !resolved.view().id().equals(queue.topicId())) {
        continue;
      }
      TopicView topic = view.topic(queue.topic());
      if (topic != null && !topic.id().equals(queue.topicId())) {
        fail(route, "topic '" + queue.topic() + "' was deleted and created again");
      }
    }
  }

  private void fail(TopicRoute route, String message) {
    boolean recreated = metadata.view().topic(route.topic()) != null;
    routes.remove(route.topic(), route);
    outcomes.failAll(
        route,
        budget,
        outcome ->
            new UnknownTopicException(
                ErrorCode.UNKNOWN_TOPIC, route.topic(), message, outcome, recreated));
  }
}
