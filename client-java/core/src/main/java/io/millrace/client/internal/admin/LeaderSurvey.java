package io.millrace.client.internal.admin;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
import io.millrace.client.admin.ClusterDescription;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Futures;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.Coverage;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Asks every broker about the partitions that it leads, and asks again while a leader changes.
 *
 * <p>A stopped broker is reported at once. The repeats end after a fifth of the timeout, so that a
 * partition that stays without a leader does not withhold the results of the others for long.
 *
 * @param cluster finds the current brokers
 * @param isComplete tests whether the responses of one round leave nothing out
 */
record LeaderSurvey<R extends Message>(
    RequestDriver requests,
    Supplier<CompletableFuture<ClusterDescription>> cluster,
    Api<R> api,
    RequestDriver.Request request,
    Predicate<List<R>> isComplete) {

  /**
   * Delays the next round. That round also runs after the client is closed, and then fails the
   * call. With one of the client's timers, which stop on close, the call would hang.
   */
  private static final Executor PAUSE =
      CompletableFuture.delayedExecutor(50, TimeUnit.MILLISECONDS, Runnable::run);

  /**
   * The result of one round.
   *
   * @param errors a message for each broker that did not respond
   * @param isComplete whether nothing is left out. That is possible with errors too, because a
   *     stopped broker may lead nothing.
   */
  record Responses<R>(List<R> results, List<String> errors, boolean isComplete) {
    /**
     * Returns whether all brokers have responded, and the result is incomplete nonetheless. That
     * happens while a partition is between two leaders, for example.
     */
    boolean hasGap() {
      return errors.isEmpty() && !isComplete;
    }

    List<String> errorsOrGap() {
      return hasGap()
          ? List.of("a partition or the metadata has no steady leader; see `cluster status`")
          : errors;
    }
  }

  /**
   * Repeats until a round has no gap or the time is up, and returns that round. Fails on a
   * permanent error, or if no broker responds.
   */
  CompletableFuture<Responses<R>> run(Deadline deadline) {
    var repeats = new Deadline(deadline.startNanos(), deadline.timeoutMillis() / 5);
    return cluster
        .get()
        .thenCompose(brokers -> askAll(brokers, deadline))
        .thenCompose(
            round -> {
              var result = CompletableFuture.completedFuture(round);
              return round.hasGap() && repeats.remainingMillis() > 0
                  ? result.thenComposeAsync(incomplete -> run(deadline), PAUSE)
                  : result;
            });
  }

  /**
   * Returns whether each partition is in exactly one response. It is also true if a broker has sent
   * no {@link Coverage}, because it is of an older release or because there are no partitions.
   */
  static <R> boolean coversAll(List<R> responses, Function<R, Coverage> coverage) {
    List<Coverage> parts = responses.stream().map(coverage).toList();
    long led = parts.stream().mapToLong(Coverage::getLed).sum();
    return parts.stream().anyMatch(part -> part.getAll() == led || part.getAll() == 0);
  }

  private CompletableFuture<Responses<R>> askAll(ClusterDescription brokers, Deadline deadline) {
    Map<Integer, CompletableFuture<R>> calls = new TreeMap<>();
    for (ClusterDescription.Broker broker : brokers.brokers()) {
      var address = new BrokerAddress(broker.host(), broker.port());
      calls.put(broker.id(), requests.toBroker(broker.id(), address, api, deadline, request));
    }
    return Futures.all(calls).handle((all, failure) -> collect(calls));
  }

  private Responses<R> collect(Map<Integer, CompletableFuture<R>> completed) {
    List<R> results = new ArrayList<>();
    List<String> errors = new ArrayList<>();
    for (var call : completed.entrySet()) {
      try {
        results.add(call.getValue().join());
      } catch (CompletionException e) {
        if (e.getCause() instanceof MillraceException error && RequestDriver.isPermanent(error)) {
          throw error;
        }
        errors.add("broker " + call.getKey() + ": " + requireNonNull(e.getCause()).getMessage());
      }
    }
    if (!errors.isEmpty() && results.isEmpty()) {
      throw new MillraceException(ErrorCode.UNREACHABLE, String.join("; ", errors));
    }
    return new Responses<>(results, List.copyOf(errors), isComplete.test(results));
  }
}
