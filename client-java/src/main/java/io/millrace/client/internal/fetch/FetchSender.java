package io.millrace.client.internal.fetch;

import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.OffsetLookup;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.TopicPartition;
import java.util.List;
import java.util.Map;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The background side of a reader: keeps fetches and offset look-ups under way for the cursors.
 *
 * <p>Owns: one timer, set when something must be tried again. Threads: pump is called by the
 * application's thread, event loops and the timer; under the reader's lock it decides, outside it
 * sends.
 */
final class FetchSender {

  private static final Logger LOG = LoggerFactory.getLogger(FetchSender.class);

  private static final long ASK_AGAIN_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  /** Beyond the wait that the broker was asked for: so long nothing is wrong. */
  private static final long SILENT_MILLIS = 500;

  /** Beyond that wait: then the request has failed. */
  private static final long ANSWER_GRACE_MILLIS = 5_000;

  /** Of the prefetch in bytes: what partitions on hold may take of it together. */
  private static final int HOLDS_SHARE = 2;

  private final ClientContext context;
  private final ReaderConfig config;
  private final MetadataCache metadata;
  private final FetchState state;
  private final PositionResolver lookups;
  private final FetchPlanner plan;
  private final FetchResponseHandler answers;
  private final Runnable onMetadata = this::pump;
  private long timerAtNanos = Ticks.NEVER;

  FetchSender(
      ClientContext context,
      ReaderConfig config,
      FetchState state,
      OffsetLookup offsets,
      GroupIdentity group) {
    this.context = context;
    this.config = config;
    this.metadata = context.metadata();
    this.state = state;
    this.lookups =
        new PositionResolver(state, offsets, context.config().requestTimeoutMillis(), this::pump);
    FetchSizeLimit size = new FetchSizeLimit(config);
    this.answers = new FetchResponseHandler(state, config, size, metadata, this::pump);
    this.plan = new FetchPlanner(config, size, answers, group);
    metadata.addListener(onMetadata);
  }

  void close() {
    metadata.removeListener(onMetadata);
    state.close();
  }

  /** Sends what can be sent now. */
  void pump() {
    List<InFlightFetch> calls;
    Map<TopicPartition, PositionResolver.Wanted> unknown;
    state.lock.lock();
    try {
      if (state.isClosed()) {
        return;
      }
      long now = Ticks.now();
      ClusterView view = metadata.view();
      long again = checkTopics(view, now);
      state.trimPausedBuffers(config.prefetchBytes() / HOLDS_SHARE, now);
      unknown = lookups.due(now);
      calls = plan.plan(state.cursors.values(), state.inFlight, state.stray, view, now);
      for (InFlightFetch call : calls) {
        state.inFlight.add(call);
        call.parts().forEach(part -> part.cursor().fetch = call);
      }
      pumpAgainAt(again, now);
    } finally {
      state.lock.unlock();
    }
    if (!unknown.isEmpty()) {
      lookups.lookUp(unknown);
    }
    for (InFlightFetch call : calls) {
      long timeout = call.request().getMaxWaitMillis() + ANSWER_GRACE_MILLIS;
      context
          .connections()
          .send(
              call.address(),
              call.broker(),
              Api.FETCH,
              call.request().toBuilder().setContext(metadata.context(timeout)).build(),
              null,
              timeout,
              call);
    }
  }

  /** Notes what stands in the way of each partition; returns when to look again. */
  private long checkTopics(ClusterView view, long now) {
    long again = Ticks.NEVER;
    for (Cursor cursor : state.cursors.values()) {
      if (cursor.failure != null) {
        continue;
      }
      if (cursor.suspectedLeader != 0 && view.broker(FetchState.leader(cursor, view)) != null) {
        if (FetchState.leader(cursor, view) != cursor.suspectedLeader) {
          // The wait was for that leader, not for a new one.
          cursor.suspectedLeader = 0;
          cursor.notBeforeNanos = 0;
        } else {
          again = Math.min(again, now + ASK_AGAIN_NANOS);
        }
      }
      if (cursor.pausedUntilNanos != 0 && !cursor.isPaused(now)) {
        cursor.resume();
        state.changed.signalAll();
      }
      again = cursor.pausedUntilNanos > now ? Math.min(again, cursor.pausedUntilNanos) : again;
      if (cursor.notBeforeNanos > now) {
        again = Math.min(again, cursor.notBeforeNanos);
        continue;
      }
      String name = cursor.partition.topic();
      TopicView topic = view.topic(name);
      if (topic == null) {
        long enough =
            cursor.topicId != null
                ? 0
                : TimeUnit.MILLISECONDS.toNanos(context.config().unknownTopicMillis());
        if (metadata.saidUnknownNanos(name) >= cursor.sinceNanos + enough) {
          state.fail(
              cursor,
              new UnknownTopicException(
                  name,
                  "topic '"
                      + name
                      + (cursor.topicId != null ? "' was deleted" : "' does not exist")));
        } else {
          metadata.want(name);
          cursor.placeUnknown("topic not known yet; brokers: " + metadata.failures());
          again = Math.min(again, now + ASK_AGAIN_NANOS);
        }
        continue;
      }
      if (cursor.isOfOlder(topic)) {
        state.fail(
            cursor,
            new UnknownTopicException(
                name, "topic '" + name + "' was deleted and created again; assign it anew"));
      } else if (cursor.partition.partition() >= topic.partitions()) {
        state.fail(cursor, topic.partitionError(cursor.partition.partition()));
      } else if (view.broker(topic.leader(cursor.partition.partition())) == null) {
        cursor.placeUnknown("no leader is known");
        again = Math.min(again, now + ASK_AGAIN_NANOS);
      } else {
        cursor.placeKnown();
      }
      cursor.topicId = cursor.topicId == null ? topic.id() : cursor.topicId;
    }
    for (InFlightFetch call : List.copyOf(state.inFlight)) {
      again = Math.min(again, giveUpSilent(call, view, now));
    }
    return again;
  }

  /** A leader that is paused or cut off does not say NOT_LEADER: the metadata must. */
  private long giveUpSilent(InFlightFetch call, ClusterView view, long now) {
    long answerBy =
        call.sentNanos()
            + TimeUnit.MILLISECONDS.toNanos(call.request().getMaxWaitMillis() + SILENT_MILLIS);
    if (now < answerBy) {
      return answerBy;
    }
    boolean anyLeft = false;
    for (InFlightFetch.Part part : call.parts()) {
      Cursor cursor = part.cursor();
      if (state.isCurrent(call, part)) {
        int leader = FetchState.leader(cursor, view);
        if (leader != call.broker() && view.broker(leader) != null) {
          cursor.fetch = null;
          cursor.lastError = "broker " + call.broker() + " did not answer";
        } else {
          cursor.suspectedLeader = call.broker();
          anyLeft = true;
        }
      }
    }
    if (!anyLeft) {
      state.inFlight.remove(call);
    }
    return now + ASK_AGAIN_NANOS;
  }

  private void pumpAgainAt(long again, long now) {
    if (again >= timerAtNanos) {
      return;
    }
    timerAtNanos = again;
    try {
      context
          .connections()
          .timer()
          .schedule(
              () -> {
                state.lock.lock();
                try {
                  timerAtNanos = timerAtNanos == again ? Ticks.NEVER : timerAtNanos;
                } finally {
                  state.lock.unlock();
                }
                if (anyDoubtsLeader()) {
                  metadata.refreshSoon();
                }
                pump();
              },
              Math.max(0, again - now),
              TimeUnit.NANOSECONDS);
    } catch (RejectedExecutionException e) {
      LOG.debug("the client is closed: no further fetches");
    }
  }

  private boolean anyDoubtsLeader() {
    state.lock.lock();
    try {
      ClusterView view = metadata.view();
      for (Cursor cursor : state.cursors.values()) {
        boolean doubts =
            cursor.suspectedLeader != 0 || view.broker(FetchState.leader(cursor, view)) == null;
        if (cursor.failure == null && doubts) {
          return true;
        }
      }
      return false;
    } finally {
      state.lock.unlock();
    }
  }
}
