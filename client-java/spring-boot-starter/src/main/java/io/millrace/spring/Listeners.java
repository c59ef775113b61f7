package io.millrace.spring;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.metrics.Instrumentation;
import io.millrace.spring.Listener.State;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.SmartLifecycle;

/**
 * Declares the application's topics and queues, and runs its annotated listeners. Inject this bean
 * to control them, as in {@code listeners.get("billing").pause()}. Thread-safe.
 *
 * <pre>
 * startup    create the beans, declare, start the listeners, start the web server
 * shutdown   stop the web server, stop the listeners, destroy the beans
 * </pre>
 *
 * <p>So a request finds its topic, and a running listener still has its database and its producer.
 * While the cluster is down, the application starts anyway and declares in the background.
 */
public final class Listeners implements SmartLifecycle {

  /** The web server has the phase {@code DEFAULT_PHASE - 2048}. */
  private static final int PHASE = DEFAULT_PHASE - 4096;

  private static final long STOP_CHECK_MILLIS = 50;

  private final ConfigurableApplicationContext context;
  private final MillraceClient client;
  private final ListenerFactory factory;
  private final ShutdownBudget shutdown;
  private final @Nullable WorkerExit exit; // Null unless the application is a worker.
  private volatile @Nullable Declarer declarer; // Null before the first start.
  private volatile List<Listener> listeners = List.of();
  private volatile boolean running;

  Listeners(
      ConfigurableApplicationContext context,
      MillraceClient client,
      MillraceProperties properties,
      List<Instrumentation> instrumentations,
      ShutdownBudget shutdown) {
    this.context = context;
    this.client = client;
    this.factory =
        new ListenerFactory(context, client, properties, instrumentations, this::exitIfFailed);
    this.exit = context.getBeanProvider(WorkerExit.class).getIfAvailable();
    this.shutdown = shutdown;
  }

  /** Returns all listeners. There are none until Spring has created all beans. */
  public List<Listener> all() {
    return listeners;
  }

  /**
   * Returns the listener with this {@linkplain Listener#id id}.
   *
   * @throws IllegalArgumentException unless exactly one listener has it
   */
  public Listener get(String id) {
    List<Listener> found = listeners.stream().filter(each -> each.id().equals(id)).toList();
    if (found.size() != 1) {
      throw new IllegalArgumentException(
          "%d listeners have the id '%s', among %s; set it in the annotation of exactly one"
              .formatted(found.size(), id, listeners.stream().map(Listener::id).toList()));
    }
    return found.get(0);
  }

  List<TopicSpec> declaredTopics() {
    return context.getBeanProvider(TopicSpec.class).stream().toList();
  }

  List<String> declarationProblems() {
    return declarer == null ? List.of() : declarer.problems();
  }

  private void exitIfFailed() throws InterruptedException {
    if (exit != null && lastHasFailed()) {
      exit.exitIf(this::lastHasFailed);
    }
  }

  /**
   * Starts the listeners, and makes {@link #lastHasFailed} wait meanwhile. Otherwise, a first
   * listener that fails at once would look like the only one, and end the application.
   */
  private synchronized void startAll() {
    listeners.stream().filter(Listener::autoStartup).forEach(Listener::start);
  }

  private synchronized boolean lastHasFailed() {
    var states = listeners.stream().map(Listener::state).filter(state -> state != State.STOPPED);
    return states.distinct().toList().equals(List.of(State.FAILED));
  }

  @Override
  public void start() {
    List<QueueSpec> queues = context.getBeanProvider(QueueSpec.class).stream().toList();
    declarer = new Declarer(client, declaredTopics(), queues);
    try {
      declarer.start();
      if (listeners.isEmpty()) {
        listeners = factory.createAll();
      }
      startAll();
    } catch (RuntimeException e) {
      // Spring does not stop what has failed to start. The earlier listeners would run on while
      // their beans are destroyed, and send good records to the dead-letter topic.
      stop();
      throw e;
    }
    declarer.onConflict(() -> listeners.forEach(Listener::fail));
    running = true;
  }

  /** Closes all listeners at once, so that none takes new records while another finishes. */
  @Override
  public void stop() {
    running = false;
    if (declarer != null) {
      declarer.stop();
    }
    shutdown.stopListeners(this::stopAll);
  }

  private void stopAll(Duration timeout) {
    listeners.forEach(Listener::pause); // None may start a record after this method has returned.
    Executor threads = task -> new Thread(task, "millrace-close").start();
    Map<Listener, CompletableFuture<Void>> stops = new LinkedHashMap<>();
    listeners.forEach(
        each -> stops.put(each, CompletableFuture.runAsync(() -> each.stop(timeout), threads)));
    stops.forEach(Listeners::awaitStop);
  }

  /**
   * Waits until a listener has stopped, or until only this thread holds that up. That happens when
   * a listener closes the context: its record is acknowledged in the background after it returns.
   */
  private static void awaitStop(Listener listener, CompletableFuture<Void> stop) {
    while (!stop.isDone()) {
      List<Thread> callers = listener.callers();
      if (!callers.isEmpty() && callers.stream().allMatch(Listeners::waitsForThisThread)) {
        return;
      }
      stop.copy().completeOnTimeout(null, STOP_CHECK_MILLIS, TimeUnit.MILLISECONDS).join();
    }
    stop.join();
  }

  /** A second listener that closes the context waits for a lock that the first one holds. */
  private static boolean waitsForThisThread(Thread caller) {
    ThreadInfo info = ManagementFactory.getThreadMXBean().getThreadInfo(caller.getId());
    return caller == Thread.currentThread()
        || (info != null && info.getLockOwnerId() == Thread.currentThread().getId());
  }

  @Override
  public boolean isRunning() {
    return running;
  }

  @Override
  public int getPhase() {
    return PHASE;
  }
}
