package io.millrace.client.consumer;

import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Is told when each call of a subscription's handler begins and ends. It serves groups and queues,
 * and blocking, asynchronous and batch handlers alike. {@code ClientMetrics} and {@code
 * ClientTracing} implement it. Several workers may call it at once.
 */
@FunctionalInterface
public interface HandlerObserver {

  /**
   * One call of a handler.
   *
   * @param group the name of the consumer group, or null for a queue
   * @param queue the name of the queue, or null for a consumer group
   * @param records one record, or the records of a batch
   */
  record Call(@Nullable String group, @Nullable String queue, List<ConsumerRecord<?, ?>> records) {}

  /**
   * The observation of one call. An exception from its methods is logged, and changes no result.
   */
  @FunctionalInterface
  interface Measurement {

    /**
     * Runs on the calling thread when the call has returned or thrown, before {@link #end}. This is
     * the place to restore a thread-local value, such as the current span.
     */
    default void leaveThread() {}

    /**
     * Runs when the work has ended. For an asynchronous call, that is when its stage completes.
     *
     * @param failure what the call threw or its stage failed with, or null for a success
     */
    void end(@Nullable Throwable failure);
  }

  /**
   * Runs on the handler's thread, just before the handler. If this method throws or returns null,
   * the handler does not run, and the call fails as if the handler had thrown.
   */
  Measurement begin(Call call);
}
