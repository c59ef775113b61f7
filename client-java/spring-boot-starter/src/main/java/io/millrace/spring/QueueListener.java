package io.millrace.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Makes a bean's method a worker of a queue while the application runs.
 *
 * <pre>
 * &#64;QueueListener(queue = "mailer", workers = 8)
 * void send(Email email) { ... }
 * </pre>
 *
 * <p>The method's only parameter is the record's value or a {@code QueueRecord<K, V>}. Types are
 * read as for a {@link GroupListener}.
 *
 * <p>A method that returns {@code void} is a {@link io.millrace.client.queue.QueueHandler}, and one
 * that returns a {@code CompletionStage} is an {@link io.millrace.client.queue.AsyncQueueHandler}.
 * Those describe the threading and the effect of an exception. Any other signature fails the
 * startup. Strings may contain placeholders.
 */
@Documented
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
public @interface QueueListener {

  /**
   * The name of the queue, whose settings include the attempts and the backoff. The listener waits
   * while the queue does not exist.
   */
  String queue();

  /**
   * How many records are handled at once. 0 means not set: {@code millrace.properties.workers}
   * applies, or else 1.
   */
  int workers() default 0;

  /**
   * Whether the method is a {@link io.millrace.client.consumer.BatchHandler}. It then returns
   * {@code void}, and takes a {@code List} of values or of {@code QueueRecord<K, V>}. Without this,
   * a {@code List} is the value of one record.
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

  /** The name for {@link Listeners#get} and in the health details. The default is the queue. */
  String id() default "";

  /**
   * Whether the listener starts with the application. With {@code "false"}, it waits for {@link
   * Listener#start}. The default is {@code millrace.auto-startup}.
   */
  String autoStartup() default "";

  /**
   * Keys of {@link io.millrace.client.queue.QueueConsumerConfig#builder(java.util.Properties)},
   * such as {@code "prefetch.records=200"}. They override {@code millrace.properties} and {@link
   * #workers}.
   */
  String[] properties() default {};
}
