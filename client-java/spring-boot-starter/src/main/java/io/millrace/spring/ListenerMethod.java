package io.millrace.spring;

import static java.util.Objects.requireNonNull;
import static org.springframework.core.annotation.AnnotatedElementUtils.hasAnnotation;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.errors.PartialBatchException;
import io.millrace.client.producer.HandlerTransaction;
import io.millrace.client.queue.QueueRecord;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.KotlinDetector;
import org.springframework.core.ResolvableType;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;
import org.springframework.scheduling.annotation.Async;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** An annotated method with a valid signature. Calls pass through the bean's proxy, if any. */
final class ListenerMethod {

  private static final boolean HAS_SPRING_TX =
      ClassUtils.isPresent(
          "org.springframework.transaction.interceptor.TransactionInterceptor",
          ListenerMethod.class.getClassLoader());

  private final Object bean;
  private final Method method;
  private final ResolvableType parameter;
  private final boolean takesRecord;
  private final boolean batch;
  private final boolean transactional;

  /** The threads that are in the method. */
  private final Set<Thread> callers = ConcurrentHashMap.newKeySet();

  /**
   * @param recordType the class of the whole record, which the method may take instead of the value
   * @param batch whether the method takes a list of those
   */
  ListenerMethod(Object bean, Method declared, Class<?> recordType, boolean batch) {
    Class<?> target = AopUtils.getTargetClass(bean);
    this.bean = bean;
    this.method = AopUtils.selectInvocableMethod(declared, bean.getClass());
    if (KotlinDetector.isSuspendingFunction(declared)) {
      throw new IllegalArgumentException(
          "a listener cannot be a suspend function; remove suspend, and return"
              + " scope.future { ... } or call runBlocking { ... } in its body");
    }
    // Ignoring another result, such as a Mono, would acknowledge work that has not been done.
    if (method.getParameterCount() != (takesTransaction() ? 2 : 1)
        || !(isAsync() || method.getReturnType() == void.class)) {
      throw new IllegalArgumentException(
          "a listener must have one parameter, and must return void or a CompletionStage; a"
              + " @GroupListener may take a HandlerTransaction after it");
    }
    if (takesTransaction() && (recordType != ConsumerRecord.class || batch || isAsync())) {
      throw new IllegalArgumentException(
          "only a @GroupListener that takes one record and returns void can take a"
              + " HandlerTransaction; its calls are committed in batches anyway");
    }
    if (!isAsync()
        && (hasAnnotation(declared, Async.class) || hasAnnotation(target, Async.class))) {
      throw new IllegalArgumentException(
          "an @Async listener must return a CompletableFuture, or its record would be"
              + " acknowledged before the work is done");
    }
    // A proxy cannot override a final method, which would run on the proxy's own null fields.
    if (AopUtils.isCglibProxy(bean) && Modifier.isFinal(method.getModifiers())) {
      throw new IllegalArgumentException("a listener of a proxied bean must not be final");
    }
    if (HAS_SPRING_TX && bean instanceof Advised proxy) {
      RollbackCheck.check(proxy, declared, target);
    }
    ResolvableType type = ResolvableType.forMethodParameter(declared, 0, target);
    ResolvableType element = type.as(Iterable.class).getGeneric();
    if (batch && (isAsync() || !type.toClass().isAssignableFrom(List.class))) {
      throw new IllegalArgumentException("a batch listener must take a List and return void");
    }
    if (!batch && element.toClass() == recordType) {
      throw new IllegalArgumentException("a listener for a list of records needs batch = true");
    }
    this.batch = batch;
    this.transactional = isTransactional(declared) || isTransactional(target);
    this.parameter = batch ? element : type;
    this.takesRecord = parameter.toClass() == recordType;
    if (!takesRecord
        && List.of(ConsumerRecord.class, QueueRecord.class).contains(parameter.toClass())) {
      throw new IllegalArgumentException("this listener's records are " + recordType.getName());
    }
    ReflectionUtils.makeAccessible(method);
  }

  /** Compares names, because the application may have neither Spring's nor Jakarta's annotation. */
  private static boolean isTransactional(AnnotatedElement element) {
    return MergedAnnotations.from(element, SearchStrategy.TYPE_HIERARCHY).stream()
        .anyMatch(annotation -> annotation.getType().getSimpleName().equals("Transactional"));
  }

  List<Thread> callers() {
    return List.copyOf(callers);
  }

  boolean isBatch() {
    return batch;
  }

  boolean isAsync() {
    return CompletionStage.class.isAssignableFrom(method.getReturnType());
  }

  boolean takesTransaction() {
    Class<?>[] types = method.getParameterTypes();
    return types.length == 2 && types[1] == HandlerTransaction.class;
  }

  ResolvableType keyType() {
    return takesRecord ? parameter.getGeneric(0) : ResolvableType.forClass(byte[].class);
  }

  ResolvableType valueType() {
    return takesRecord ? parameter.getGeneric(1) : parameter;
  }

  /** Returns the method's stage, or null if it has none. Throws what the method throws. */
  @Nullable CompletionStage<?> invoke(Object record, @Nullable Object value) throws Exception {
    return call(takesRecord ? record : value);
  }

  /** Like {@link #invoke}, for a method that must return a stage. */
  CompletionStage<?> invokeAsync(Object record, @Nullable Object value) throws Exception {
    return requireNonNull(invoke(record, value), "the handler returned null instead of a stage");
  }

  /** Like {@link #invoke}, for a method that takes a transaction. */
  void invokeIn(HandlerTransaction<?, ?> transaction, ConsumerRecord<?, ?> record)
      throws Exception {
    call(takesRecord ? record : record.value(), transaction);
  }

  /** Passes a list that the method may change, for example to sort it. */
  <R> void invokeBatch(List<R> records, Function<R, Object> valueOf) throws Exception {
    List<?> arguments = takesRecord ? records : records.stream().map(valueOf).toList();
    try {
      call(new ArrayList<>(arguments));
    } catch (PartialBatchException e) {
      if (transactional) {
        // Acknowledging the other records would lose them, because their work is rolled back.
        throw new IllegalStateException("the transaction of the whole batch has failed", e);
      }
      if (takesRecord) {
        throw e;
      }
      // The method has named values. Records with equal values cannot be told apart, so all fail.
      Map<Object, Throwable> byValue = new HashMap<>(e.failures());
      if (!new HashSet<>(arguments).containsAll(byValue.keySet())) {
        throw e;
      }
      Map<R, Throwable> byRecord = new IdentityHashMap<>();
      for (R record : records) {
        byRecord.compute(record, (key, none) -> byValue.get(valueOf.apply(record)));
      }
      throw new PartialBatchException(byRecord);
    }
  }

  private @Nullable CompletionStage<?> call(@Nullable Object... arguments) throws Exception {
    callers.add(Thread.currentThread());
    try {
      return (CompletionStage<?>) method.invoke(bean, arguments);
    } catch (InvocationTargetException e) {
      ReflectionUtils.rethrowException(e.getCause());
      throw e;
    } finally {
      callers.remove(Thread.currentThread());
    }
  }
}
