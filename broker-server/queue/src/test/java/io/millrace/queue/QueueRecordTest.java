package io.millrace.queue;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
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
}
