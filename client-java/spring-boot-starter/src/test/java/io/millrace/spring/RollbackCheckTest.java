package io.millrace.spring;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.consumer.ConsumerRecord;
import java.io.IOException;
import java.sql.SQLException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.transaction.annotation.AnnotationTransactionAttributeSource;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.RollbackRuleAttribute;
import org.springframework.transaction.interceptor.TransactionInterceptor;

class RollbackCheckTest {

  static class Listeners {
    @Transactional
    public void commits(String value) throws IOException {}

    @Transactional(rollbackFor = SQLException.class)
    public void commitsOne(String value) throws SQLException, IOException {}

    @Transactional(rollbackFor = Exception.class)
    public void rollsBack(String value) throws IOException {}

    @Transactional(noRollbackFor = IOException.class)
    public void decided(String value) throws IOException {}

    @Transactional
    public void unchecked(String value) throws IllegalStateException {}

    public void plain(String value) throws IOException {}
  }

  private final AnnotationTransactionAttributeSource rules =
      new AnnotationTransactionAttributeSource();

  private void listen(String method) throws NoSuchMethodException {
    var interceptor = new TransactionInterceptor();
    interceptor.setTransactionAttributeSource(rules);
    var proxy = new ProxyFactory(new Listeners());
    proxy.addAdvice(interceptor);
    new ListenerMethod(
        proxy.getProxy(),
        Listeners.class.getMethod(method, String.class),
        ConsumerRecord.class,
        false);
  }

  @ParameterizedTest
  @ValueSource(strings = {"commits", "commitsOne"})
  void rejectsAListenerThatWouldCommit(String method) {
    assertThatThrownBy(() -> listen(method)).hasMessageContainingAll("IOException", "rollbackFor");
  }

  @Test
  void acceptsARuleForTheWholeApplication() {
    rules.addDefaultRollbackRule(RollbackRuleAttribute.ROLLBACK_ON_ALL_EXCEPTIONS);
    assertThatCode(() -> listen("commits")).doesNotThrowAnyException();
  }

  @ParameterizedTest
  @ValueSource(strings = {"rollsBack", "decided", "unchecked", "plain"})
  void acceptsTheOthers(String method) {
    assertThatCode(() -> listen(method)).doesNotThrowAnyException();
  }
}
