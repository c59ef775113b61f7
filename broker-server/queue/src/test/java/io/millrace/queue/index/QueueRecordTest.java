package io.millrace.queue.index;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.queue.state.QueueState;
import java.util.List;
import org.junit.jupiter.api.Test;

class QueueRecordTest {

  @Test
  void lastHeaderOfANameCountsAndCanBeReadAgain() {
    var headers =
        List.of(
            new Header(QueueHeaders.PRIORITY, "low".getBytes(UTF_8)),
            new Header(QueueHeaders.TTL, "1".getBytes(UTF_8)),
            new Header(QueueHeaders.PRIORITY, "high".getBytes(UTF_8)),
            new Header(QueueHeaders.TTL, null));
    var record = new QueueRecord(TestRecords.at(0, 0, null, headers), 0, false);

    assertThat(record.text(QueueHeaders.PRIORITY)).isEqualTo("high");
    assertThat(record.text(QueueHeaders.PRIORITY)).isEqualTo("high");
    assertThat(record.text(QueueHeaders.TTL)).isNull();
  }

  @Test
  void redriveTargetAppliesOnlyInItsScope() {
    byte[] key = {1};
    String scope = QueueHeaders.redriveScope("t", key, null);
    var target = new Header(QueueHeaders.REDRIVE_GROUP, "other".getBytes(UTF_8));
    var scoped = List.of(target, new Header(QueueHeaders.REDRIVE_SCOPE, scope.getBytes(UTF_8)));

    assertThat(isDelivered("t", key, scoped)).isFalse();
    assertThat(isDelivered("t", key, List.of(target))).isFalse();
    assertThat(isDelivered("next", key, scoped)).isTrue();
    assertThat(isDelivered("t", new byte[] {2}, scoped)).isTrue();
  }

  private static boolean isDelivered(String topic, byte[] key, List<Header> headers) {
    return new RecordFilter(
            QueueInfo.newBuilder().setName("q").setTopic(topic).build(), new QueueState(1, 0))
        .matches(new QueueRecord(TestRecords.at(0, 0, key, headers), 0, false));
  }
}
