package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.RebalanceListener;
import io.millrace.client.internal.util.CallbackExecutor;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tells the application's listener, on the client's callback thread and in order; what it throws is
 * logged.
 *
 * <p>Threads: any.
 */
final class ListenerCalls {

  private static final Logger LOG = LoggerFactory.getLogger(ListenerCalls.class);

  private final CallbackExecutor callbacks;
  private final ConsumerConfig config;

  ListenerCalls(CallbackExecutor callbacks, ConsumerConfig config) {
    this.callbacks = callbacks;
    this.config = config;
  }

  void tell(Consumer<RebalanceListener> what) {
    callbacks.execute(
        () -> {
          try {
            what.accept(config.listener());
          } catch (RuntimeException e) {
            LOG.warn("the assignment listener of {} failed", config.group(), e);
          }
        });
  }
}
