package io.millrace.examples.webhook;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.queue.QueueConsumer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.examples.webhook.WebhookSender.Result;
import io.millrace.examples.webhook.WebhookSender.Status;
import io.millrace.examples.webhook.WebhookStore.Attempt;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Delivers the events of a queue at least once. Any number of processes may run a dispatcher.
 *
 * <p>The queue is ordered and the key is the endpoint, so the broker leases one event per endpoint
 * at a time. A hanging endpoint therefore occupies one thread, whatever its backlog. The broker
 * also counts the attempts and times the retries, so both survive a crash of the dispatcher.
 */
final class WebhookDispatcher implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(WebhookDispatcher.class);

  /** A postponed event must be released before its lease ends, or it would lose an attempt. */
  private static final long MAX_HOLD_MILLIS = 10_000;

  private final QueueConsumer<String, Event> consumer;
  private final int maxAttempts;
  private final WebhookStore store;
  private final WebhookSender sender;
  private final Map<String, Endpoint> endpoints = new ConcurrentHashMap<>();
  private final Map<String, EndpointGate> gates = new ConcurrentHashMap<>();
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();

  /** The prefetch bounds the number of threads. */
  private final ExecutorService threads = Executors.newCachedThreadPool();

  private CompletableFuture<Void> polling = CompletableFuture.completedFuture(null);
  private volatile boolean closed;

  /** Returns the queue's settings. The lease allows for request timeouts of up to 30 seconds. */
  static QueueSpec.Builder queue(String name, String eventTopic) {
    return QueueSpec.builder(name, eventTopic)
        .ordered(true)
        .lease(Duration.ofMinutes(1))
        .maxAttempts(10)
        .backoff(Duration.ofSeconds(5), Duration.ofMinutes(30));
  }

  WebhookDispatcher(
      MillraceClient client, QueueSpec queue, WebhookStore store, WebhookSender sender) {
    this.store = store;
    this.sender = sender;
    maxAttempts = queue.maxAttempts();
    var config = QueueConsumerConfig.builder(queue.name()).prefetch(WebhookSender.MAX_CONNECTIONS);
    consumer = client.queueConsumer(config.build(), Serdes.string(), WebhookStore.EVENT);
  }

  /** Adds or replaces an endpoint, for example to rotate its keys. This resets its breaker. */
  void register(String id, Endpoint endpoint, Duration breakerCooldown) {
    gates.put(id, new EndpointGate(endpoint.requestsPerSecond(), breakerCooldown));
    endpoints.put(id, endpoint);
  }

  /** Starts delivering. The future fails after a fatal error, such as the queue's deletion. */
  CompletableFuture<Void> start() {
    polling = CompletableFuture.runAsync(this::poll, threads);
    return polling;
  }

  private void poll() {
    while (!closed) {
      for (QueueRecord<String, Event> job : consumer.poll(Duration.ofSeconds(20))) {
        threads.execute(() -> process(job));
      }
    }
  }

  private void process(QueueRecord<String, Event> job) {
    try {
      deliver(job);
    } catch (RuntimeException e) {
      LOG.error("Failed to process an event for {}; will retry", job.key(), e);
      job.retry();
    }
  }

  private void deliver(QueueRecord<String, Event> job) {
    Endpoint endpoint = endpoints.get(job.key());
    if (endpoint == null) {
      settle(job, new Result(Status.UNDELIVERABLE, "unknown endpoint " + job.key()));
      return;
    }
    EndpointGate gate = gates.get(job.key());
    Duration wait = gate.tryAcquire();
    if (!wait.isZero()) {
      // Unlike retry(wait), a release does not use up an attempt.
      timer.schedule(
          job::release, Math.min(wait.toMillis(), MAX_HOLD_MILLIS), TimeUnit.MILLISECONDS);
      return;
    }
    Result result = sender.send(endpoint, job.value());
    gate.onResult(result.status());
    settle(job, result);
  }

  private void settle(QueueRecord<String, Event> job, Result result) {
    if (closed) {
      return;
    }
    // Log first, so that a crash repeats the attempt instead of finishing the event unrecorded.
    long now = System.currentTimeMillis();
    store.log(new Attempt(job.value(), job.deliveryCount(), now, result)).join();
    if (result.status() == Status.DELIVERED) {
      job.ack();
    } else if (result.status() == Status.FAILED && job.deliveryCount() < maxAttempts) {
      job.retry();
    } else {
      job.reject(result.detail());
    }
  }

  /** Releases all events to other dispatchers, which repeat the requests that are in flight. */
  @Override
  public void close() {
    closed = true;
    consumer.wakeup();
    try (consumer) {
      polling.join();
    } finally {
      threads.shutdown();
      timer.shutdownNow();
    }
  }
}
