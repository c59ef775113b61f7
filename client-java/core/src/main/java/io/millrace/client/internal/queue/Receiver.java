package io.millrace.client.internal.queue;

import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.fetch.Fetcher;
import io.millrace.client.internal.group.GroupErrors;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.message.AcquiredRange;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueuePriority;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.protocol.message.QueueReceiveResponse;
import io.millrace.protocol.queue.PriorityTurns;
import io.millrace.protocol.queue.PriorityTurns.Turn;
import io.netty.buffer.ByteBuf;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Leases records from the leaders of a queue's partitions. Each request reserves its credit until
 * the response arrives, so the prefetch limit is exact.
 *
 * <p>With one leader, long polls carry the credit. With several, credit must not wait at an idle
 * leader while another has records, nor go to a leader while another has more urgent ones. So the
 * receiver remembers the highest priority that is ready at each leader. It gives credit to the
 * leaders whose priority has its {@linkplain PriorityTurns turn}, and watches all leaders for
 * higher priorities with long polls that carry no credit:
 *
 * <pre>
 * leader 1 has low records     is watched for normal and high ones
 * leader 2 has nothing         is watched for any record
 * leader 3 has high records    gets the credit, for as long as it has them
 * </pre>
 *
 * <p>Confined to the event loop, except for {@link #sendSoon}, {@link #isIdle} and {@link
 * #lastError}.
 */
final class Receiver {

  /** In containers, every process may have the id 1, so only the host name tells them apart. */
  private static final String PROCESS =
      ProcessHandle.current().pid()
          + Optional.ofNullable(System.getenv("HOSTNAME")).map(host -> "@" + host).orElse("");

  private static final Backoff BACKOFF = new Backoff(20, 500);
  private static final int WAIT_MILLIS = 2_000;
  private static final int TIMEOUT_MILLIS = WAIT_MILLIS + 3_000;
  private static final int MAX_DECOMPRESSED_BYTES = 64 << 20;
  private static final long ISOLATION_NANOS = TimeUnit.SECONDS.toNanos(2);

  /** After this time without a response, the other leaders no longer wait for one. */
  private static final long OVERDUE_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

  /** The credit is split in two, so that one half is refilled while the other is processed. */
  static final int PIPELINE_DEPTH = 2;

  /** See {@link Source#pollOrder}. */
  static final long STICKY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  record Route(int leader, List<Integer> partitions) {}

  /** Partitions that are polled with one request. */
  static final class Source {
    final Route route;

    /** The highest priority that is ready. A new source is asked before lower ones are served. */
    QueuePriority ready = QueuePriority.PRIORITY_HIGH;

    /** The priorities for which a poll without credit is waiting. */
    final Set<QueuePriority> watched = EnumSet.noneOf(QueuePriority.class);

    int leasingRequests;
    long lastPollNanos;
    long stickyUntilNanos;
    int failures;
    boolean backingOff;
    volatile @Nullable MillraceException error;

    Source(Route route) {
      this.route = route;
    }

    /**
     * Orders sources for the next credit. The receiver sticks to one for a short time, and then the
     * least recently polled one follows. An ack and the next lease share a Raft entry only in the
     * same partition, so changing leaders after every record would double the entries at a prefetch
     * of 1.
     */
    static Comparator<Source> pollOrder(long nowNanos) {
      return Comparator.<Source, Boolean>comparing(source -> nowNanos >= source.stickyUntilNanos)
          .thenComparingLong(source -> source.lastPollNanos);
    }

    void polledAt(long nowNanos) {
      lastPollNanos = nowNanos;
      if (nowNanos >= stickyUntilNanos) {
        stickyUntilNanos = nowNanos + STICKY_NANOS;
      }
    }

    boolean isOverdue() {
      return leasingRequests > 0 && Ticks.now() - lastPollNanos > OVERDUE_NANOS;
    }
  }

  private final String consumerName;
  private final ClientContext context;
  private final MetadataCache metadata;
  private final QueueSession session;
  private final QueueInfo queue;
  private final Settler settler;
  private final long startNanos = Ticks.now();
  private final Map<Route, Source> sources = new ConcurrentHashMap<>();

  /** The requests in flight that carry credit. */
  private final Set<Poll> leasing = ConcurrentHashMap.newKeySet();

  private final PriorityTurns turns = new PriorityTurns();
  private final AtomicBoolean scheduled = new AtomicBoolean();

  /**
   * One unavailable partition fails a whole request, so an error causes separate polls for a while.
   */
  private long isolateUntilNanos;

  private boolean stopped;

  Receiver(ClientContext context, QueueSession session, QueueInfo queue, Settler settler) {
    this.context = context;
    // The broker accepts 256 characters.
    consumerName = "%.128s/%.127s".formatted(context.config().clientId(), PROCESS);
    this.metadata = context.metadata();
    this.session = session;
    this.queue = queue;
    this.settler = settler;
  }

  void sendSoon() {
    if (!scheduled.getAndSet(true)) {
      context.schedule(
          () -> {
            scheduled.set(false);
            send();
          },
          0);
    }
  }

  /** Sends the requests that the credit allows. */
  private void send() {
    if (stopped || session.source.isClosing()) {
      return;
    }
    List<Source> inTurn = updateSources();
    if (inTurn.size() == 1) {
      leaseFromOnly(inTurn.get(0));
    } else {
      leaseByPriority(inTurn);
      inTurn.forEach(this::watch);
    }
  }

  private void leaseFromOnly(Source source) {
    int credit =
        session.source.credit(requested(poll -> true), requested(poll -> poll.source == source));
    while (credit > 0 && !source.backingOff && source.leasingRequests < PIPELINE_DEPTH) {
      int records = Math.min(credit, session.source.recordsPerRequest());
      send(source, QueuePriority.PRIORITY_NONE, records, true, Set.of());
      credit -= records;
    }
  }

  private void leaseByPriority(List<Source> inTurn) {
    int credit =
        session.source.credit(requested(poll -> true), requested(poll -> !poll.source.isOverdue()));
    while (credit > 0) {
      Set<QueuePriority> ready = EnumSet.noneOf(QueuePriority.class);
      inTurn.stream().filter(source -> !source.isOverdue()).forEach(each -> ready.add(each.ready));
      ready.remove(QueuePriority.PRIORITY_NONE);
      if (ready.isEmpty()) {
        return;
      }
      Turn turn = turns.peek(ready, Math.min(credit, session.source.recordsPerRequest()));
      Optional<Source> next =
          inTurn.stream()
              .filter(source -> source.ready == turn.priority() && source.leasingRequests == 0)
              .findFirst();
      if (next.isEmpty()) {
        return;
      }
      if (send(next.get(), turn.priority(), turn.maxRecords(), false, ready)) {
        credit -= turn.maxRecords();
      }
    }
  }

  private int requested(Predicate<Poll> filter) {
    return leasing.stream().filter(filter).mapToInt(poll -> poll.request.getMaxRecords()).sum();
  }

  /** Asks to be told when the source has a higher priority than it had at its last response. */
  private void watch(Source source) {
    QueuePriority higher = QueuePriority.forNumber(source.ready.getNumber() + 1);
    boolean idle = source.leasingRequests == 0 && !source.backingOff;
    if (idle && higher != null && !source.watched.contains(higher)) {
      send(source, higher, 0, true, Set.of());
    }
  }

  /** Follows leader changes, and returns the sources in the order in which they get credit. */
  private List<Source> updateSources() {
    TopicView topic = metadata.view().topic(queue.getTopic());
    boolean isolate = Ticks.now() < isolateUntilNanos;
    Map<Integer, Route> routes = new HashMap<>();
    for (int p = 0; p < (topic == null ? 1 : topic.partitions()); p++) {
      int leader = topic == null ? TopicView.NO_LEADER : topic.leader(p);
      routes
          .computeIfAbsent(isolate ? p : leader, key -> new Route(leader, new ArrayList<>()))
          .partitions()
          .add(p);
    }
    sources.keySet().retainAll(Set.copyOf(routes.values()));
    return routes.values().stream()
        .map(route -> sources.computeIfAbsent(route, Source::new))
        .sorted(Source.pollOrder(Ticks.now()))
        .toList();
  }

  /**
   * Sends a request, or returns false if the source has no leader.
   *
   * @param competing the priorities from which this request's was chosen, if there was a choice
   */
  private boolean send(
      Source source,
      QueuePriority minPriority,
      int records,
      boolean longPoll,
      Set<QueuePriority> competing) {
    int leader = source.route.leader();
    BrokerAddress address = metadata.view().broker(leader);
    if (address == null) {
      awaitLeader(source);
      return false;
    }
    QueueSource.RetryLimit retries = session.source.retryLimit();
    int waitMillis = (int) Math.min(WAIT_MILLIS, retries.millis());
    QueueReceiveRequest request =
        QueueReceiveRequest.newBuilder()
            .setContext(metadata.context(TIMEOUT_MILLIS))
            .setQueue(queue.getName())
            .setQueueId(queue.getId())
            .addAllPartitions(source.route.partitions())
            .setConsumer(consumerName)
            .setLease(UUID.randomUUID().getLeastSignificantBits())
            .setMaxRecords(records)
            .setMinPriority(minPriority)
            .setMaxRedeliveries(retries.records())
            // After an error, a prompt response shows that the leader is back.
            .setMaxWaitMillis(longPoll && source.error == null ? waitMillis : 0)
            .build();
    Poll poll = new Poll(source, request, competing);
    if (records == 0) {
      source.watched.add(minPriority);
    } else {
      source.leasingRequests++;
      source.polledAt(Ticks.now());
      leasing.add(poll);
    }
    context
        .connections()
        .send(address, leader, Api.QUEUE_RECEIVE, request, null, TIMEOUT_MILLIS, poll);
    return true;
  }

  private void awaitLeader(Source source) {
    metadata.track(queue.getTopic());
    String message =
        "no leader of %s %s is known".formatted(queue.getTopic(), source.route.partitions());
    backOff(source, new MillraceException(ErrorCode.NOT_READY, message));
    MillraceException error = metadata.topicError(queue.getTopic(), startNanos);
    if (error instanceof UnknownTopicException) {
      stop(
          new MillraceException(
              ErrorCode.UNKNOWN_QUEUE, "queue " + queue.getName() + " was deleted with its topic"));
    } else if (error != null && GroupErrors.isFatal(error)) {
      stop(error);
    }
  }

  /** Reports only the first error, because each report may start a new receiver. */
  private void stop(MillraceException error) {
    if (!stopped) {
      stopped = true;
      session.onReceiverStopped(error);
    }
  }

  private void backOff(Source source, MillraceException error) {
    source.error = error;
    source.backingOff = true;
    source.ready = QueuePriority.PRIORITY_NONE; // A leader that hangs must not get credit again.
    metadata.refreshSoon();
    context.schedule(
        () -> {
          source.backingOff = false;
          send();
        },
        BACKOFF.nanos(source.failures++));
  }

  /** Ends the requests that could still lease records. */
  void cancel() {
    leasing.forEach(poll -> settler.cancel(poll.request));
  }

  boolean isIdle() {
    return leasing.isEmpty();
  }

  Optional<MillraceException> lastError() {
    return sources.values().stream().map(source -> source.error).filter(Objects::nonNull).findAny();
  }

  private final class Poll implements ResponseHandler<QueueReceiveResponse> {
    private final Source source;
    private final QueueReceiveRequest request;
    private final Set<QueuePriority> competing;

    Poll(Source source, QueueReceiveRequest request, Set<QueuePriority> competing) {
      this.competing = competing;
      this.source = source;
      this.request = request;
    }

    @Override
    public void onResponse(QueueReceiveResponse response, ByteBuf payload) {
      source.failures = 0;
      source.error = null;
      source.ready = response.getReadyPriority();
      if (response.getContext().getMetadataIndex() > request.getContext().getMetadataIndex()) {
        metadata.refreshSoon(); // The topic may have grown.
      }
      try {
        if (response.getAcquiredCount() > 0) {
          List<Delivery> deliveries = decode(response, payload);
          turns.delivered(request.getMinPriority(), deliveries.size(), competing);
          if (stopped || !session.source.add(deliveries, response)) {
            settler.cancel(request);
          }
        }
      } catch (InvalidBatchException e) {
        session.source.log.warn(
            "cannot decode a batch; its records return when their lease expires", e);
      } catch (MillraceException missingCodec) {
        settler.cancel(request);
        stop(missingCodec);
      }
      finish();
    }

    private List<Delivery> decode(QueueReceiveResponse response, ByteBuf payload)
        throws InvalidBatchException {
      var ranges = new TreeMap<Long, AcquiredRange>();
      for (AcquiredRange acquired : response.getAcquiredList()) {
        ranges.put(acquired.getRange().getFirst(), acquired);
      }
      var partition = new TopicPartition(queue.getTopic(), response.getPartition());
      List<Delivery> deliveries = new ArrayList<>();
      for (ByteBuffer batch : BatchReader.split(payload.nioBuffer())) {
        for (RecordView view : BatchReader.records(batch, MAX_DECOMPRESSED_BYTES)) {
          deliveries.add(
              new Delivery(
                  Fetcher.toConsumerRecord(partition, view),
                  request.getLease(),
                  ranges.floorEntry(view.offset()).getValue(),
                  response.getPriority(),
                  response.getLastAttempt()));
        }
      }
      return deliveries;
    }

    @Override
    public void onFailure(MillraceException failure) {
      MillraceException error = failure;
      if (failure instanceof BrokerErrorException rejection) {
        error = rejection.toPublic();
        if (error.code() != ErrorCode.THROTTLED) {
          isolateUntilNanos = Ticks.now() + ISOLATION_NANOS;
        }
      }
      if (error.outcome() == Outcome.UNKNOWN && request.getMaxRecords() > 0) {
        settler.cancel(request);
      }
      backOff(source, error);
      if (GroupErrors.isFatal(error)) {
        stop(error);
      }
      finish();
    }

    private void finish() {
      if (leasing.remove(this)) {
        source.leasingRequests--;
      } else {
        source.watched.remove(request.getMinPriority());
      }
      session.onRequestFinished();
      send();
    }
  }
}
