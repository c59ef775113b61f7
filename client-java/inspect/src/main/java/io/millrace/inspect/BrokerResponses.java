package io.millrace.inspect;

import io.millrace.client.admin.Admin;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.function.IntFunction;

/** The outcome of one request to several brokers. Each broker's id is in one of the two maps. */
public record BrokerResponses<T>(
    SortedMap<Integer, T> responses, SortedMap<Integer, MillraceException> failures) {

  /** Sends the request to the brokers at once, and blocks until each has responded or failed. */
  public static <T> BrokerResponses<T> ask(
      List<Integer> brokers, IntFunction<Future<T>> request, Duration timeout)
      throws InterruptedException {
    var calls = new TreeMap<Integer, Future<T>>();
    brokers.forEach(id -> calls.put(id, request.apply(id)));
    var outcome = new BrokerResponses<T>(new TreeMap<>(), new TreeMap<>());
    for (var call : calls.entrySet()) {
      try {
        outcome.responses.put(call.getKey(), Calls.await(call.getValue(), timeout));
      } catch (MillraceException e) {
        outcome.failures.put(call.getKey(), e);
      }
    }
    return outcome;
  }

  /** Like {@link #ask}, for all registered brokers. Throws if those cannot be listed. */
  public static <T> BrokerResponses<T> askAll(
      Admin admin, IntFunction<Future<T>> request, Duration timeout) throws InterruptedException {
    var brokers = Calls.await(admin.describeCluster(), timeout).brokers();
    return ask(brokers.stream().map(broker -> broker.id()).toList(), request, timeout);
  }

  /** Returns this outcome, or throws the first failure if every broker has failed. */
  public BrokerResponses<T> requireAny() {
    if (responses.isEmpty() && !failures.isEmpty()) {
      throw failures.values().iterator().next();
    }
    return this;
  }

  /** Returns one text for each failure. The format receives the broker's id and the message. */
  public List<String> errors(String format) {
    return failures.entrySet().stream()
        .map(each -> format.formatted(each.getKey(), each.getValue().getMessage()))
        .toList();
  }

  /** Returns the responses, and reports each broker without one to {@code warnings}. */
  public SortedMap<Integer, T> reachable(Consumer<String> warnings) {
    errors("broker %s is unreachable: %s").forEach(warnings);
    return responses;
  }
}
