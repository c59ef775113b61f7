package io.millrace.client.internal.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.ReaderConfig;
import io.millrace.common.TopicPartition;
import java.util.List;
import org.junit.jupiter.api.Test;

class FetchSizeLimitTest {

  private static final int MAX = ReaderConfig.builder().build().maxBytes();

  private final FetchSizeLimit size = new FetchSizeLimit(ReaderConfig.builder().build());

  @Test
  void shrinksAfterLostResponsesAndRecovers() {
    assertThat(size.bytesFor(List.of())).isEqualTo(MAX);
    size.responseLost();
    assertThat(size.bytesFor(List.of())).isEqualTo(MAX / 2);
    for (int i = 0; i < 20; i++) {
      size.responseLost();
    }
    assertThat(size.bytesFor(List.of())).isEqualTo(64 << 10);
    for (int i = 0; i < 20; i++) {
      size.responseReceived();
    }
    assertThat(size.bytesFor(List.of())).isEqualTo(MAX);
  }

  @Test
  void refetchesTrimmedRecordsInSmallResponses() {
    Cursor cursor = new Cursor(new TopicPartition("t", 0));
    cursor.seek(10);
    cursor.add(FetchFixture.batch(10, 40, 100));
    cursor.trimBuffer(0);
    assertThat(size.bytesFor(List.of(cursor))).isEqualTo(256 << 10);
    cursor.position = 50;
    assertThat(size.bytesFor(List.of(cursor))).isEqualTo(MAX);
  }
}
