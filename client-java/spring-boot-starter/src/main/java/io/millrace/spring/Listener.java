package io.millrace.spring;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.client.consumer.SubscriptionControl;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Controls one annotated method. Get it from {@link Listeners}. Thread-safe. */
public final class Listener {

  /** The states of a listener. */
  public enum State {
    /** The listener has not been started, or the application has stopped. */
    STOPPED,
    /** The listener handles records, or waits for them, its topic, its queue or a broker. */
    RUNNING,
    /** The application has called {@link Listener#pause}. */
    PAUSED,
    /** A fatal error has ended the listener. {@link Listener#start} tries again. */
    FAILED
  }

  /** Runs when a subscription has ended, on the thread that still keeps the process alive. */
  interface EndAction {
    void run() throws InterruptedException;
  }

  private final String id;
  private final boolean autoStartup;
  private final ListenerMethod method;
  private final Supplier<SubscriptionControl> subscribe;
  private final EndAction afterEnd;

  // The subscription is null unless the listener is running or paused.
  @GuardedBy("this")
  private State state = State.STOPPED;

  @GuardedBy("this")
  private @Nullable SubscriptionControl subscription;

  @GuardedBy("this")
  private @Nullable String failure;

  Listener(
      String id,
      boolean autoStartup,
      ListenerMethod method,
      Supplier<SubscriptionControl> subscribe,
      EndAction afterEnd) {
    this.id = id;
    this.autoStartup = autoStartup;
    this.method = method;
    this.subscribe = subscribe;
    this.afterEnd = afterEnd;
  }

  /** Returns the annotation's {@code id}, or else the name of the group or queue. */
  public String id() {
    return id;
  }

  /** Returns the current state. */
  public synchronized State state() {
    return state;
  }

  boolean autoStartup() {
    return autoStartup;
  }

  /** Returns the threads that are in the annotated method. */
  List<Thread> callers() {
    return method.callers();
  }

  /** Starts a listener that is stopped or has failed, and otherwise does nothing. */
  public synchronized void start() {
    if (subscription != null) {
      return;
    }
    SubscriptionControl started = subscribe.get();
    subscription = started;
    state = State.RUNNING;
    // This thread keeps an application without a web server alive. The client has only daemons.
    Thread watcher = new Thread(() -> watch(started), "millrace-listener-" + id);
    watcher.setDaemon(false);
    watcher.start();
  }

  private void watch(SubscriptionControl watched) {
    try {
      onEnded(watched, awaitEnd(watched));
      afterEnd.run();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private static String awaitEnd(SubscriptionControl watched) throws InterruptedException {
    try {
      watched.awaitTermination();
      return "its subscription was closed";
    } catch (MillraceException e) {
      return e.getMessage();
    }
  }

  private synchronized void onEnded(SubscriptionControl ended, String reason) {
    if (subscription == ended) {
      subscription = null;
      state = State.FAILED;
      failure = reason;
    }
  }

  /**
   * {@linkplain SubscriptionControl#pause Pauses} a running listener, and otherwise does nothing.
   */
  public synchronized void pause() {
    if (state == State.RUNNING) {
      requireNonNull(subscription).pause();
      state = State.PAUSED;
    }
  }

  /** Reverses {@link #pause}. */
  public synchronized void resume() {
    if (state == State.PAUSED) {
      requireNonNull(subscription).resume();
      state = State.RUNNING;
    }
  }

  /** Describes why the listener cannot work although it should. The format may change. */
  public synchronized Optional<String> problem() {
    return switch (state) {
      case STOPPED, PAUSED -> Optional.empty();
      case RUNNING -> requireNonNull(subscription).problem().map(problem -> id + ": " + problem);
      case FAILED -> Optional.of(id + " has stopped: " + failure);
    };
  }

  /** Interrupts a running or paused listener, which then counts as failed. */
  void fail() {
    SubscriptionControl failing;
    synchronized (this) {
      failing = subscription;
    }
    if (failing != null) {
      failing.close(Duration.ZERO);
    }
  }

  /** Waits for the running calls without the lock, because they may call this listener. */
  void stop(Duration timeout) {
    SubscriptionControl stopping;
    synchronized (this) {
      stopping = subscription;
      subscription = null;
      state = State.STOPPED;
    }
    if (stopping != null) {
      stopping.close(timeout);
    }
  }
}
