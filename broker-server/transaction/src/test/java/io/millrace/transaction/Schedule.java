package io.millrace.transaction;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/** Virtual time and an unreliable network on one thread. The seed decides everything. */
final class Schedule {

  /** How long a sender waits for a response. Some messages take much longer. */
  static final long REQUEST_TIMEOUT_MILLIS = 2500;

  /** The failure of a request that has no response. It may still arrive. */
  static final class NoResponse extends RuntimeException {
    private static final long serialVersionUID = 1L;

    NoResponse() {
      super("no response", null, false, false);
    }
  }

  private record Event(long millis, long order, Runnable action) {}

  final Random random;

  private final PriorityQueue<Event> events =
      new PriorityQueue<>(Comparator.comparingLong(Event::millis).thenComparingLong(Event::order));
  private final List<Supplier<String>> trace = new ArrayList<>();
  private final List<Throwable> failures = new ArrayList<>();
  private long nowMillis = 1;
  private long order;
  private double faultRate;

  Schedule(long seed) {
    random = new Random(new SplittableRandom(seed).nextLong()); // Spreads similar seeds.
    faultRate = random.nextDouble(0.15);
  }

  long nowMillis() {
    return nowMillis;
  }

  /** Returns true at the schedule's fault rate. */
  boolean fault() {
    return random.nextDouble() < faultRate;
  }

  void stopFaults() {
    faultRate = 0;
  }

  void after(long millis, Runnable action) {
    events.add(new Event(nowMillis + millis, order++, action));
  }

  CompletableFuture<Void> delay(long millis) {
    CompletableFuture<Void> elapsed = new CompletableFuture<>();
    after(millis, () -> elapsed.complete(null));
    return elapsed;
  }

  /** Returns a few milliseconds, or up to several timeouts after a fault. */
  long latency() {
    return 1 + (fault() ? random.nextLong(4 * REQUEST_TIMEOUT_MILLIS) : random.nextLong(20));
  }

  /** Sends a request. It and its response can each be lost or delayed, and it can arrive twice. */
  <T> CompletableFuture<T> call(Supplier<CompletableFuture<T>> handler) {
    if (fault()) {
      callOnce(handler);
    }
    return callOnce(handler);
  }

  /** Like {@link #call}, but as on one TCP connection, which repeats nothing. */
  <T> CompletableFuture<T> callOnce(Supplier<CompletableFuture<T>> handler) {
    CompletableFuture<T> response = new CompletableFuture<>();
    after(REQUEST_TIMEOUT_MILLIS, () -> response.completeExceptionally(new NoResponse()));
    send(
        () ->
            handler
                .get()
                .whenComplete((result, failure) -> send(() -> finish(response, result, failure))));
    return response;
  }

  private void send(Runnable arrival) {
    if (!fault() || random.nextBoolean()) {
      after(latency(), arrival);
    }
  }

  private static <T> void finish(CompletableFuture<T> future, T result, Throwable failure) {
    if (failure == null) {
      future.complete(result);
    } else {
      future.completeExceptionally(failure);
    }
  }

  /** Makes the next step throw if this future fails. */
  void watch(CompletableFuture<?> future) {
    future.whenComplete(
        (result, failure) -> {
          if (failure != null) {
            failures.add(failure);
          }
        });
  }

  /** Runs the next event. */
  void step() {
    Event event = events.remove();
    nowMillis = event.millis;
    event.action.run();
    if (!failures.isEmpty()) {
      throw new AssertionError(failures.get(0));
    }
  }

  void log(String format, Object... arguments) {
    long millis = nowMillis;
    trace.add(() -> "%6d ms  %s".formatted(millis, format.formatted(arguments)));
  }

  List<String> trace() {
    return trace.stream().map(Supplier::get).toList();
  }
}
