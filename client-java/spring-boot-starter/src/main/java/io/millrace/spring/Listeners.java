package io.millrace.spring;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.AsyncRecordHandler;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.metrics.ClientMetrics;
import io.millrace.client.metrics.Instrumentation;
import io.millrace.client.queue.AsyncQueueHandler;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueHandler;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.client.serialization.Serde;
import java.lang.annotation.Annotation;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.MethodIntrospector.MetadataLookup;
import org.springframework.core.annotation.AnnotatedElementUtils;

/**
 * Declares the application's topics and queues, and runs its annotated listeners.
 *
 * <pre>
 * startup    create the beans, declare, start the listeners, start the web server
 * shutdown   stop the web server, stop the listeners, destroy the beans
 * </pre>
 *
 * <p>So a request finds its topic, and a running listener still has its database and its producer.
 */
final class Listeners implements SmartLifecycle {

  /** The web server has the phase {@code DEFAULT_PHASE - 2048}. */
  private static final int PHASE = DEFAULT_PHASE - 4096;

  /**
   * A subscription of either kind.
   *
   * @param terminated returns whether it has ended, and throws the error that ended it
   */
  record Listener(String name, Consumer<Duration> close, Callable<Boolean> terminated) {}

  private final ConfigurableApplicationContext context;
  private final MillraceClient client;
  private final MillraceProperties properties;
  private final List<Instrumentation> instrumentations;
  private final SerdeResolver serdes;
  private final List<Listener> listeners = new CopyOnWriteArrayList<>();
  private volatile boolean running;

  Listeners(
      ConfigurableApplicationContext context,
      MillraceClient client,
      MillraceProperties properties,
      List<Instrumentation> instrumentations) {
    this.context = context;
    this.client = client;
    this.properties = properties;
    this.instrumentations = instrumentations;
    this.serdes = new SerdeResolver(context);
  }

  @Override
  public void start() {
    context.getBeanProvider(TopicSpec.class).forEach(t -> client.admin().declareTopic(t).join());
    context.getBeanProvider(QueueSpec.class).forEach(q -> client.admin().declareQueue(q).join());
    try {
      for (String bean : context.getBeanNamesForType(Object.class)) {
        startAll(bean, GroupListener.class, ConsumerRecord.class, this::subscribe);
        startAll(bean, QueueListener.class, QueueRecord.class, this::subscribeQueue);
      }
    } catch (RuntimeException e) {
      // Spring does not stop what has failed to start. The earlier listeners would run on while
      // their beans are destroyed, and send good records to the dead-letter topic.
      stop();
      throw e;
    }
    running = true;
  }

  /** Looks at the bean's class first, so that a lazy bean without listeners is not created. */
  private <A extends Annotation> void startAll(
      String bean,
      Class<A> annotation,
      Class<?> recordType,
      BiFunction<A, ListenerMethod, Listener> subscribe) {
    if (ScopedProxyUtils.isScopedTarget(bean)) {
      return; // Its listeners are started under the name of its proxy, which is a bean too.
    }
    Class<?> type = classBehindProxies(bean);
    if (type == null || type.getName().startsWith("org.springframework.")) {
      return;
    }
    MetadataLookup<A> lookup = each -> AnnotatedElementUtils.findMergedAnnotation(each, annotation);
    for (var found : MethodIntrospector.selectMethods(type, lookup).entrySet()) {
      Method method = found.getKey();
      try {
        var target = new ListenerMethod(context.getBean(bean), method, recordType);
        listeners.add(subscribe.apply(found.getValue(), target));
      } catch (IllegalArgumentException e) {
        throw new IllegalStateException("cannot start " + method + ": " + e.getMessage(), e);
      }
    }
  }

  /**
   * Returns the class whose methods carry the bean's annotations, or null if Spring does not know
   * it yet. A JDK proxy has only the interfaces of that class, so searching the proxy would find no
   * listener, and the application would start without consuming.
   */
  private Class<?> classBehindProxies(String bean) {
    String scopedTarget = ScopedProxyUtils.getTargetBeanName(bean);
    Class<?> type =
        AutoProxyUtils.determineTargetClass(
            context.getBeanFactory(),
            context.containsLocalBean(scopedTarget) ? scopedTarget : bean);
    // The bean definitions do not record the target of a proxy that a @Bean method has made.
    return type != null && Proxy.isProxyClass(type)
        ? AopProxyUtils.ultimateTargetClass(context.getBean(bean))
        : type;
  }

  private Listener subscribe(GroupListener annotation, ListenerMethod method) {
    Properties settings = settings(annotation.workers(), annotation.properties());
    settings.put("group.id", resolve(annotation.group()));
    if (annotation.topics().length > 0) {
      settings.put("topics", resolve(String.join(",", annotation.topics())));
    }
    ConsumerConfig.Builder builder = ConsumerConfig.builder(settings);
    executor(annotation.executor()).ifPresent(builder::executor);
    ConsumerConfig config = builder.build();
    if (config.ackMode() == AckMode.MANUAL) {
      throw new IllegalArgumentException(
          "a listener cannot use ack.mode=manual; return a CompletionStage to acknowledge later");
    }

    Serde<Object> keys = serdes.reader(method.keyType());
    Serde<Object> values = serdes.reader(method.valueType());
    AsyncRecordHandler<Object, Object> async = record -> method.invoke(record, record.value());
    RecordHandler<Object, Object> blocking = async::handle;
    for (Instrumentation each : instrumentations) {
      async = each.asyncHandler(async);
      blocking = each.handler(blocking);
    }
    Subscription member =
        method.isAsync()
            ? client.subscribeAsync(config, keys, values, async)
            : client.subscribe(config, keys, values, blocking);
    for (Instrumentation each : instrumentations) {
      if (each instanceof ClientMetrics metrics) {
        metrics.monitor(member);
      }
    }
    return new Listener(
        "group " + config.group(), member::close, () -> member.awaitTermination(Duration.ZERO));
  }

  private Listener subscribeQueue(QueueListener annotation, ListenerMethod method) {
    Properties settings = settings(annotation.workers(), annotation.properties());
    settings.put("queue", resolve(annotation.queue()));
    QueueConsumerConfig.Builder builder = QueueConsumerConfig.builder(settings);
    executor(annotation.executor()).ifPresent(builder::executor);
    QueueConsumerConfig config = builder.build();

    Serde<Object> keys = serdes.reader(method.keyType());
    Serde<Object> values = serdes.reader(method.valueType());
    AsyncQueueHandler<Object, Object> async = job -> method.invoke(job, job.value());
    QueueHandler<Object, Object> blocking = async::handle;
    for (Instrumentation each : instrumentations) {
      async = each.asyncQueueHandler(async);
      blocking = each.queueHandler(blocking);
    }
    QueueSubscription member =
        method.isAsync()
            ? client.subscribeQueueAsync(config, keys, values, async)
            : client.subscribeQueue(config, keys, values, blocking);
    return new Listener(
        "queue " + config.queue(), member::close, () -> member.awaitTermination(Duration.ZERO));
  }

  private Properties settings(int workers, String[] overrides) {
    Properties settings = properties.toClientProperties();
    if (workers != 0) {
      settings.put("workers", workers);
    }
    for (String override : overrides) {
      String[] keyAndValue = resolve(override).split("=", 2);
      if (keyAndValue.length < 2) {
        throw new IllegalArgumentException("the property '" + override + "' must be key=value");
      }
      settings.put(keyAndValue[0].strip(), keyAndValue[1]);
    }
    return settings;
  }

  private Optional<Executor> executor(String bean) {
    return Optional.of(resolve(bean))
        .filter(name -> !name.isEmpty())
        .map(name -> context.getBean(name, Executor.class));
  }

  private String resolve(String text) {
    return context.getEnvironment().resolveRequiredPlaceholders(text);
  }

  List<Listener> all() {
    return listeners;
  }

  /** Closes all listeners at once, so that none takes new records while another finishes. */
  @Override
  public void stop() {
    running = false;
    List<Listener> stopping = List.copyOf(listeners);
    listeners.clear();
    stopping.stream().map(this::closeInBackground).toList().forEach(CompletableFuture::join);
  }

  private CompletableFuture<Void> closeInBackground(Listener listener) {
    return CompletableFuture.runAsync(
        () -> listener.close().accept(properties.shutdownTimeout()),
        task -> new Thread(task, "millrace-close").start());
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
