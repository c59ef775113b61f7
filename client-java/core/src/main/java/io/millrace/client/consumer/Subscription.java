package io.millrace.client.consumer;

/**
 * A consumer group member that calls a {@link RecordHandler} on its own worker threads or on an
 * executor, or that calls an {@link AsyncRecordHandler}, a {@link BatchHandler} or a transactional
 * handler.
 *
 * <pre>{@code
 * ConsumerConfig config = ConsumerConfig.builder("billing", "orders").workers(16).build();
 * Subscription subscription =
 *     client.subscribe(
 *         config, Serdes.string(), Serdes.string(), record -> bill(record.key(), record.value()));
 * Runtime.getRuntime().addShutdownHook(new Thread(subscription::close));
 * subscription.awaitTermination(); // Workers are daemon threads.
 * }</pre>
 *
 * <p>By default, records with the same key run in order and different keys run in parallel, so
 * there can be more workers than partitions. Partitions share the workers fairly.
 *
 * <p>An exception from the handler or a serde is logged and passed to the {@link FailurePolicy}. A
 * partition that cannot be read is reported to the {@linkplain ConsumerConfig.Builder#errorListener
 * error listener} and waits for a seek, while other partitions continue. A fatal error, including
 * an {@link Error} from the handler, is reported in the same way and terminates the subscription.
 */
public interface Subscription extends GroupMember, SubscriptionControl {}
