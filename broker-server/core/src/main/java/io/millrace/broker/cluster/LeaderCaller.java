package io.millrace.broker.cluster;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.peer.PeerClient;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.IntPredicate;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Sends requests from this broker to the leaders of partitions, or to the metadata leader. It finds
 * the leader, puts the partitions of one leader into one request, and retries as the {@link Policy}
 * allows. A leader on this broker is called directly, and one behind a failed link through a relay.
 *
 * <p>Thread-safe and non-blocking. Requests are built, and futures completed, on any thread.
 */
public final class LeaderCaller {
  static final int BACKOFF_MILLIS = 100;

  /** Keeps a request below the smallest frame limit, even with the longest commit metadata. */
  static final int PARTITIONS_PER_REQUEST = 64;

  /** Sends a request to another broker, like {@link PeerClient#callOrRelay}. */
  public interface Transport {
    CompletableFuture<Message> send(
        int broker, ApiKind kind, Message header, @Nullable ByteBuf payload, long timeoutMillis);
  }

  /**
   * A request with responses of type {@code R}.
   *
   * @param local handles the request if the leader is on this broker. It must not block.
   */
  public record Request<R extends Message>(
      ApiKind kind,
      Message header,
      @Nullable ByteBuffer payload,
      Supplier<CompletableFuture<R>> local) {

    /** Creates a request without a payload. */
    public static <Q extends Message, R extends Message> Request<R> of(
        ApiKind kind, Q header, Function<Q, CompletableFuture<R>> local) {
      return new Request<>(kind, header, null, () -> local.apply(header));
    }
  }

  /**
   * A kind of request that names several partitions, and has a result of type {@code T} for each.
   *
   * @param results returns a response's results, in the order of the request
   * @param error returns a result's error, whose code is 0 after a success
   * @param failed creates the result for a request that failed as a whole
   */
  public record Batched<R extends Message, T>(
      Function<List<PartitionKey>, Request<R>> request,
      Function<R, List<T>> results,
      Function<T, ErrorInfo> error,
      Function<ErrorInfo, T> failed) {}

  /**
   * When to give up.
   *
   * @param timeoutMillis how long one attempt waits for another broker. A request with a payload
   *     instead waits while its connection makes progress.
   * @param retryMillis how long after the first attempt another one may start
   * @param idempotent whether to retry after an unknown outcome too. Without it, only the last
   *     attempt can have had an effect, so its error describes the whole call.
   */
  public record Policy(long timeoutMillis, long retryMillis, boolean idempotent) {

    /** Retries a request that certainly had no effect, for long enough to cover an election. */
    public static final Policy AT_MOST_ONCE = new Policy(5000, 5000, false);

    /**
     * For a request that is harmless to repeat: also retries after a lost connection or leader. An
     * attempt that times out has used up the time for retries, so it is the last.
     */
    public static final Policy IDEMPOTENT = new Policy(5000, 5000, true);

    /** For a caller that checks its own state before it tries again. */
    public static Policy noRetry(long timeoutMillis) {
      return new Policy(timeoutMillis, 0, false);
    }
  }

  private static final PartitionKey METADATA = new PartitionKey(RaftGroupId.METADATA.topicId(), 0);

  private final int self;
  private final LeaderDirectory leaders;
  private final IntSupplier metadataLeader;
  private final IntPredicate hasRoute;
  private final Transport transport;
  private final Scheduler scheduler;

  /**
   * Creates a caller.
   *
   * @param metadataLeader returns a broker id, or 0 if the leader is unknown
   * @param hasRoute whether the transport seems to reach a broker
   */
  public LeaderCaller(
      int self,
      LeaderDirectory leaders,
      IntSupplier metadataLeader,
      IntPredicate hasRoute,
      Transport transport,
      Scheduler scheduler) {
    this.self = self;
    this.leaders = leaders;
    this.metadataLeader = metadataLeader;
    this.hasRoute = hasRoute;
    this.transport = transport;
    this.scheduler = scheduler;
  }

  /** Returns whether a partition seems to have a leader that this broker can reach. */
  public boolean isAvailable(PartitionKey partition) {
    int leader = leaderOf(partition);
    return leader != 0 && hasRoute.test(leader);
  }

  /** Like {@link #call}, for the metadata leader, which is every coordinator. */
  public <R extends Message> CompletableFuture<R> callCoordinator(
      Request<R> request, Policy policy) {
    return call(METADATA, request, policy);
  }

  /**
   * Calls one leader. An error in the response fails the future with a {@link MillraceException}.
   */
  public <R extends Message> CompletableFuture<R> call(
      PartitionKey partition, Request<R> request, Policy policy) {
    var single = new Batched<R, Message>(batch -> request, List::of, Errors::of, Errors::response);
    return requireNonNull(callEach(List.of(partition), single, policy).get(partition))
        .thenApply(LeaderCaller::checked);
  }

  /**
   * Calls the leaders of several partitions, which succeed, fail and retry independently.
   *
   * @return each partition's result, which may hold an error. The futures do not fail.
   */
  public <R extends Message, T> Map<PartitionKey, CompletableFuture<T>> callEach(
      Collection<PartitionKey> partitions, Batched<R, T> kind, Policy policy) {
    return new Call<>(this::leaderOf, kind, policy).start(partitions);
  }

  /**
   * Calls the metadata leader for a caller that may have to guess where it is.
   *
   * @param guess returns the broker for each attempt, or 0 for this one
   */
  <R extends Message, T> CompletableFuture<T> callAt(
      IntSupplier guess, Batched<R, T> kind, Policy policy) {
    var call = new Call<>(partition -> guess.getAsInt(), kind, policy);
    return requireNonNull(call.start(List.of(METADATA)).get(METADATA));
  }

  /** The attempts of one call. */
  private final class Call<R extends Message, T> {
    private final Map<PartitionKey, CompletableFuture<T>> results = new LinkedHashMap<>();
    private final long startMillis = scheduler.nowMillis();
    private final Function<PartitionKey, Integer> leaderOf;
    private final Batched<R, T> kind;
    private final Policy policy;

    Call(Function<PartitionKey, Integer> leaderOf, Batched<R, T> kind, Policy policy) {
      this.leaderOf = leaderOf;
      this.kind = kind;
      this.policy = policy;
    }

    Map<PartitionKey, CompletableFuture<T>> start(Collection<PartitionKey> partitions) {
      partitions.forEach(partition -> results.put(partition, new CompletableFuture<>()));
      attempt(results.keySet());
      return Collections.unmodifiableMap(results);
    }

    private void attempt(Collection<PartitionKey> partitions) {
      partitions.stream().collect(Collectors.groupingBy(leaderOf)).forEach(this::attemptAt);
    }

    private void attemptAt(int leader, List<PartitionKey> led) {
      for (int from = 0; from < led.size(); from += PARTITIONS_PER_REQUEST) {
        var batch = led.subList(from, Math.min(from + PARTITIONS_PER_REQUEST, led.size()));
        FatalErrorHandler.watch(
            completedFuture(batch)
                .thenApply(kind.request())
                .thenCompose(request -> send(leader, request, policy.timeoutMillis()))
                .thenApply(kind.results())
                .exceptionally(
                    e ->
                        Collections.nCopies(
                            batch.size(), kind.failed().apply(FatalErrorHandler.toError(e))))
                .thenAccept(received -> completeOrRetry(batch, received)));
      }
    }

    private void completeOrRetry(List<PartitionKey> batch, List<T> received) {
      boolean hasTime =
          scheduler.nowMillis() + BACKOFF_MILLIS - startMillis <= policy.retryMillis();
      List<PartitionKey> retries = new ArrayList<>();
      for (int i = 0; i < batch.size(); i++) {
        ErrorCode code = ErrorCode.of(kind.error().apply(received.get(i)).getCode());
        if (hasTime
            && code.retriable()
            && (policy.idempotent() || code.outcome() == Outcome.NOT_DONE)) {
          retries.add(batch.get(i));
        } else {
          requireNonNull(results.get(batch.get(i))).complete(received.get(i));
        }
      }
      if (!retries.isEmpty()) {
        scheduler.schedule(BACKOFF_MILLIS, () -> attempt(retries));
      }
    }
  }

  private int leaderOf(PartitionKey partition) {
    return partition.equals(METADATA)
        ? metadataLeader.getAsInt()
        : leaders.leader(partition.topicId(), partition.partition()).broker();
  }

  /** Without a known leader, the request goes to this broker, which explains what is wrong. */
  private <R extends Message> CompletableFuture<R> send(
      int leader, Request<R> request, long timeoutMillis) {
    if (leader == 0 || leader == self) {
      return request.local().get().thenApply(LeaderCaller::checked);
    }
    ByteBuffer payload = request.payload();
    ByteBuf wrapped = payload == null ? null : Unpooled.wrappedBuffer(payload);
    return transport
        .send(leader, request.kind(), request.header(), wrapped, timeoutMillis)
        .thenApply(LeaderCaller::checked);
  }

  @SuppressWarnings("unchecked") // A response without an error has the type of its request's kind.
  private static <R extends Message> R checked(Message response) {
    Errors.check(Errors.of(response));
    return (R) response;
  }
}
