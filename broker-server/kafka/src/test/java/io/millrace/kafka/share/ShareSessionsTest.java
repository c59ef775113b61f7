package io.millrace.kafka.share;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.api.Connection;
import java.lang.reflect.Proxy;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.errors.ShareSessionNotFoundException;
import org.apache.kafka.common.message.ShareFetchRequestData;
import org.junit.jupiter.api.Test;

class ShareSessionsTest {

  private static final ShareSessions.Key KEY = new ShareSessions.Key("jobs", "worker");

  @Test
  void sessionThatKeepsAddingTopicsIsClosed() {
    var sessions = new ShareSessions();
    sessions.open(KEY, connection());
    for (int topic = 1; topic <= 4; topic++) {
      assertThat(sessions.update(KEY, fetchOf(topic))).hasSize(topic);
    }

    assertThatThrownBy(() -> sessions.update(KEY, fetchOf(5)))
        .isInstanceOf(InvalidRequestException.class);
    assertThatThrownBy(() -> sessions.update(KEY, fetchOf(1)))
        .isInstanceOf(ShareSessionNotFoundException.class);
  }

  private static ShareFetchRequestData fetchOf(int topicId) {
    var topic = new ShareFetchRequestData.FetchTopic().setTopicId(new Uuid(1, topicId));
    topic.partitions().add(new ShareFetchRequestData.FetchPartition());
    var request = new ShareFetchRequestData();
    request.topics().add(topic);
    return request;
  }

  /** Returns a connection that supports only {@code id} and {@code onClose}. */
  private static Connection connection() {
    Runnable stopWatching = () -> {};
    return (Connection)
        Proxy.newProxyInstance(
            Connection.class.getClassLoader(),
            new Class<?>[] {Connection.class},
            (proxy, method, arguments) -> method.getName().equals("id") ? 1L : stopWatching);
  }
}
