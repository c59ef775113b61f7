package io.millrace.client.internal.metadata;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.errors.UnreachableException;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.network.ClientSettings;
import io.millrace.client.internal.network.Connections;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.FatalErrorHandler;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.LeaderHint;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.TopicInfo;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Caches brokers, topics and partition leaders. It refreshes periodically, and whenever a caller
 * finds something missing or stale.
 *
 * <p>The cache never moves backwards. A response with an older metadata index is dropped and
 * another broker is asked. Partition leaders are not in the metadata log, so the higher Raft term
 * wins.
 *
 * <p>Thread-safe. One refresh is in flight at a time. Listeners run outside the lock, on the event
 * loop or on the thread that supplied a leader hint.
 */
public final class MetadataCache {

  private static final Logger LOG = LoggerFactory.getLogger(MetadataCache.class);

  /** A nonexistent topic is dropped from refreshes this long after it was last wanted. */
  private static final long UNKNOWN_TOPIC_EXPIRY_NANOS = TimeUnit.SECONDS.toNanos(3);

  private static final long MIN_REFRESH_INTERVAL_MILLIS = 20;
  private static final long WAIT_SLICE_MILLIS = 100;
  private static final double AGE_JITTER = 0.2;
  private static final Backoff BACKOFF = new Backoff(50, 1_000);

  /** A refresh that failed with an error that no retry can fix. */
  private record Rejection(MillraceException error, long nanos) {}

  private final ClientSettings config;
  private final Connections connections;
  private final BrokerPicker picker;
  private final RequestDriver requests;
  private final FatalErrorHandler errors;

  /** The topics to refresh, and when each was last wanted. */
  private final Map<String, Long> trackedTopics = new ConcurrentHashMap<>();

  private final Map<String, Long> reportedUnknownNanos = new ConcurrentHashMap<>();
  private final Map<String, Rejection> deniedTopics = new ConcurrentHashMap<>();
  private final List<Runnable> listeners = new CopyOnWriteArrayList<>();

  private volatile ClusterView view = ClusterView.EMPTY;
  private volatile @Nullable Rejection rejection;

  /** When the last successful refresh started. */
  private volatile long refreshedNanos = -1;

  private final Object lock = new Object();

  @GuardedBy("lock")
  private boolean running;

  @GuardedBy("lock")
  private boolean refreshAgain;

  @GuardedBy("lock")
  private int failures;

  @GuardedBy("lock")
  private long lastStartNanos;

  @GuardedBy("lock")
  private List<CompletableFuture<ClusterView>> waiters = new ArrayList<>();

  private volatile boolean closed;

  public MetadataCache(ClientSettings config, Connections connections, FatalErrorHandler errors) {
    this.config = config;
    this.connections = connections;
    this.picker = new BrokerPicker(config.bootstrap(), this::view, connections);
    this.errors = errors;
    this.requests = new RequestDriver(config, connections, this, picker, errors);
    this.lastStartNanos = Ticks.now() - TimeUnit.MILLISECONDS.toNanos(MIN_REFRESH_INTERVAL_MILLIS);
    schedulePeriodic();
  }

  public ClusterView view() {
    return view;
  }

  public RequestDriver requests() {
    return requests;
  }

  /** Builds the context that every request carries: client id, timeout and metadata index. */
  public RequestContext context(long waitMillis) {
    return RequestContext.newBuilder()
        .setClientId(config.clientId())
        .setDeadlineMillis(waitMillis)
        .setMetadataIndex(view.index())
        .build();
  }

  /** Adds a listener that runs after every change and every refresh. */
  public void addListener(Runnable listener) {
    listeners.add(listener);
  }

  public void removeListener(Runnable listener) {
    listeners.remove(listener);
  }

  /**
   * Includes a topic in refreshes. A caller waiting for a nonexistent topic must repeat this call
   * to keep it included.
   */
  public void track(String topic) {
    if (trackedTopics.put(topic, Ticks.now()) == null) {
      start(null, true);
    }
  }

  private void expireUnknownTopics() {
    long before = Ticks.now() - UNKNOWN_TOPIC_EXPIRY_NANOS;
    trackedTopics
        .entrySet()
        .removeIf(each -> each.getValue() < before && view.topic(each.getKey()) == null);
    reportedUnknownNanos.keySet().retainAll(trackedTopics.keySet());
    deniedTopics.keySet().retainAll(trackedTopics.keySet());
  }

  /** Returns when a broker last reported the topic as unknown, in {@link Ticks}, or -1. */
  public long reportedUnknownNanos(String topic) {
    return reportedUnknownNanos.getOrDefault(topic, -1L);
  }

  /**
   * Returns the error that should end an operation waiting for a missing topic, or null while the
   * topic may still appear.
   *
   * @param sinceNanos when the operation started, in {@link Ticks}
   */
  public @Nullable MillraceException topicError(String topic, long sinceNanos) {
    long graceNanos = TimeUnit.MILLISECONDS.toNanos(config.unknownTopicMillis());
    if (reportedUnknownNanos(topic) >= sinceNanos + graceNanos) {
      return new UnknownTopicException(
          topic, "topic '" + topic + "' does not exist; create it or correct the name");
    }
    Rejection denial = deniedTopics.get(topic);
    return denial != null && denial.nanos() >= sinceNanos
        ? denial.error()
        : rejectionSince(sinceNanos);
  }

  /** Returns the permanent error of a refresh after a time in {@link Ticks}, or null. */
  public @Nullable MillraceException rejectionSince(long sinceNanos) {
    Rejection last = rejection;
    return last != null && last.nanos() >= sinceNanos ? last.error() : null;
  }

  /**
   * Returns true if {@link #view} was requested after a time in {@link Ticks}. An older view cannot
   * prove that a partition does not exist, because the topic may have grown.
   */
  public boolean isRefreshedSince(long nanos) {
    return refreshedNanos >= nanos;
  }

  /** Like {@link #topicError}, for a partition that may be missing from its topic. */
  public @Nullable MillraceException partitionError(TopicPartition partition, long sinceNanos) {
    TopicView topic = isRefreshedSince(sinceNanos) ? view.topic(partition.topic()) : null;
    return topic == null ? null : topic.partitionError(partition.partition());
  }

  /** Starts a refresh if a broker has reported more partitions than the cache has. */
  public void partitionCountHint(String topic, int count) {
    TopicView known = view.topic(topic);
    if (known != null && known.partitions() < count) {
      refreshSoon();
    }
  }

  /** Returns the connection state of every known address, for error messages. */
  public Map<String, String> failures() {
    return connections.failures(picker.all());
  }

  /**
   * Starts a refresh unless one is in flight. Also connects to more brokers, because the current
   * one may be isolated and have stale metadata itself.
   */
  public void refreshSoon() {
    picker.openMore();
    start(null, false);
  }

  /**
   * Starts a refresh if no broker is known yet. Otherwise a client that only makes admin calls
   * would know only its bootstrap addresses, and could not fail over from a broker that is cut off.
   */
  void discoverBrokers() {
    if (view.brokers().isEmpty()) {
      start(null, false);
    }
  }

  /** Returns the result of a refresh that starts after this call. */
  public CompletableFuture<ClusterView> refresh() {
    CompletableFuture<ClusterView> waiter = new CompletableFuture<>();
    start(waiter, true);
    return waiter;
  }

  /**
   * @param fresh true to start another refresh after one that is already in flight
   */
  private void start(@Nullable CompletableFuture<ClusterView> waiterOrNull, boolean fresh) {
    long delayNanos;
    synchronized (lock) {
      if (closed) {
        if (waiterOrNull != null) {
          waiterOrNull.completeExceptionally(closedError());
        }
        return;
      }
      if (waiterOrNull != null) {
        waiters.add(waiterOrNull);
      }
      if (running) {
        refreshAgain |= fresh;
        return;
      }
      running = true;
      long sinceLast = Ticks.now() - lastStartNanos;
      // The interval keeps errors from causing a storm of refreshes. It is not for new requests.
      delayNanos =
          fresh ? 0 : TimeUnit.MILLISECONDS.toNanos(MIN_REFRESH_INTERVAL_MILLIS) - sinceLast;
      if (failures > 0) {
        delayNanos = Math.max(delayNanos, BACKOFF.nanos(failures - 1));
      }
    }
    connections.schedule(this::request, Math.max(0, delayNanos));
  }

  private void request() {
    List<CompletableFuture<ClusterView>> served;
    synchronized (lock) {
      lastStartNanos = Ticks.now();
      refreshAgain = false;
      served = List.copyOf(waiters);
    }
    expireUnknownTopics();
    Set<String> topics = new TreeSet<>(trackedTopics.keySet());
    var request =
        MetadataRequest.newBuilder().addAllTopics(topics).setBrokersOnly(topics.isEmpty());
    requests
        .toAnyBroker(
            Api.METADATA,
            Deadline.after(config.requestTimeoutMillis()),
            context -> request.setContext(context).build(),
            response -> apply(response, topics))
        .whenComplete((applied, failure) -> errors.run(() -> finished(applied, failure, served)));
  }

  private void finished(
      Boolean applied, Throwable failure, List<CompletableFuture<ClusterView>> served) {
    boolean stale = failure == null && !applied;
    boolean repeat;
    synchronized (lock) {
      running = false;
      failures = failure == null && !stale ? 0 : failures + 1;
      if (failures == 0) {
        refreshedNanos = lastStartNanos;
        rejection = null;
      }
      repeat = refreshAgain || stale;
      if (!stale) {
        waiters.removeAll(served);
      }
    }
    if (failure != null) {
      if (failure instanceof MillraceException e && RequestDriver.isPermanent(e)) {
        rejection = new Rejection(e, Ticks.now());
      }
      LOG.debug("Metadata refresh failed: {}", failure.getMessage());
      served.forEach(w -> w.completeExceptionally(failure));
    } else if (!stale) {

      served.forEach(w -> w.complete(view));
    }
    listeners.forEach(Runnable::run);
    if (repeat) {
      start(null, !stale);
    }
  }

  /** Updates the cache. Returns false if the response is older than the cache. */
  private boolean apply(MetadataResponse response, Set<String> requested) {
    Map<Integer, BrokerAddress> brokers = new HashMap<>();
    for (BrokerInfo broker : response.getBrokersList()) {
      brokers.put(broker.getId(), new BrokerAddress(broker.getHost(), broker.getPort()));
    }
    synchronized (lock) {
      long index = response.getContext().getMetadataIndex();
      if (index < view.index()) {
        LOG.debug("Ignoring metadata at index {}, which is older than {}", index, view.index());
        return false;
      }
      Map<String, TopicView> topics = new HashMap<>(view.topics());
      for (TopicInfo info : response.getTopicsList()) {
        if (info.hasError() && info.getError().getCode() != 0) {
          if (info.getError().getCode() == ErrorCode.UNKNOWN_TOPIC.number()) {
            topicUnknown(info.getName(), topics);
          } else if (info.getError().getCode() == ErrorCode.NOT_AUTHORIZED.number()) {
            // A cached topic stays, because it would otherwise be reported as deleted.
            var denial = new BrokerErrorException(info.getError(), 0).toPublic();
            deniedTopics.put(info.getName(), new Rejection(denial, lastStartNanos));
          }
        } else {
          deniedTopics.remove(info.getName());
          reportedUnknownNanos.remove(info.getName());
          topics.put(info.getName(), TopicView.of(info, view.topic(info.getName())));
        }
      }
      Set<String> returned = new HashSet<>();
      response.getTopicsList().forEach(t -> returned.add(t.getName()));
      requested.stream().filter(t -> !returned.contains(t)).forEach(t -> topicUnknown(t, topics));
      view =
          new ClusterView(
              index, Map.copyOf(brokers), Map.copyOf(topics), response.getMetadataLeader());
    }
    connections.retain(picker.all());
    return true;
  }

  private void topicUnknown(String topic, Map<String, TopicView> topics) {
    topics.remove(topic);
    reportedUnknownNanos.put(topic, Ticks.now());
  }

  /** Applies the leader named in an error response, unless the hint is empty or stale. */
  public void leaderHint(
      String topic, @Nullable ByteString topicId, int partition, LeaderHint hint) {
    synchronized (lock) {
      TopicView known = view.topic(topic);
      if (hint.getBrokerId() == TopicView.NO_LEADER
          || known == null
          || !known.id().equals(topicId)
          || partition >= known.partitions()
          || hint.getTerm() < known.term(partition)
          || hint.getTerm() == known.term(partition)
              && hint.getBrokerId() == known.leader(partition)) {
        return;
      }

      Map<String, TopicView> topics = new HashMap<>(view.topics());
      topics.put(topic, known.withLeader(partition, hint.getBrokerId(), hint.getTerm()));
      view = new ClusterView(view.index(), view.brokers(), Map.copyOf(topics), view.coordinator());
    }
    listeners.forEach(Runnable::run);
  }

  /** Applies the coordinator named in an error response, unless the hint is empty. */
  public void coordinatorHint(LeaderHint hint) {
    synchronized (lock) {
      if (hint.getBrokerId() == TopicView.NO_LEADER || hint.getBrokerId() == view.coordinator()) {
        return;
      }

      view = new ClusterView(view.index(), view.brokers(), view.topics(), hint.getBrokerId());
    }
    listeners.forEach(Runnable::run);
  }

  /** Caches a topic that this client has just created or altered. */
  public void updateTopic(TopicInfo info) {
    synchronized (lock) {
      Map<String, TopicView> topics = new HashMap<>(view.topics());
      topics.put(info.getName(), TopicView.of(info, view.topic(info.getName())));
      reportedUnknownNanos.remove(info.getName());
      view = new ClusterView(view.index(), view.brokers(), Map.copyOf(topics), view.coordinator());
    }
    listeners.forEach(Runnable::run);
  }

  /**
   * Requires later responses to reflect at least this index (read-your-writes, monotonic reads).
   */
  public void advanceIndex(long index) {
    synchronized (lock) {
      if (index > view.index()) {
        view = new ClusterView(index, view.brokers(), view.topics(), view.coordinator());
      }
    }
  }

  /**
   * Blocks until the topic is known. Must not be called on the event loop.
   *
   * @throws UnknownTopicException if the topic does not exist
   */
  public TopicView awaitTopic(String topic, long timeoutMillis) throws InterruptedException {
    long start = Ticks.now();

    while (true) {
      track(topic);
      TopicView known = view.topic(topic);
      if (known != null) {
        return known;
      }
      MillraceException error = topicError(topic, start);
      if (error != null) {
        throw error;
      }
      long left = timeoutMillis - TimeUnit.NANOSECONDS.toMillis(Ticks.now() - start);
      if (left <= 0) {
        throw new UnreachableException(
            "no metadata for topic '" + topic + "' after " + timeoutMillis + " ms", failures());
      }
      // The current broker may be isolated and unaware of a new topic.
      picker.openMore();
      try {
        refresh().get(Math.min(left, WAIT_SLICE_MILLIS), TimeUnit.MILLISECONDS);
      } catch (ExecutionException e) {
        if (closed) {
          throw closedError();
        }
        LOG.debug(
            "Failed to fetch metadata for topic {}: {}",
            topic,
            requireNonNull(e.getCause()).getMessage());
      } catch (TimeoutException e) {
        LOG.trace("Still waiting for metadata of topic {}", topic);
      }
    }
  }

  private void schedulePeriodic() {
    double maxAgeMillis = config.metadataMaxAgeMillis() * (1 - AGE_JITTER * Math.random());
    connections.schedule(
        () -> {
          if (view != ClusterView.EMPTY) {
            start(null, false);
          }
          schedulePeriodic();
        },
        TimeUnit.MILLISECONDS.toNanos((long) maxAgeMillis));
  }

  public void close() {
    List<CompletableFuture<ClusterView>> left;
    synchronized (lock) {
      closed = true;
      left = waiters;
      waiters = new ArrayList<>();
    }
    left.forEach(w -> w.completeExceptionally(closedError()));
  }

  private MillraceException closedError() {
    return errors.closedError("the client is closed", Outcome.NOT_DONE);
  }
}
