package io.millrace.spring;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.consumer.SubscriptionControl;
import io.millrace.client.metrics.ClientMetrics;
import io.millrace.client.metrics.Instrumentation;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.client.serialization.Serde;
import java.lang.annotation.Annotation;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.Executor;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.MethodIntrospector.MetadataLookup;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.convert.ConversionException;
import org.springframework.core.convert.support.DefaultConversionService;
import org.springframework.core.task.VirtualThreadTaskExecutor;

/** Finds the annotated methods of all beans, and turns each into a {@link Listener}. */
final class ListenerFactory {

  private final ConfigurableApplicationContext context;
  private final MillraceClient client;
  private final MillraceProperties properties;
  private final List<Instrumentation> instrumentations;
  private final SerdeResolver serdes;
  private final Listener.EndAction afterEnd;

  ListenerFactory(
      ConfigurableApplicationContext context,
      MillraceClient client,
      MillraceProperties properties,
      List<Instrumentation> instrumentations,
      Listener.EndAction afterEnd) {
    this.context = context;
    this.client = client;
    this.properties = properties;
    this.instrumentations = instrumentations;
    this.serdes = new SerdeResolver(context);
    this.afterEnd = afterEnd;
  }

  /** Checks all listeners and returns them, without starting any. */
  List<Listener> createAll() {
    List<Listener> listeners = new ArrayList<>();
    for (String bean : context.getBeanNamesForType(Object.class)) {
      listeners.addAll(find(bean, GroupListener.class, (a, method) -> forGroup(a, bean, method)));
      listeners.addAll(find(bean, QueueListener.class, (a, method) -> forQueue(a, bean, method)));
    }
    return List.copyOf(listeners);
  }

  /** Looks at the bean's class first, so that a lazy bean without listeners is not created. */
  private <A extends Annotation> List<Listener> find(
      String bean, Class<A> annotation, BiFunction<A, Method, Listener> create) {
    if (ScopedProxyUtils.isScopedTarget(bean)) {
      // Its listeners are started under the name of its proxy, which is a bean too.
      return List.of();
    }
    Class<?> type = classBehindProxies(bean);
    if (type == null || type.getName().startsWith("org.springframework.")) {
      return List.of();
    }
    List<Listener> listeners = new ArrayList<>();
    MetadataLookup<A> lookup = each -> AnnotatedElementUtils.findMergedAnnotation(each, annotation);
    for (var found : MethodIntrospector.selectMethods(type, lookup).entrySet()) {
      Method method = found.getKey();
      try {
        listeners.add(create.apply(found.getValue(), method));
      } catch (IllegalArgumentException | ConversionException e) {
        throw new IllegalStateException("cannot start " + method + ": " + e.getMessage(), e);
      }
    }
    return listeners;
  }

  /**
   * Returns the class whose methods carry the bean's annotations, or null if Spring does not know
   * it yet. A JDK proxy has only the interfaces of that class, so searching the proxy would find no
   * listener, and the application would start without consuming.
   */
  private @Nullable Class<?> classBehindProxies(String bean) {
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

  private Listener forGroup(GroupListener annotation, String bean, Method declared) {
    var method =
        new ListenerMethod(
            context.getBean(bean), declared, ConsumerRecord.class, annotation.batch());
    Properties settings =
        settings(
            annotation.workers(), annotation.batchSize(), annotation.batchWaitMillis(), method);
    override(settings, annotation.properties());
    settings.put("group.id", resolve(annotation.group()));
    if (annotation.topics().length > 0) {
      settings.put("topics", resolve(String.join(",", annotation.topics())));
    }
    ConsumerConfig.Builder builder = ConsumerConfig.builder(settings);
    executor(annotation.executor(), resolve(annotation.group())).ifPresent(builder::executor);
    instrumentations.forEach(builder::observer);
    FailurePolicy.Builder policy = FailurePolicy.builder(settings);
    classifier(annotation.classifier()).ifPresent(policy::classifier);
    ConsumerConfig config = builder.failurePolicy(policy.build()).build();
    if (config.ackMode() == AckMode.MANUAL && !method.takesTransaction()) {
      throw new IllegalArgumentException(
          "a listener cannot use ack.mode=manual without a HandlerTransaction; return a"
              + " CompletionStage to acknowledge later");
    }

    Serde<Object> keys = serdes.reader(method.keyType());
    Serde<Object> values = serdes.reader(method.valueType());
    return listener(
        annotation.id(),
        config.group(),
        annotation.autoStartup(),
        method,
        () -> subscribe(config, settings, keys, values, method));
  }

  private Subscription subscribe(
      ConsumerConfig config,
      Properties settings,
      Serde<Object> keys,
      Serde<Object> values,
      ListenerMethod method) {
    Subscription member;
    if (method.takesTransaction()) {
      Serde<Object> writer = serdes.writer();
      member =
          client.subscribeTransactional(
              config,
              keys,
              values,
              ProducerConfig.from(settings),
              writer,
              writer,
              (record, transaction) -> method.invokeIn(transaction, record));
    } else if (method.isBatch()) {
      member =
          client.subscribeBatch(
              config, keys, values, all -> method.invokeBatch(all, ConsumerRecord::value));
    } else if (method.isAsync()) {
      member = client.subscribeAsync(config, keys, values, r -> method.invokeAsync(r, r.value()));
    } else {
      member = client.subscribe(config, keys, values, r -> method.invoke(r, r.value()));
    }
    metrics().forEach(metrics -> metrics.monitor(member));
    return member;
  }

  private Listener forQueue(QueueListener annotation, String bean, Method declared) {
    var method =
        new ListenerMethod(context.getBean(bean), declared, QueueRecord.class, annotation.batch());
    Properties settings =
        settings(
            annotation.workers(), annotation.batchSize(), annotation.batchWaitMillis(), method);
    override(settings, annotation.properties());
    settings.put("queue", resolve(annotation.queue()));
    settings.putIfAbsent("wait.for.queue", true);
    for (String property : annotation.properties()) {
      if (resolve(property).strip().startsWith("failure.")) {
        throw new IllegalArgumentException(
            "'%s' applies only to groups; set a queue's retries in its QueueSpec or with queue alter"
                .formatted(property));
      }
    }
    QueueConsumerConfig.Builder builder = QueueConsumerConfig.builder(settings);
    executor(annotation.executor(), resolve(annotation.queue())).ifPresent(builder::executor);
    classifier(annotation.classifier()).ifPresent(builder::classifier);
    instrumentations.forEach(builder::observer);
    QueueConsumerConfig config = builder.build();

    Serde<Object> keys = serdes.reader(method.keyType());
    Serde<Object> values = serdes.reader(method.valueType());
    return listener(
        annotation.id(),
        config.queue(),
        annotation.autoStartup(),
        method,
        () -> subscribe(config, keys, values, method));
  }

  private QueueSubscription subscribe(
      QueueConsumerConfig config, Serde<Object> keys, Serde<Object> values, ListenerMethod method) {
    QueueSubscription member;
    if (method.isBatch()) {
      member =
          client.subscribeQueueBatch(
              config, keys, values, all -> method.invokeBatch(all, QueueRecord::value));
    } else if (method.isAsync()) {
      member =
          client.subscribeQueueAsync(
              config, keys, values, job -> method.invokeAsync(job, job.value()));
    } else {
      member = client.subscribeQueue(config, keys, values, job -> method.invoke(job, job.value()));
    }
    metrics().forEach(metrics -> metrics.monitor(member));
    return member;
  }

  private Stream<ClientMetrics> metrics() {
    return instrumentations.stream()
        .filter(ClientMetrics.class::isInstance)
        .map(ClientMetrics.class::cast);
  }

  private Properties settings(int workers, int batchSize, long waitMillis, ListenerMethod method) {
    if (!method.isBatch() && (batchSize != 0 || waitMillis != -1)) {
      throw new IllegalArgumentException("batchSize and batchWaitMillis need batch = true");
    }
    Properties settings = properties.toClientProperties();
    if (workers != 0) {
      settings.put("workers", workers);
    }
    if (batchSize != 0) {
      settings.put("handler.batch.size", batchSize);
    }
    if (waitMillis != -1) {
      settings.put("handler.batch.wait.ms", waitMillis);
    }
    return settings;
  }

  private void override(Properties settings, String[] overrides) {
    for (String override : overrides) {
      String[] keyAndValue = resolve(override).split("=", 2);
      if (keyAndValue.length < 2) {
        throw new IllegalArgumentException("the property '" + override + "' must be key=value");
      }
      settings.put(keyAndValue[0].strip(), keyAndValue[1]);
    }
  }

  private Listener listener(
      String id,
      String defaultId,
      String autoStartup,
      ListenerMethod method,
      Supplier<SubscriptionControl> subscribe) {
    boolean starts =
        optional(autoStartup)
            .map(text -> DefaultConversionService.getSharedInstance().convert(text, Boolean.class))
            .orElse(properties.autoStartup());
    return new Listener(optional(id).orElse(defaultId), starts, method, subscribe, afterEnd);
  }

  private Optional<Executor> executor(String bean, String name) {
    return optional(bean)
        .map(named -> context.getBean(named, Executor.class))
        .or(() -> virtualThreads(name));
  }

  /** Like Spring Boot, ignores the setting before Java 21. */
  private Optional<Executor> virtualThreads(String name) {
    boolean enabled =
        context
            .getEnvironment()
            .getProperty("spring.threads.virtual.enabled", Boolean.class, false);
    return enabled && Runtime.version().feature() >= 21
        ? Optional.of(new VirtualThreadTaskExecutor("millrace-" + name + "-"))
        : Optional.empty();
  }

  @SuppressWarnings("unchecked") // The annotations document the type of the bean.
  private Optional<Function<Throwable, @Nullable FailureKind>> classifier(String bean) {
    return optional(bean)
        .map(
            name ->
                (Function<Throwable, @Nullable FailureKind>) context.getBean(name, Function.class));
  }

  private Optional<String> optional(String attribute) {
    return Optional.of(resolve(attribute)).filter(text -> !text.isEmpty());
  }

  private String resolve(String text) {
    return context.getEnvironment().resolveRequiredPlaceholders(text);
  }
}
