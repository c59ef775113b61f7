package io.millrace.spring;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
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
 */
public final class Listeners implements SmartLifecycle {

  /** The web server has the phase {@code DEFAULT_PHASE - 2048}. */
  private static final int PHASE = DEFAULT_PHASE - 4096;

  private final ConfigurableApplicationContext context;
  private final Admin admin;
  private final ListenerFactory factory;
  private final ShutdownBudget shutdown;
  private volatile List<Listener> listeners = List.of();
  private volatile boolean running;

  Listeners(
      ConfigurableApplicationContext context,
      Admin admin,
      ListenerFactory factory,
      ShutdownBudget shutdown) {
    this.context = context;
    this.admin = admin;
    this.factory = factory;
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

  @Override
  public void start() {
    declaredTopics().forEach(topic -> admin.declareTopic(topic).join());
    context.getBeanProvider(QueueSpec.class).forEach(queue -> admin.declareQueue(queue).join());
    if (listeners.isEmpty()) {
      listeners = factory.createAll();
    }
    try {
      listeners.stream().filter(Listener::autoStartup).forEach(Listener::start);
    } catch (RuntimeException e) {
      // Spring does not stop what has failed to start. The earlier listeners would run on while
      // their beans are destroyed, and send good records to the dead-letter topic.
      stop();
      throw e;
    }
    running = true;
  }

  /** Closes all listeners at once, so that none takes new records while another finishes. */
  @Override
  public void stop() {
    running = false;
    shutdown.stopListeners(this::stopAll);
  }

  private void stopAll(Duration timeout) {
    Executor threads = task -> new Thread(task, "millrace-close").start();
    listeners.stream()
        .map(listener -> CompletableFuture.runAsync(() -> listener.stop(timeout), threads))
        .toList()
        .forEach(CompletableFuture::join);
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
