package io.millrace.tools.fault.torture.workload;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.batch.BatchHeader;
import java.nio.ByteBuffer;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RequestShapeTest {

  /** It is the broker that must reject an invalid timestamp, and not the greedy client's writer. */
  @ParameterizedTest
  @ValueSource(longs = {Long.MIN_VALUE, -2, -1, 0, Long.MAX_VALUE})
  void buildsAnIntactBatchWithAnyTimestamp(long timestamp) {
    var shape = new RequestShape(1);
    shape.extremes.put(".batch.timestamp", timestamp);
    shape.startRequest("PRODUCE");

    ByteBuffer batch = shape.batch();

    assertThat(BatchHeader.maxTimestamp(batch, 0)).isEqualTo(timestamp);
    assertThat(BatchHeader.isIntact(batch, 0)).isTrue();
  }
}
