package io.millrace.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Makes a bean's method the handler of a consumer group while the application runs.
 *
 * <pre>
 * &#64;GroupListener(group = "billing", topics = "orders", workers = 8)
 * void bill(Order order) { ... }
 * </pre>
 *
 * <p>The method's first parameter is the record's value or a {@code ConsumerRecord<K, V>}. A {@code
 * byte[]} is passed as it is, and a {@code String} is read as UTF-8. Any other type is read by the
 * {@code Serde} bean for that type or, without one, as a {@linkplain
 * io.millrace.client.serialization.Serdes#scalar scalar} or as JSON.
 *
 * <p>A method that returns {@code void} is a {@link io.millrace.client.consumer.RecordHandler}, and
 * one that returns a {@code CompletionStage} is an {@link
 * io.millrace.client.consumer.AsyncRecordHandler}. Those describe the threading and the effect of
 * an exception. With a {@link io.millrace.client.producer.HandlerTransaction} as its second
 * parameter, the method is a {@link io.millrace.client.producer.TransactionalHandler}, whose
 * records are written like those of the injected producer. Any other signature fails the startup.
 * Strings may contain placeholders.
 */
@Documented
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
public @interface GroupListener {

  /** The name of the consumer group. */
  String group();

  /** The topics to consume. They may be omitted if {@code topic.patterns} is set. */
  String[] topics() default {};

  /**
   * How many records are handled at once. 0 means not set: {@code millrace.properties.workers}
   * applies, or else 1.
   */
  int workers() default 0;

  /**
   * Whether the method is a {@link io.millrace.client.consumer.BatchHandler}. It then returns
   * {@code void}, and takes a {@code List} of values or of {@code ConsumerRecord<K, V>}. Without
   * this, a {@code List} is the value of one record.
   */
  boolean batch() default false;

  /** The most records in a batch. The default is {@code handler.batch.size}, or else 500. */
  int batchSize() default 0;

  /**
   * How long a batch may wait to fill, in milliseconds. The default is {@code
   * handler.batch.wait.ms}, or else 50.
   */
  long batchWaitMillis() default -1;

  /**
   * The name of an {@code Executor} bean to run on. By default, each worker is a thread, which is
   * virtual if {@code spring.threads.virtual.enabled} is set.
   */
  String executor() default "";

  /**
   * The name of a {@code Function<Throwable, FailureKind>} bean that decides which failures are
   * retried. The default is {@link io.millrace.client.consumer.FailureKind#of}.
   */
  String classifier() default "";

  /** The name for {@link Listeners#get} and in the health details. The default is the group. */
  String id() default "";

  /**
   * Whether the listener starts with the application. With {@code "false"}, it waits for {@link
   * Listener#start}. The default is {@code millrace.auto-startup}.
   */
  String autoStartup() default "";

  /**
   * Keys of {@link io.millrace.client.consumer.ConsumerConfig#builder(java.util.Properties)}, such
   * as {@code "ordering=partition"} or {@code "failure.backoff.ms=500"}. They override {@code
   * millrace.properties} and {@link #workers}.
   */
  String[] properties() default {};
}
