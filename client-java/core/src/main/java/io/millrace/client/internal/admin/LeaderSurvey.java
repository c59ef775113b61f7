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
import java.util.Optional;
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
 * <p>A stopped broker is reported at once, unless the others lead all partitions. The repeats end
 * after a fifth of the timeout, so that a partition that stays without a leader does not withhold
 * the results of the others for long.
 *
 * @param cluster finds the current brokers
 * @param coverage reads a response's coverage, which a broker of an older release does not send
 * @param isSufficient tests what the responses of one round need besides covering all partitions
 */
record LeaderSurvey<R extends Message>(
    RequestDriver requests,
    Supplier<CompletableFuture<ClusterDescription>> cluster,
    Api<R> api,
    RequestDriver.Request request,
    Function<R, Optional<Coverage>> coverage,
    Predicate<List<R>> isSufficient) {

  /**
   * Delays the next round. That round also runs after the client is closed, and then fails the
   * call. With one of the client's timers, which stop on close, the call would hang.
   */
  private static final Executor PAUSE =
      CompletableFuture.delayedExecutor(50, TimeUnit.MILLISECONDS, Runnable::run);

  /**
   * The result of one round.
   *
   * @param errors a message for each broker that did not respond, if the result is incomplete
   * @param isComplete whether nothing is left out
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
    boolean isComplete = isSufficient.test(results) && coversAll(results, errors.isEmpty());
    return new Responses<>(results, isComplete ? List.of() : List.copyOf(errors), isComplete);
  }

  /**
   * Returns whether exactly one broker has reported each partition as its leader. Each broker sends
   * a checksum of the partitions that it leads, and these must add up to the checksum of all
   * partitions. Brokers of an older release send none, so then every broker must have responded.
   */
  private boolean coversAll(List<R> responses, boolean allResponded) {
    List<Coverage> parts = responses.stream().map(coverage).flatMap(Optional::stream).toList();
    if (parts.size() < responses.size()) {
      return allResponded;
    }
    long led = parts.stream().mapToLong(Coverage::getLed).sum();
    Predicate<Coverage> matches = part -> part.getAll() == led;
    // Without a broker's response, all others must agree: one with stale metadata may not know a
    // partition that the missing broker leads.
    return allResponded ? parts.stream().anyMatch(matches) : parts.stream().allMatch(matches);
  }
}
