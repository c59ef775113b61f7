package io.millrace.client.internal.fetch;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.Admin.OffsetAndTime;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Keeps fetch requests and offset lookups in flight, and follows leader changes.
 *
 * <p>{@link #send} runs after every event that may allow a new request, on the thread where the
 * event occurred. It plans under the fetcher's lock and sends outside it.
 */
final class FetchSender {

  private static final long METADATA_RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  /** A response this much later than the requested wait triggers a check for a new leader. */
  private static final long OVERDUE_MILLIS = 500;

  /** A response this much later than the requested wait fails the request. */
  private static final long TIMEOUT_MILLIS = 5_000;

  private final ClientContext context;
  private final MetadataCache metadata;
  private final FetchState state;

  private final FetchPlanner planner;
  private final FetchResponseHandler responses;
  private final Runnable metadataListener = this::send;

  // Guarded by the fetcher's lock.
  private final NavigableSet<Long> timers = new TreeSet<>();
  private long nextRefreshNanos;

  FetchSender(
      ClientContext context, ReaderConfig config, FetchState state, String group, String member) {
    this.context = context;
    this.metadata = context.metadata();
    this.state = state;

    FetchRequest template =
        FetchRequest.newBuilder()
            .setGroup(group)
            .setMember(member)
            .setMinBytes(config.minBytes())
            .setMaxWaitMillis((int) config.maxWait().toMillis())
            .build();
    FetchSizeLimit sizeLimit = new FetchSizeLimit(config);
    this.planner = new FetchPlanner(state, sizeLimit, template);
    this.responses = new FetchResponseHandler(state, config.dataLossPolicy(), sizeLimit, metadata);
    metadata.addListener(metadataListener);
  }

  void close() {
    metadata.removeListener(metadataListener);
  }

  /** Sends all requests that are due. */
  void send() {
    ClusterView view;
    List<InFlightFetch> fetches;
    Map<TopicPartition, Lookup> lookups;
    state.lock.lock();
    try {
      if (state.closed) {
        return;
      }
      long now = Ticks.now();
      view = metadata.view();
      List.copyOf(state.inFlight).forEach(fetch -> checkOverdue(fetch, view, now));
      state.cursors.values().forEach(cursor -> checkPartition(cursor, view, now));
      state.trimPausedBuffers();
      lookups = dueLookups(now);
      fetches = planner.plan(view, now);
      fetches.forEach(fetch -> sendAgainAt(overdueAt(fetch)));
      // An unreachable partition may have given up its share.
      state.changed.signalAll();
    } finally {
      state.lock.unlock();
    }
    if (!lookups.isEmpty()) {
      lookUp(lookups);
    }
    fetches.forEach(fetch -> send(fetch, requireNonNull(view.broker(fetch.broker()))));
  }

  private void send(InFlightFetch fetch, BrokerAddress address) {
    long timeout = fetch.request().getMaxWaitMillis() + TIMEOUT_MILLIS;
    FetchRequest request =
        fetch.request().toBuilder().setContext(metadata.context(timeout)).build();
    ResponseHandler<FetchResponse> callback =
        ResponseHandler.of(
            (response, payload) -> {
              responses.onResponse(fetch, response, payload);
              send();
            },
            failure -> {
              responses.onFailure(fetch, failure);
              send();
            });
    context
        .connections()
        .send(address, fetch.broker(), Api.FETCH, request, null, timeout, callback);
  }

  /** Schedules a wakeup for the partition's next deadline. */
  private void checkPartition(Cursor cursor, ClusterView view, long now) {
    if (cursor.failure != null) {
      return;
    }
    int leader = cursor.leader(view);
    if (leader == TopicView.NO_LEADER || leader == cursor.suspectedLeader) {
      sendAgainAt(now + METADATA_RETRY_NANOS);
    } else if (cursor.suspectedLeader != 0) {
      // The backoff applied to the previous leader.
      cursor.suspectedLeader = 0;
      cursor.retryAtNanos = 0;
    }
    if (cursor.retryAtNanos > now) {
      sendAgainAt(cursor.retryAtNanos);
    } else {
      checkTopic(cursor, view.topic(cursor.partition.topic()), leader);
    }
  }

  private void checkTopic(Cursor cursor, @Nullable TopicView topic, int leader) {
    String name = cursor.partition.topic();
    if (topic == null) {
      MillraceException error = metadata.topicError(name, cursor.lastSeekNanos);
      if (cursor.topicId != null && metadata.reportedUnknownNanos(name) >= cursor.lastSeekNanos) {
        failTopic(cursor, "was deleted");
      } else if (error != null) {
        state.fail(cursor, error);
      } else {
        metadata.track(name);
        cursor.metadataMissing("waiting for topic metadata; brokers: " + metadata.failures());
      }
    } else if (cursor.isRecreated(topic)) {
      failTopic(cursor, "was deleted and created again; assign it again to read the new topic");
    } else if (cursor.partition.partition() >= topic.partitions()) {
      MillraceException error = metadata.partitionError(cursor.partition, cursor.lastSeekNanos);
      if (error != null) {
        state.fail(cursor, error);
      }
    } else {
      cursor.topicId = topic.id();
      if (leader == TopicView.NO_LEADER) {
        cursor.metadataMissing("no leader is known");
      } else {
        cursor.metadataAvailable();
      }
    }
  }

  private void failTopic(Cursor cursor, String problem) {
    String name = cursor.partition.topic();
    state.fail(cursor, new UnknownTopicException(name, "topic '" + name + "' " + problem));
  }

  private static long overdueAt(InFlightFetch fetch) {
    long millis = fetch.request().getMaxWaitMillis() + OVERDUE_MILLIS;
    return fetch.sentNanos() + TimeUnit.MILLISECONDS.toNanos(millis);
  }

  /** A paused or isolated leader sends no NOT_LEADER error, so consult the metadata instead. */
  private void checkOverdue(InFlightFetch fetch, ClusterView view, long now) {
    if (now < overdueAt(fetch)) {
      sendAgainAt(overdueAt(fetch));
      return;
    }
    for (Cursor cursor : fetch.cursors()) {
      if (cursor.fetch == fetch) {
        int leader = cursor.leader(view);
        if (leader == fetch.broker() || leader == TopicView.NO_LEADER) {
          cursor.suspectedLeader = fetch.broker();
        } else {
          cursor.fetch = null;
          cursor.lastError = "broker " + fetch.broker() + " did not respond";
        }
      }
    }
    if (fetch.cursors().stream().noneMatch(cursor -> cursor.fetch == fetch)) {
      state.inFlight.remove(fetch);
    }
  }

  /** An offset lookup for a seek to the start, the end or a time. */
  private record Lookup(Cursor cursor, OffsetSpec spec, int generation) {}

  private Map<TopicPartition, Lookup> dueLookups(long now) {
    Map<TopicPartition, Lookup> due = new LinkedHashMap<>();
    for (Cursor cursor : state.cursors.values()) {
      boolean needed = !cursor.hasPosition() && !cursor.lookingUp && cursor.failure == null;
      if (needed && cursor.topicId != null && cursor.retryAtNanos <= now) {
        cursor.lookingUp = true;
        due.put(
            cursor.partition, new Lookup(cursor, requireNonNull(cursor.lookup), cursor.generation));
      }
    }
    return due;
  }

  private void lookUp(Map<TopicPartition, Lookup> lookups) {
    Map<TopicPartition, OffsetSpec> specs = new LinkedHashMap<>();
    lookups.forEach((tp, lookup) -> specs.put(tp, lookup.spec()));
    var results = context.offsets().lookUpEach(specs, context.newDeadline());
    for (Lookup lookup : lookups.values()) {
      requireNonNull(results.get(lookup.cursor().partition))
          .whenComplete(
              (found, failure) ->
                  state.update(context.guard(() -> onLookup(lookup, found, failure))));
    }
  }

  private void onLookup(Lookup lookup, OffsetAndTime found, Throwable failure) {
    Cursor cursor = lookup.cursor();
    if (cursor.generation != lookup.generation()) {
      return;
    }
    cursor.lookingUp = false;
    if (failure == null) {
      cursor.seek(found.offset());
    } else if (!(Futures.unwrap(failure) instanceof MillraceException error)) {
      context.fatal(failure);
    } else if (error instanceof UnknownTopicException
        || FetchResponseHandler.isPermanent(error.code())) {
      state.fail(cursor, error);
    } else {
      cursor.retryLater(error.getMessage(), 0);
    }
    scheduleSend(0);
  }

  /** Runs {@link #send} on an event loop within the delay. Calls are coalesced. */
  void scheduleSend(long delayNanos) {
    state.update(() -> sendAgainAt(Ticks.now() + delayNanos));
  }

  /** An earlier timer suffices, because {@link #send} sets the next one. */
  private void sendAgainAt(long nanos) {
    if (timers.floor(nanos) == null) {
      timers.add(nanos);
      context.schedule(() -> onTimer(nanos), nanos - Ticks.now());
    }
  }

  private void onTimer(long nanos) {
    boolean refresh =
        state.withLock(
            () -> {
              timers.remove(nanos);
              return isRefreshDue();
            });
    if (refresh) {
      metadata.refreshSoon();
    }
    send();
  }

  private boolean isRefreshDue() {
    if (Ticks.now() < nextRefreshNanos) {
      return false;
    }
    nextRefreshNanos = Ticks.now() + METADATA_RETRY_NANOS;
    ClusterView view = metadata.view();
    return state.cursors.values().stream()
        .filter(cursor -> cursor.failure == null)
        .anyMatch(
            cursor -> cursor.suspectedLeader != 0 || cursor.leader(view) == TopicView.NO_LEADER);
  }
}
