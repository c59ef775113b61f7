package io.millrace.spring;

import static java.util.Objects.requireNonNull;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.TransactionalProducer;
import io.millrace.client.queue.QueueMember;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.config.DestructionAwareBeanPostProcessor;

/**
 * Shares the shutdown timeout among the listeners and the beans of the client, including those that
 * the application defines. It closes each such bean just before Spring would call {@code close()},
 * which waits for up to two minutes without a quorum.
 *
 * <pre>
 * 0 s    listeners finish their records and commit
 * 16 s   listeners are interrupted, and leave their groups
 * 18 s   producers send what they have buffered
 * 20 s   the remaining sends fail
 * </pre>
 *
 * <p>A step that ends early leaves its time to the next. The time that other beans take does not
 * count, so a slow one cannot cause the loss of buffered records.
 */
final class ShutdownBudget implements DestructionAwareBeanPostProcessor {

  private static final int LISTENER_PERCENT = 80;

  /** Lets a producer reach a healthy cluster even if a stuck listener has used up the timeout. */
  private static final long MIN_CLOSE_NANOS = Duration.ofSeconds(1).toNanos();

  private final ConfigurableListableBeanFactory beans;
  private final Duration timeout;
  private final AtomicLong spentNanos = new AtomicLong();

  ShutdownBudget(ConfigurableListableBeanFactory beans, Duration timeout) {
    this.beans = beans;
    this.timeout = timeout;
  }

  /** Begins a shutdown. A context can be stopped and started many times. */
  void stopListeners(Consumer<Duration> stop) {
    spentNanos.set(0);
    spend(stop, timeout.multipliedBy(LISTENER_PERCENT).dividedBy(100));
  }

  @Override
  public boolean requiresDestruction(Object bean) {
    return closeMethodOf(bean) != null;
  }

  @Override
  public void postProcessBeforeDestruction(Object bean, String name) {
    if (closesWithContext(name)) {
      long remaining = Math.max(MIN_CLOSE_NANOS, timeout.toNanos() - spentNanos.get());
      spend(requireNonNull(closeMethodOf(bean)), Duration.ofNanos(remaining));
    }
  }

  /** An application sets {@code destroyMethod = ""} for an object that outlives the context. */
  private boolean closesWithContext(String name) {
    if (!beans.containsBeanDefinition(name)) {
      return false;
    }
    var definition = beans.getMergedBeanDefinition(name);
    return definition.isSingleton() && !"".equals(definition.getDestroyMethodName());
  }

  private void spend(Consumer<Duration> step, Duration limit) {
    long start = System.nanoTime();
    step.accept(limit);
    spentNanos.addAndGet(System.nanoTime() - start);
  }

  /** Returns null for a bean that is not part of the client. */
  private static @Nullable Consumer<Duration> closeMethodOf(Object bean) {
    if (bean instanceof Producer<?, ?> producer) {
      return producer::close;
    } else if (bean instanceof TransactionalProducer<?, ?> producer) {
      return producer::close;
    } else if (bean instanceof GroupMember member) {
      return member::close;
    } else if (bean instanceof QueueMember member) {
      return member::close;
    }
    return bean instanceof MillraceClient client ? client::close : null;
  }
}
