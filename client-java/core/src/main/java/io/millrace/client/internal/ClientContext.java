package io.millrace.client.internal;

import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.OffsetLookup;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.ClientSettings;
import io.millrace.client.internal.network.Connections;
import io.millrace.client.internal.util.CallbackExecutor;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.FatalErrorHandler;
import io.millrace.common.Outcome;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * The threads, connections and metadata shared by everything created from one client. Thread-safe.
 */
public final class ClientContext {

  private static final long CALLBACK_DRAIN_MILLIS = 10_000;
  private static final long CALLBACK_CHECK_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final ClientSettings config;
  private final Runnable closeClient;
  private final FatalErrorHandler errors = new FatalErrorHandler(this::shutDownAfter);
  private final Connections connections;
  private final CallbackExecutor callbacks;
  private final MetadataCache metadata;

  /**
   * @param closeClient closes the client and its producers and consumers after a fatal error
   */
  public ClientContext(ClientSettings config, Runnable closeClient) {
    this.config = config;
    this.closeClient = closeClient;
    this.connections = new Connections(config, errors);
    this.callbacks = new CallbackExecutor(config.clientId(), errors);
    this.metadata = new MetadataCache(config, connections, errors);
    watchCallbacks();
  }

  private void watchCallbacks() {
    callbacks.warnIfStuck();
    schedule(this::watchCallbacks, CALLBACK_CHECK_NANOS);
  }

  public ClientSettings config() {
    return config;
  }

  public Connections connections() {
    return connections;
  }

  public MetadataCache metadata() {
    return metadata;
  }

  public RequestDriver requests() {
    return metadata.requests();
  }

  public OffsetLookup offsets() {
    return new OffsetLookup(requests());
  }

  public CallbackExecutor callbacks() {
    return callbacks;
  }

  public FatalErrorHandler errors() {
    return errors;
  }

  /** Returns the deadline of an operation that starts now and may take the request timeout. */
  public Deadline newDeadline() {
    return Deadline.after(config.requestTimeoutMillis());
  }

  /** Closes the whole client because of an {@link Error} or a broken invariant. Does not block. */
  public void fatal(Throwable error) {
    errors.fatal(error);
  }

  /** Wraps a task so that anything it throws is fatal. */
  public Runnable guard(Runnable task) {
    return () -> errors.run(task);
  }

  /** Runs a non-blocking task on the event loop after a delay, unless the client closes first. */
  public void schedule(Runnable task, long delayNanos) {
    connections.schedule(task, delayNanos);
  }

  /** Notifies the application's error listener. The client stays open. */
  public void reportError(Throwable error) {
    callbacks.execute(() -> config.errorListener().onError(error));
  }

  /** Creates the error for a call to a closed component, such as {@code "producer"}. */
  public ClientClosedException closedError(String component) {
    return errors.closedError("the " + component + " is closed", Outcome.NOT_DONE);
  }

  /**
   * Waits for a close that another thread has begun. A callback does not wait, because that close
   * may be waiting for the callback thread.
   */
  public void awaitOtherClose(CountDownLatch closeDone, long timeoutMillis) {
    if (callbacks.onCallbackThread()) {
      return;
    }
    try {
      closeDone.await(timeoutMillis, TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void shutDownAfter(Throwable error) {
    callbacks.execute(
        () -> {
          // Queued first so that it stays on this thread. It runs after the close.
          reportError(error);
          closeClient.run();
        });
  }

  /** Fails all pending requests and stops the threads. */
  public void close() {
    metadata.close();
    connections.close();
    requests().close();
    callbacks.close(CALLBACK_DRAIN_MILLIS);
  }
}
