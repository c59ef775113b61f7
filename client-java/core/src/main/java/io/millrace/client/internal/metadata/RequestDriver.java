package io.millrace.client.internal.metadata;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.client.errors.UnreachableException;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.network.ClientSettings;
import io.millrace.client.internal.network.Connections;
import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.FatalErrorHandler;
import io.millrace.client.internal.util.Futures;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.RequestContext;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends a request to any broker, the group coordinator or a partition leader, and retries it until
 * it succeeds, fails permanently or reaches its deadline. Produce, fetch and heartbeat requests
 * have their own scheduling and do not use this class.
 *
 * <p>All targets share one policy:
 *
 * <ul>
 *   <li>Only retriable errors are retried, with exponential backoff or the broker's throttle time.
 *   <li>A non-idempotent request is retried only while it is certain that no broker applied it.
 *   <li>Attempts have a short timeout, because an unresponsive broker may have been replaced. It
 *       doubles whenever the broker itself reports a timeout: each retry is appended to the end of
 *       the same slow Raft log and would never finish otherwise.
 *   <li>The outcome of the final error covers all attempts.
 * </ul>
 *
 * <p>Calls may be started from any thread. They run and complete on the event loop.
 */
public final class RequestDriver {

  private static final Logger LOG = LoggerFactory.getLogger(RequestDriver.class);

  private static final Backoff BACKOFF = new Backoff(20, 500);
  private static final long LEADER_ATTEMPT_MILLIS = 2_000;
  private static final long ANY_BROKER_ATTEMPT_MILLIS = 500;
  private static final int MAX_ROUND_DOUBLINGS = 3;
  private static final int MAX_TIMEOUT_DOUBLINGS = 10;

  /** Builds the message of one attempt around its request context. */
  public interface Request extends Function<RequestContext, Message> {}

  /**
   * Groups partition calls into requests. A broker responds only when all partitions of a request
   * are done, so slow partitions are kept apart.
   */
  private record BatchKey(
      PartitionCall.Format<?, ?, ?> format,
      int leader,
      BrokerAddress address,
      int brokerTimeouts) {}

  private final ClientSettings config;
  private final Connections connections;
  private final MetadataCache metadata;
  private final BrokerPicker picker;
  private final FatalErrorHandler errors;
  private final Set<Call<?>> active = ConcurrentHashMap.newKeySet();
  private final Map<BatchKey, List<PartitionCall<?, ?>>> batches = new HashMap<>();
  private volatile boolean closed;

  RequestDriver(
      ClientSettings config,
      Connections connections,
      MetadataCache metadata,
      BrokerPicker picker,
      FatalErrorHandler errors) {
    this.config = config;
    this.connections = connections;
    this.metadata = metadata;
    this.picker = picker;
    this.errors = errors;
  }

  /**
   * Tries the brokers in turn. Fails with {@link UnreachableException} if none responds.
   *
   * <p>Later requests carry the metadata index of the response, and a broker that is behind it
   * rejects them. Otherwise, one call could find a topic on one broker, and the next call could
   * miss it on another.
   *
   * @param converter computes the result; a {@link MillraceException} from it fails the attempt
   */
  public <R extends Message, T> CompletableFuture<T> toAnyBroker(
      Api<R> api, Deadline deadline, Request request, Function<R, T> converter) {
    metadata.discoverBrokers();
    return start(new AnyBrokerCall<>(api, deadline, request, converter));
  }

  /** Sends a request to the group coordinator, which is the metadata leader. */
  public <R extends Message> CompletableFuture<R> toCoordinator(
      Api<R> api, Deadline deadline, Request request) {
    return start(
        new Call<R>(api.kind().name(), api.effect(), deadline) {
          @Override
          void attempt(RequestDriver driver) {
            int broker = metadata.view().coordinator();
            BrokerAddress address = metadata.view().broker(broker);
            if (address == null) {
              MillraceException rejection = metadata.rejectionSince(deadline.startNanos());
              failed(
                  rejection != null
                      ? rejection
                      : new MillraceException(
                          ErrorCode.NOT_READY, "no group coordinator is known"));
            } else {
              long timeout = attemptMillis(this, LEADER_ATTEMPT_MILLIS);
              send(broker, address, api, request, timeout, r -> succeed(this, r), this::failed);
            }
          }

          private void failed(MillraceException error) {
            if (error instanceof BrokerErrorException e && e.leaderOrNull() != null) {
              metadata.coordinatorHint(e.leaderOrNull());
            }
            metadata.refreshSoon();
            retryOrFail(this, error);
          }
        });
  }

  /**
   * Sends a request to one broker without retries, so that a stopped broker is reported at once.
   */
  public <R extends Message> CompletableFuture<R> toBroker(
      int broker, BrokerAddress address, Api<R> api, Deadline deadline, Request request) {
    return start(
        new Call<R>(api.kind().name(), api.effect(), deadline) {
          @Override
          void attempt(RequestDriver driver) {
            long timeout = Math.max(1, deadline.remainingMillis());
            send(broker, address, api, request, timeout, r -> succeed(this, r), this::failed);
          }

          private void failed(MillraceException error) {
            metadata.refreshSoon(); // The broker's address may have changed.
            fail(this, error);
          }
        });
  }

  /**
   * Sends a request to the leaders of the given partitions and returns a future for each partition.
   *
   * @param entries builds the request entry for a partition and its topic id
   */
  public <E, T> Map<TopicPartition, CompletableFuture<T>> toLeaders(
      PartitionCall.Format<E, ?, T> format,
      Collection<TopicPartition> partitions,
      Deadline deadline,
      BiFunction<TopicPartition, ByteString, E> entries) {
    Map<TopicPartition, CompletableFuture<T>> results = new LinkedHashMap<>();
    List<Call<T>> calls = new ArrayList<>();
    for (TopicPartition target : new LinkedHashSet<>(partitions)) {
      Checks.topicName(target.topic());
      Call<T> call =
          new PartitionCall<E, T>(format, target, null, deadline) {
            @Override
            protected E entry(ByteString id) {
              return entries.apply(target, id);
            }
          };
      calls.add(call);
      results.put(target, call.result);
    }
    submit(calls);
    return results;
  }

  /** Like {@link #toLeaders}, for one partition. {@code entry} receives the topic id. */
  public <E, T> CompletableFuture<T> toLeader(
      PartitionCall.Format<E, ?, T> format,
      TopicPartition partition,
      Deadline deadline,
      Function<ByteString, E> entry) {
    var results = toLeaders(format, List.of(partition), deadline, (same, id) -> entry.apply(id));
    return requireNonNull(results.get(partition));
  }

  /**
   * Retries an idempotent sequence of requests as a whole. The steps must use the same deadline.
   */
  public <T> CompletableFuture<T> repeat(
      String description, Deadline deadline, Supplier<CompletableFuture<T>> steps) {
    return start(
        new Call<T>(description, Api.Effect.IDEMPOTENT, deadline) {
          @Override
          void attempt(RequestDriver driver) {
            steps.get().whenCompleteAsync(this::completed, connections::execute);
          }

          private void completed(T value, Throwable failure) {
            if (failure == null) {
              succeed(this, value);
            } else if (Futures.unwrap(failure) instanceof MillraceException error) {
              retryOrFail(this, error);
            } else {
              errors.fatal(Futures.unwrap(failure));
            }
          }
        });
  }

  /**
   * Starts calls that receive their results through the hooks of {@link Call}.
   *
   * <p>After a close, these calls fail on the calling thread, but no others do. The caller may hold
   * its consumer's lock, and the hook of another call takes the lock of another consumer. Two
   * callers that failed each other's calls would deadlock.
   */
  public void submit(List<? extends Call<?>> calls) {
    active.addAll(calls);
    connections.execute(() -> calls.forEach(this::attempt));
    if (closed) {
      calls.forEach(this::failClosed);
    }
  }

  /** Fails all calls, including later ones. Called after the event loop has terminated. */
  public void close() {
    closed = true;
    active.forEach(this::failClosed);
  }

  /** Returns true for a rejection that every later attempt would receive as well. */
  public static boolean isPermanent(MillraceException error) {
    return !error.retriable() && error.outcome() == Outcome.NOT_DONE;
  }

  private <T> CompletableFuture<T> start(Call<T> call) {
    submit(List.of(call));
    return call.result;
  }

  private void attempt(Call<?> call) {
    if (!call.isWanted()) {
      active.remove(call);
      call.onAbandoned();
    } else if (call.deadline.remainingMillis() == 0) {
      fail(call, call.timeoutError());
    } else {
      call.attempt(this);
    }
  }

  private long attemptMillis(Call<?> call, long baseMillis) {
    long remaining = Math.max(1, call.deadline.remainingMillis());
    if (call.effect == Api.Effect.NON_IDEMPOTENT) {
      return remaining;
    }
    long limit =
        Math.max(
            baseMillis,
            call.deadline.equals(Deadline.NONE) ? config.requestTimeoutMillis() : remaining);
    long doubled = baseMillis << Math.min(call.brokerTimeouts, MAX_TIMEOUT_DOUBLINGS);
    return Math.min(remaining, Math.min(limit, doubled));
  }

  private <R extends Message> void send(
      int broker,
      BrokerAddress address,
      Api<R> api,
      Request request,
      long timeoutMillis,
      Consumer<R> onResponse,
      Consumer<MillraceException> onFailure) {
    ResponseHandler<R> handler =
        ResponseHandler.of((response, payload) -> onResponse.accept(response), onFailure);
    Message header = request.apply(metadata.context(timeoutMillis));
    connections.send(address, broker, api, header, null, timeoutMillis, handler);
  }

  private void retryOrFail(Call<?> call, MillraceException error) {
    recordOutcome(call, error);
    if (!call.isRetriable(error)) {
      fail(call, error);
      return;
    }
    LOG.debug("Retrying {}: {}", call.description, error.getMessage());
    // If the deadline interrupted this attempt, the previous error is more informative.
    if (call.lastError == null || call.deadline.remainingMillis() > 1) {
      call.lastError = error;
    }
    boolean slow =
        error instanceof BrokerErrorException && error.code() == ErrorCode.REQUEST_TIMEOUT;
    call.brokerTimeouts = slow ? call.brokerTimeouts + 1 : 0;
    backOff(call, error instanceof BrokerErrorException e ? e.throttleMillis() : 0);
  }

  private static void recordOutcome(Call<?> call, MillraceException error) {
    call.maybeApplied |= call.effect != Api.Effect.NONE && error.outcome() == Outcome.UNKNOWN;
  }

  private void backOff(Call<?> call, int throttleMillis) {
    long delay =
        Math.max(BACKOFF.nanos(call.retries++), TimeUnit.MILLISECONDS.toNanos(throttleMillis));
    long remaining = TimeUnit.MILLISECONDS.toNanos(call.deadline.remainingMillis());
    connections.schedule(() -> attempt(call), Math.min(delay, remaining));
  }

  private <T> void succeed(Call<T> call, T value) {
    if (active.remove(call)) {
      call.onSuccess(value);
    }
  }

  private void fail(Call<?> call, MillraceException error) {
    if (call.maybeApplied && error.outcome() != Outcome.UNKNOWN) {
      error =
          BrokerErrorException.toPublic(
              error.code(), error.text(), Outcome.UNKNOWN, error.getCause());
    } else if (error instanceof BrokerErrorException e) {
      error = e.toPublic();
    }
    if (active.remove(call)) {
      call.onFailure(error);
    }
  }

  private void failClosed(Call<?> call) {
    // A fatal error may have interrupted the handling of a successful response.
    boolean unknown = call.maybeApplied || (errors.hasFailed() && call.effect != Api.Effect.NONE);
    fail(
        call,
        errors.closedError("the client is closed", unknown ? Outcome.UNKNOWN : Outcome.NOT_DONE));
  }

  /** Adds a call to the next request to its partition's leader, or retries if none is known. */
  void route(PartitionCall<?, ?> call) {
    TopicPartition partition = call.partition;
    metadata.track(partition.topic());
    ClusterView view = metadata.view();
    TopicView topic = view.topic(partition.topic());
    if (call.requiredTopicId == null) {
      MillraceException error =
          topic == null
              ? metadata.topicError(partition.topic(), call.deadline.startNanos())
              : metadata.partitionError(partition, call.deadline.startNanos());
      if (error != null) {
        fail(call, error);
        return;
      }
    }
    boolean known =
        topic != null && (call.requiredTopicId == null || call.requiredTopicId.equals(topic.id()));
    int leader = known ? requireNonNull(topic).leader(partition.partition()) : TopicView.NO_LEADER;
    if (view.broker(leader) == null) {
      String brokers = known ? "" : "; brokers: " + metadata.failures();
      partitionFailed(
          call,
          new MillraceException(
              ErrorCode.NOT_READY, "no leader of " + partition + " is known" + brokers));
      return;
    }
    call.topicId = requireNonNull(topic).id();
    BatchKey key =
        new BatchKey(call.format, leader, requireNonNull(view.broker(leader)), call.brokerTimeouts);
    if (!batches.containsKey(key)) {
      batches.put(key, new ArrayList<>());
      connections.execute(() -> sendBatch(key, call.format));
    }
    batches.get(key).add(call);
  }

  private <E, R extends Message, T> void sendBatch(
      BatchKey key, PartitionCall.Format<E, R, T> format) {
    @SuppressWarnings("unchecked") // The format is part of the key.
    List<PartitionCall<E, T>> calls = (List<PartitionCall<E, T>>) (List<?>) batches.remove(key);
    List<E> entries = new ArrayList<>();
    long timeout = Long.MAX_VALUE;
    for (PartitionCall<E, T> call : requireNonNull(calls)) {
      entries.add(call.entry(call.topicId));
      timeout = Math.min(timeout, attemptMillis(call, LEADER_ATTEMPT_MILLIS));
    }
    send(
        key.leader(),
        key.address(),
        format.api(),
        context -> format.request().apply(context, entries),
        timeout,
        response -> completeBatch(calls, format.results().apply(response)),
        error -> calls.forEach(call -> partitionFailed(call, error)));
  }

  private <E, T> void completeBatch(List<PartitionCall<E, T>> calls, List<T> results) {
    for (int i = 0; i < calls.size(); i++) {
      PartitionCall<E, T> call = calls.get(i);
      if (i >= results.size()) {
        partitionFailed(
            call, new MillraceException(ErrorCode.OUTCOME_UNKNOWN, "incomplete response"));
        continue;
      }
      ErrorInfo error = call.format.error().apply(results.get(i));
      if (error.getCode() == 0) {
        succeed(call, results.get(i));
      } else {
        metadata.leaderHint(
            call.partition.topic(), call.topicId, call.partition.partition(), error.getLeader());
        partitionFailed(call, new BrokerErrorException(error, 0));
      }
    }
  }

  private void partitionFailed(PartitionCall<?, ?> call, MillraceException error) {
    metadata.refreshSoon();
    retryOrFail(call, error);
  }

  /**
   * Moves to the next broker at once after a network error, and backs off after each full round. A
   * failed authentication starts a last round, because only one broker's certificate may be bad.
   */
  private final class AnyBrokerCall<R extends Message, T> extends Call<T> {
    private final Api<R> api;
    private final Request request;
    private final Function<R, T> converter;
    private final Set<BrokerAddress> tried = new HashSet<>();
    private final Map<String, String> networkErrors = new HashMap<>();

    /** The error to report unless another broker responds, or null. */
    private @Nullable MillraceException authenticationError;

    AnyBrokerCall(Api<R> api, Deadline deadline, Request request, Function<R, T> converter) {
      super(api.kind().name(), api.effect(), deadline);
      this.api = api;
      this.request = request;
      this.converter = converter;
    }

    @Override
    void attempt(RequestDriver driver) {
      BrokerAddress address = picker.next(tried);
      if (address == null && authenticationError != null) {
        fail(this, authenticationError);
        return;
      }
      if (address == null) {
        tried.clear();
        backOff(this, 0);
        return;
      }
      tried.add(address);
      long baseMillis =
          authenticationError != null
              ? config.connectTimeoutMillis()
              : ANY_BROKER_ATTEMPT_MILLIS << Math.min(retries, MAX_ROUND_DOUBLINGS);
      long timeout = attemptMillis(this, baseMillis);
      send(0, address, api, request, timeout, this::convert, error -> failed(address, error));
    }

    private void convert(R response) {
      authenticationError = null;
      metadata.advanceIndex(Api.contextOf(response).getMetadataIndex());
      try {
        succeed(this, converter.apply(response));
      } catch (MillraceException e) {
        retryOrFail(this, e);
      }
    }

    private void failed(BrokerAddress address, MillraceException error) {
      recordOutcome(this, error);
      if (error.code() == ErrorCode.UNAUTHENTICATED) {
        if (authenticationError == null) {
          authenticationError = error;
          tried.retainAll(Set.of(address));
        }
        RequestDriver.this.attempt(this);
      } else if (error instanceof BrokerErrorException || !isRetriable(error)) {
        authenticationError = null;
        retryOrFail(this, error);
      } else {
        networkErrors.put(address.toString(), error.text().replace(address + ": ", ""));
        RequestDriver.this.attempt(this);
      }
    }

    @Override
    MillraceException timeoutError() {
      if (authenticationError != null) {
        return authenticationError;
      }
      String summary =
          "no broker responded to " + description + " within " + deadline.timeoutMillis() + " ms";
      return lastError != null ? lastError : new UnreachableException(summary, networkErrors);
    }
  }
}
