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
import java.util.Iterator;
import java.util.List;
import java.util.Map;

/**
 * Resolves topic routes when their metadata arrives, and fails the records of nonexistent or
 * deleted topics. Runs on the sender thread.
 */
final class RouteResolver {

  private final ProducerConfig config;
  private final MetadataCache metadata;
  private final MemoryBudget budget;
  private final Map<String, TopicRoute> routes;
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
      BatchOutcomes outcomes,
      RecordAppender appender) {

    this.config = config;
    this.metadata = context.metadata();
    this.budget = budget;
    this.routes = routes;
    this.outcomes = outcomes;
    this.appender = appender;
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
    for (Iterator<TopicRoute> i = unresolved.iterator(); i.hasNext(); ) {
      TopicRoute route = i.next();
      TopicView view = metadata.view().topic(route.topic());
      if (view != null && view.partitions() > 0) {
        route.resolve(
            view,
            config,
            budget,
            (resolved, waiting) -> appender.appendWaiting(route, resolved, waiting));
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

  /** Retires the routes of deleted topics, including topics recreated under the same name. */
  void retireDeleted(List<PartitionQueue> active) {
    ClusterView view = metadata.view();
    if (view == checkedView && !checkActive) {
      return;
    }
    checkActive = false;
    if (view != checkedView) {
      checkedView = view;
      // Include idle routes, which would otherwise leak.
      for (TopicRoute route : routes.values()) {
        if (route.resolved() != null && view.topic(route.topic()) == null) {
          fail(route, "topic '" + route.topic() + "' was deleted");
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
    routes.remove(route.topic(), route);
    outcomes.failAll(
        route,
        budget,
        outcome ->
            new UnknownTopicException(ErrorCode.UNKNOWN_TOPIC, route.topic(), message, outcome));
  }
}
