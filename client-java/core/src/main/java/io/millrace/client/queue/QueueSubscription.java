package io.millrace.client.queue;

import io.millrace.client.consumer.SubscriptionControl;

/**
 * A consumer of a queue that calls a {@link QueueHandler} on its own worker threads or on an
 * executor, or that calls an {@link AsyncQueueHandler}.
 *
 * <pre>{@code
 * QueueConsumerConfig config = QueueConsumerConfig.builder("mailer").workers(8).build();
 * QueueSubscription subscription =
 *     client.subscribeQueue(config, Serdes.string(), Serdes.string(), job -> send(job.value()));
 * Runtime.getRuntime().addShutdownHook(new Thread(subscription::close));
 * subscription.awaitTermination(); // Workers are daemon threads.
 * }</pre>
 *
 * <p>Leases are extended automatically, so the queue's lease time only determines how soon the
 * records of a crashed process return. Broker failures and leader changes are retried internally.
 */
public interface QueueSubscription extends QueueMember, SubscriptionControl {}
