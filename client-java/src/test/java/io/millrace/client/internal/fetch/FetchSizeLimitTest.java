package io.millrace.client.internal.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.ReaderConfig;
import io.millrace.common.TopicPartition;
import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;

class FetchSizeLimitTest {

  private static final int MOST = new ReaderConfig().maxBytes();

  private final FetchSizeLimit size = new FetchSizeLimit(new ReaderConfig());

  @Test
  void overASlowLineAnswersShrinkUntilTheyArrive() {
    assertThat(size.bytesFor(List.of())).isEqualTo(MOST);
    size.lost();
    assertThat(size.bytesFor(List.of())).isEqualTo(MOST / 2);
    for (int i = 0; i < 20; i++) {
      size.lost();
    }
    assertThat(size.bytesFor(List.of())).isEqualTo(64 << 10);
    for (int i = 0; i < 20; i++) {
      size.arrived();
    }
    assertThat(size.bytesFor(List.of())).isEqualTo(MOST);
  }

  @Test
  void whatWasDroppedDuringAHoldIsFetchedInSmallParts() {
    Cursor cursor = new Cursor(new TopicPartition("t", 0));
    cursor.seek(10);
    cursor.add(new Cursor.Batch(ByteBuffer.allocate(100), 10, 50));
    cursor.keepOldest(0);
    assertThat(size.bytesFor(List.of(cursor))).isEqualTo(256 << 10);
    cursor.position = 50;
    assertThat(size.bytesFor(List.of(cursor))).isEqualTo(MOST);
  }
}
