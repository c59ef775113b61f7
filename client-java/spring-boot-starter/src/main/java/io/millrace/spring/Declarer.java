package io.millrace.spring;

import static java.util.Objects.requireNonNull;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.errors.DeclarationConflictException;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Declares topics and then queues on its own thread, until all exist or one conflicts. Every other
 * error is retried, because even a rejection can pass: a cluster that is just starting has too few
 * brokers for three replicas. Thread-safe.
 */
final class Declarer {

  private static final Logger LOG = LoggerFactory.getLogger(Declarer.class);
  private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(5);
  private static final long MAX_BACKOFF_MILLIS = 10_000;

  private record Declaration(String name, Supplier<Future<?>> request) {}

  private final MillraceClient client;
  private final List<Declaration> pending = new CopyOnWriteArrayList<>();
  private final Thread thread = new Thread(this::run, "millrace-declare");
  private final CompletableFuture<Void> mayStart = new CompletableFuture<>();
  private final CompletableFuture<Void> conflicted = new CompletableFuture<>();
  private volatile String lastError = "no response yet";

  Declarer(MillraceClient client, List<TopicSpec> topics, List<QueueSpec> queues) {
    this.client = client;
    for (TopicSpec topic : topics) {
      pending.add(new Declaration(topic.name(), () -> client.admin().declareTopic(topic)));
    }
    for (QueueSpec queue : queues) {
      pending.add(new Declaration(queue.name(), () -> client.admin().declareQueue(queue)));
    }
  }

  /** Waits for one attempt at each declaration, unless the cluster is down. Throws a conflict. */
  void start() {
    if (pending.isEmpty()) {
      return;
    }
    thread.setDaemon(true);
    thread.start();
    try {
      client.awaitConnected(CONNECT_TIMEOUT);
      mayStart.join();
    } catch (MillraceException e) {
      LOG.warn("Starting before the topics and queues are declared: {}", e.getMessage());
    }
  }

  private void run() {
    try {
      for (long backoffMillis = 250; !pending.isEmpty(); ) {
        for (Declaration declaration : pending) {
          attempt(declaration);
        }
        mayStart.complete(null);
        backoffMillis = Math.min(2 * backoffMillis, MAX_BACKOFF_MILLIS);
        Thread.sleep(backoffMillis);
      }
    } catch (InterruptedException e) {
      mayStart.complete(null);
    } catch (RuntimeException e) {
      lastError = String.valueOf(e.getMessage());
      LOG.error("A declaration has failed, so the listeners cannot run: {}", lastError);
      mayStart.completeExceptionally(e);
      conflicted.complete(null);
    }
  }

  private void attempt(Declaration declaration) throws InterruptedException {
    try {
      declaration.request.get().get();
      pending.remove(declaration);
    } catch (ExecutionException e) {
      if (e.getCause() instanceof DeclarationConflictException conflict) {
        throw conflict;
      }
      lastError = String.valueOf(requireNonNull(e.getCause()).getMessage());
      LOG.warn("Failed to declare {}; will retry: {}", declaration.name, lastError);
      if (e.getCause() instanceof MillraceException failure && failure.retriable()) {
        mayStart.complete(null); // Each of the others would take a request timeout too.
      }
    }
  }

  /** Runs the action when a conflict is found, or at once if one has been. */
  void onConflict(Runnable action) {
    conflicted.thenRun(action);
  }

  List<String> problems() {
    List<String> names = pending.stream().map(Declaration::name).toList();
    return names.isEmpty() ? List.of() : List.of(names + " not declared: " + lastError);
  }

  void stop() {
    thread.interrupt();
  }
}
