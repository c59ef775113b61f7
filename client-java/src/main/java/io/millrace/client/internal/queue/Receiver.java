package io.millrace.client.internal.queue;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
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
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.message.AcquiredRange;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.protocol.message.QueueReceiveResponse;
import io.netty.buffer.ByteBuf;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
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

/**
 * Leases records from the leaders of a queue's partitions. Each request reserves its credit until
 * the response arrives, so the prefetch limit is exact.
 *
 * <p>With one leader, long polls carry the credit. With several, credit must not wait at an idle
 * leader while another has records. Idle leaders are therefore watched by long polls without
 * credit, and the leaders that report ready records get the credit in turn.
 *
 * <p>Confined to the event loop, except for {@link #isIdle} and {@link #lastError}.
 */
final class Receiver {

  private static final Backoff BACKOFF = new Backoff(20, 500);
  private static final int WAIT_MILLIS = 2_000;
  private static final int TIMEOUT_MILLIS = WAIT_MILLIS + 3_000;
  private static final int MAX_DECOMPRESSED_BYTES = 64 << 20;
  private static final long ISOLATION_NANOS = TimeUnit.SECONDS.toNanos(2);

  /** The credit is split in two, so that one half is refilled while the other is processed. */
  static final int PIPELINE_DEPTH = 2;

  private record Route(int leader, List<Integer> partitions) {}

  /** Partitions that are polled with one request. */
  private static final class Source {
    final Route route;
    boolean mayHaveRecords = true;
    int requests;
    long lastTurnNanos;
    int failures;
    boolean backingOff;
    volatile MillraceException error;

    Source(Route route) {
      this.route = route;
    }
  }

  private final ClientContext context;
  private final MetadataCache metadata;
  private final QueueSession session;
  private final QueueInfo queue;
  private final Settler settler;
  private final long startNanos = Ticks.now();
  private final Map<Route, Source> sources = new ConcurrentHashMap<>();

  /** The requests in flight that carry credit. */
  private final Set<QueueReceiveRequest> leasing = ConcurrentHashMap.newKeySet();

  /**
   * One unavailable partition fails a whole request, so an error causes separate polls for a while.
   */
  private long isolateUntilNanos;

  Receiver(ClientContext context, QueueSession session, QueueInfo queue, Settler settler) {
    this.context = context;
    this.metadata = context.metadata();
    this.session = session;
    this.queue = queue;
    this.settler = settler;
  }

  /** Sends the requests that the session's credit allows. */
  void send() {
    int credit = session.credit() - leasing.stream().mapToInt(r -> r.getMaxRecords()).sum();
    if (credit <= 0) {
      return;
    }
    List<Source> inTurn = updateSources();
    boolean alone = inTurn.size() == 1;
    for (Source source : inTurn) {
      while (credit > 0 && !source.backingOff && source.requests < (alone ? PIPELINE_DEPTH : 1)) {
        int records = alone || source.mayHaveRecords ? Math.min(credit, session.batchSize()) : 0;
        // After an error, a prompt response shows that the leader is back.
        boolean longPoll = (alone || records == 0) && source.error == null;
        credit -= send(source, records, longPoll ? WAIT_MILLIS : 0);
      }
    }
  }

  /** Follows leader changes, and returns the sources with the least recently polled one first. */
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
        .sorted(Comparator.comparingLong(source -> source.lastTurnNanos))
        .toList();
  }

  /** Returns the credit that is now reserved. */
  private int send(Source source, int records, int waitMillis) {
    int leader = source.route.leader();
    BrokerAddress address = metadata.view().broker(leader);
    if (address == null) {
      awaitLeader(source);
      return 0;
    }
    QueueReceiveRequest request =
        QueueReceiveRequest.newBuilder()
            .setContext(metadata.context(TIMEOUT_MILLIS))
            .setQueue(queue.getName())
            .setQueueId(queue.getId())
            .addAllPartitions(source.route.partitions())
            .setConsumer(context.config().clientId() + "/" + ProcessHandle.current().pid())
            .setLease(UUID.randomUUID().getLeastSignificantBits())
            .setMaxRecords(records)
            .setMaxWaitMillis(waitMillis)
            .build();
    source.requests++;
    source.lastTurnNanos = Ticks.now();
    if (records > 0) {
      leasing.add(request);
    }
    context
        .connections()
        .send(
            address,
            leader,
            Api.QUEUE_RECEIVE,
            request,
            null,
            TIMEOUT_MILLIS,
            new Poll(source, request));
    return records;
  }

  private void awaitLeader(Source source) {
    metadata.track(queue.getTopic());
    String message =
        "no leader of %s %s is known".formatted(queue.getTopic(), source.route.partitions());
    backOff(source, new MillraceException(ErrorCode.NOT_READY, message));
    MillraceException error = metadata.topicError(queue.getTopic(), startNanos);
    if (error instanceof UnknownTopicException) {
      session.fail(
          new MillraceException(
              ErrorCode.UNKNOWN_QUEUE, "queue " + queue.getName() + " was deleted with its topic"));
    } else if (error != null && GroupErrors.isFatal(error)) {
      session.fail(error);
    }
  }

  private void backOff(Source source, MillraceException error) {
    source.error = error;
    source.backingOff = true;
    source.mayHaveRecords = false; // A leader that hangs must not get credit again.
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
    leasing.forEach(settler::cancel);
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

    Poll(Source source, QueueReceiveRequest request) {
      this.source = source;
      this.request = request;
    }

    @Override
    public void onResponse(QueueReceiveResponse response, ByteBuf payload) {
      source.failures = 0;
      source.error = null;
      source.mayHaveRecords = response.getMoreReady();
      if (response.getContext().getMetadataIndex() > request.getContext().getMetadataIndex()) {
        metadata.refreshSoon(); // The topic may have grown.
      }
      try {
        if (response.getAcquiredCount() > 0 && !session.add(decode(response, payload))) {
          settler.cancel(request);
        }
      } catch (InvalidBatchException e) {
        session.warn("cannot decode a batch; its records return when their lease expires", e);
      } catch (MillraceException missingCodec) {
        settler.cancel(request);
        session.fail(missingCodec);
      }
      finish();
    }

    private List<Delivery> decode(QueueReceiveResponse response, ByteBuf payload)
        throws InvalidBatchException {
      var counts = new TreeMap<Long, Integer>();
      for (AcquiredRange acquired : response.getAcquiredList()) {
        counts.put(acquired.getRange().getFirst(), acquired.getDeliveryCount());
      }
      List<Delivery> deliveries = new ArrayList<>();
      for (ByteBuffer batch : BatchReader.split(payload.nioBuffer())) {
        for (RecordView view : BatchReader.records(batch, MAX_DECOMPRESSED_BYTES)) {
          var record =
              new ConsumerRecord<>(
                  queue.getTopic(),
                  response.getPartition(),
                  view.offset(),
                  view.timestamp(),
                  view.key(),
                  view.value(),
                  view.headers());
          int count = counts.floorEntry(view.offset()).getValue();
          deliveries.add(new Delivery(record, request.getLease(), count));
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
        session.fail(error);
      }
      finish();
    }

    private void finish() {
      source.requests--;
      leasing.remove(request);
      session.onRequestFinished();
      send();
    }
  }
}
