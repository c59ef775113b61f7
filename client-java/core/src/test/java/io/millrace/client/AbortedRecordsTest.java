package io.millrace.client;

import static io.millrace.client.Records.read;
import static io.millrace.client.Records.values;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.AckMode;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.FetchRequest;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Readers and consumers step over the aborted records that a fetch leaves out. */
class AbortedRecordsTest extends ConsumerFixture {

  private static final TopicPartition ONE = new TopicPartition("one", 0);

  /** Appends one record for each character, and aborts those for an {@code x}. */
  private void append(String pattern) {
    int start = cluster.endOffsets("one").get(0).intValue();
    cluster.readableEnd("one", 0, start);
    for (int i = 0; i < pattern.length(); i++) {
      produce("one", 0, start + i, 1);
      if (pattern.charAt(i) == 'x') {
        cluster.abortBatch("one", 0, start + i);
      }
    }
    cluster.readableEnd("one", 0, Long.MAX_VALUE);
  }

  @Test
  void readerReachesTheEndOffset() {
    append("x.xx.x");
    try (var reader = client.reader()) {
      reader.assignAll("one");
      assertThat(values(read(reader, 2))).containsExactly("v1", "v4");
      assertThat(reader.position(ONE)).isEqualTo(6);

      append("xx");
      await().until(() -> reader.poll(Duration.ZERO).isEmpty() && reader.position(ONE) == 8);
    }
  }

  @ParameterizedTest
  @EnumSource(names = {"AT_LEAST_ONCE", "AT_MOST_ONCE"})
  void subscriptionCommitsPastAbortedRecordsAtTheEnd(AckMode mode) {
    append("xx");
    client.subscribe(config("one").ackMode(mode).build(), this::see);
    await().until(() -> committed("one", 0) == 2);

    append(".x.x");
    await().until(() -> committed("one", 0) == 6 && seen.size() == 2);
    assertThat(seen).containsExactly("v2", "v4");
  }

  @Test
  void theLastAckCommitsPastAbortedRecordsWithoutAnotherPoll() {
    append(".");
    var consumer = client.consumer(config("one").ackMode(AckMode.MANUAL).build());
    var record = poll(consumer).get(0);
    append("xx");
    await().until(() -> consumer.poll(Duration.ZERO).isEmpty() && hasFetchedFrom(3));
    assertThat(consumer.poll(Duration.ZERO)).isEmpty();
    assertThat(committed("one", 0)).isZero();

    consumer.ack(record);
    consumer.commit(Duration.ofMinutes(1));

    assertThat(committed("one", 0)).isEqualTo(3);
  }

  private boolean hasFetchedFrom(long offset) {
    return cluster.seen(ApiKind.FETCH).stream()
        .anyMatch(each -> ((FetchRequest) each.request()).getPartitions(0).getPosition() == offset);
  }
}
