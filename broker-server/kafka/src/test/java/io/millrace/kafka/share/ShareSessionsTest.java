package io.millrace.kafka.share;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.api.Connection;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.SharedBudget;
import java.lang.reflect.Proxy;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.ShareSessionLimitReachedException;
import org.apache.kafka.common.errors.ShareSessionNotFoundException;
import org.apache.kafka.common.message.ShareFetchRequestData;
import org.junit.jupiter.api.Test;

class ShareSessionsTest {

  private static final ShareSessions.Key KEY = new ShareSessions.Key("jobs", "worker");

  @Test
  void sessionThatKeepsAddingTopicsIsClosed() {
    var budget = new SharedBudget(10 * 256, 0, 1);
    var sessions = new ShareSessions(budget);
    sessions.open(KEY, connection());
    for (int topic = 1; topic <= 10; topic++) {
      assertThat(sessions.update(KEY, fetchOf(topic))).hasSize(topic);
    }

    assertThatThrownBy(() -> sessions.update(KEY, fetchOf(11)))
        .isInstanceOf(ShareSessionLimitReachedException.class);
    assertThatThrownBy(() -> sessions.update(KEY, fetchOf(1)))
        .isInstanceOf(ShareSessionNotFoundException.class);
    assertThat(budget.used()).isZero();
  }

  private static ShareFetchRequestData fetchOf(int topicId) {
    var topic = new ShareFetchRequestData.FetchTopic().setTopicId(new Uuid(1, topicId));
    topic.partitions().add(new ShareFetchRequestData.FetchPartition());
    var request = new ShareFetchRequestData();
    request.topics().add(topic);
    return request;
  }

  /** Returns a connection that supports only {@code id}, {@code account} and {@code onClose}. */
  private static Connection connection() {
    Runnable stopWatching = () -> {};
    return (Connection)
        Proxy.newProxyInstance(
            Connection.class.getClassLoader(),
            new Class<?>[] {Connection.class},
            (proxy, method, arguments) ->
                switch (method.getName()) {
                  case "id" -> 1L;
                  case "account" -> Account.NEW_CONNECTIONS;
                  default -> stopWatching;
                });
  }
}
