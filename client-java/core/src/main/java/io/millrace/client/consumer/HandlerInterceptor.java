package io.millrace.client.consumer;

import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import org.jspecify.annotations.Nullable;

/**
 * Runs around each call of a subscription's handler, on the handler's thread. It serves groups and
 * queues, and blocking, asynchronous and batch handlers alike. {@code ClientMetrics} and {@code
 * ClientTracing} implement it. Several workers may call it at once.
 */
@FunctionalInterface
public interface HandlerInterceptor {

  /**
   * One call of a handler.
   *
   * @param group the name of the consumer group, or null for a queue
   * @param queue the name of the queue, or null for a consumer group
   * @param records one record, or the records of a batch
   */
  record Call(@Nullable String group, @Nullable String queue, List<ConsumerRecord<?, ?>> records) {}

  /**
   * Calls the handler once, and returns the stage that it returned. The subscription cancels that
   * stage to end the call early, and a stage derived from it would not pass the cancellation on.
   *
   * @param handler starts the work. The stage of a blocking handler is already complete.
   * @throws Exception what the handler threw. Any other exception also fails the call.
   */
  CompletionStage<?> intercept(Call call, Callable<CompletionStage<?>> handler) throws Exception;
}
