package io.millrace.spring;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.concurrent.CompletionStage;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.ResolvableType;
import org.springframework.util.ReflectionUtils;

/** An annotated method with a valid signature. Calls pass through the bean's proxy, if any. */
final class ListenerMethod {

  private final Object bean;
  private final Method method;
  private final ResolvableType parameter;
  private final boolean takesRecord;

  /**
   * @param recordType the class of the whole record, which the method may take instead of the value
   */
  ListenerMethod(Object bean, Method declared, Class<?> recordType) {
    this.bean = bean;
    this.method = AopUtils.selectInvocableMethod(declared, bean.getClass());
    // Ignoring another result, such as a Mono, would acknowledge work that has not been done.
    if (method.getParameterCount() != 1 || !(isAsync() || method.getReturnType() == void.class)) {
      throw new IllegalArgumentException(
          "a listener must have one parameter, and must return void or a CompletionStage");
    }
    this.parameter = ResolvableType.forMethodParameter(declared, 0, AopUtils.getTargetClass(bean));
    this.takesRecord = parameter.toClass() == recordType;
    ReflectionUtils.makeAccessible(method);
  }

  boolean isAsync() {
    return CompletionStage.class.isAssignableFrom(method.getReturnType());
  }

  ResolvableType keyType() {
    return takesRecord ? parameter.getGeneric(0) : ResolvableType.forClass(byte[].class);
  }

  ResolvableType valueType() {
    return takesRecord ? parameter.getGeneric(1) : parameter;
  }

  /** Returns the method's stage, or null if it has none. Throws what the method throws. */
  CompletionStage<?> invoke(Object record, Object value) throws Exception {
    try {
      return (CompletionStage<?>) method.invoke(bean, takesRecord ? record : value);
    } catch (InvocationTargetException e) {
      ReflectionUtils.rethrowException(e.getCause());
      throw e;
    }
  }
}
