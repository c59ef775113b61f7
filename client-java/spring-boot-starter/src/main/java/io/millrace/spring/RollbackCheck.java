package io.millrace.spring;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import org.springframework.aop.Advisor;
import org.springframework.aop.framework.Advised;
import org.springframework.objenesis.SpringObjenesis;
import org.springframework.transaction.interceptor.RuleBasedTransactionAttribute;
import org.springframework.transaction.interceptor.TransactionInterceptor;

/**
 * Rejects a transactional listener that would commit after its checked exception, as Spring does by
 * default. The retry would then repeat the committed work. Only this class needs {@code spring-tx}.
 */
final class RollbackCheck {

  private RollbackCheck() {}

  /**
   * Asks the bean's own proxy for the rules, so that an application-wide {@code rollbackOn} counts.
   */
  static void check(Advised proxy, Method method, Class<?> target) {
    for (Advisor advisor : proxy.getAdvisors()) {
      if (advisor.getAdvice() instanceof TransactionInterceptor interceptor
          && interceptor.getTransactionAttributeSource() != null
          && interceptor.getTransactionAttributeSource().getTransactionAttribute(method, target)
              instanceof RuleBasedTransactionAttribute attribute) {
        for (Class<?> thrown : method.getExceptionTypes()) {
          requireRule(attribute, thrown);
        }
      }
    }
  }

  /** A rule that names the exception in {@code noRollbackFor} is a decision too. */
  private static void requireRule(RuleBasedTransactionAttribute attribute, Class<?> thrown) {
    if (RuntimeException.class.isAssignableFrom(thrown) || Error.class.isAssignableFrom(thrown)) {
      return;
    }
    // A rule takes only an instance, so an abstract exception is judged by its concrete ancestor.
    Class<?> concrete = thrown == Throwable.class ? Exception.class : thrown;
    while (Modifier.isAbstract(concrete.getModifiers())) {
      concrete = concrete.getSuperclass();
    }
    var example = (Throwable) new SpringObjenesis().newInstance(concrete);
    if (attribute.getRollbackRules().stream().noneMatch(rule -> rule.getDepth(example) >= 0)) {
      throw new IllegalArgumentException(
          ("this @Transactional listener would commit after its %s, and the retry would repeat its work;"
                  + " add rollbackFor = Exception.class")
              .formatted(thrown.getSimpleName()));
    }
  }
}
