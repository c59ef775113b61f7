package io.millrace.client.internal.queue;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.queue.QueueRecord;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.message.SettleAction;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** A deserialized {@link Delivery}, as the application sees it. */
record LeasedRecord<K, V>(QueueSource source, Delivery delivery, ConsumerRecord<K, V> record)
    implements QueueRecord<K, V> {

  @Override
  public int deliveryCount() {
    return delivery.count;
  }

  @Override
  public CompletableFuture<Void> ack() {
    return source.settle(delivery, Settler.ACK);
  }

  @Override
  public CompletableFuture<Void> retry() {
    return source.settle(delivery, Settler.RETRY);
  }

  @Override
  public CompletableFuture<Void> retry(Duration delay) {
    long millis = Checks.delay("delay", delay, Duration.ZERO, QueueHeaders.MAX_DELAY);
    return source.settle(delivery, Settler.RETRY.toBuilder().setMillis(millis).build());
  }

  @Override
  public CompletableFuture<Void> release() {
    return source.settle(delivery, Settler.RELEASE);
  }

  @Override
  public CompletableFuture<Void> reject(String reason) {
    return source.settle(
        delivery,
        Settler.failure(SettleAction.SETTLE_REJECT, Checks.notNull("reason", reason), ""));
  }

  @Override
  public CompletableFuture<Void> extend(Duration timeout) {
    long millis = Checks.delay("timeout", timeout, Duration.ofMillis(100), Duration.ofHours(12));
    return source.extend(delivery, millis);
  }

  @Override
  public String toString() {
    return delivery + ", attempt " + delivery.count;
  }
}
