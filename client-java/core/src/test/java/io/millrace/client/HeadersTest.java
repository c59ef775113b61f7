package io.millrace.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.producer.MessageIds;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.StandardHeaders;
import io.millrace.common.Header;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class HeadersTest {

  private static ConsumerRecord<byte[], byte[]> record(List<Header> headers) {
    return new ConsumerRecord<>("t", 3, 77, 1_000, null, null, headers);
  }

  @Test
  void messageIdsAreOfVersionSevenUniqueAndAscending() {
    long before = System.currentTimeMillis();
    List<UUID> ids = new ArrayList<>();
    for (int i = 0; i < 20_000; i++) {
      ids.add(MessageIds.next());
    }
    Set<UUID> distinct = new HashSet<>(ids);
    assertThat(distinct).hasSize(20_000);
    for (int i = 0; i < ids.size(); i++) {
      UUID id = ids.get(i);
      assertThat(id.version()).isEqualTo(7);
      assertThat(id.variant()).isEqualTo(2);
      if (i > 0) {
        assertThat(
                Long.compareUnsigned(
                    id.getMostSignificantBits(), ids.get(i - 1).getMostSignificantBits()))
            .isPositive();
      }
    }
    assertThat(MessageIds.millis(ids.get(0))).isGreaterThanOrEqualTo(before);
  }

  @Test
  void messageIdsAscendWhenClockMovesBack() {
    long later = System.currentTimeMillis() + 60_000;
    UUID first = MessageIds.next(later, 0);
    UUID second = MessageIds.next(later - 10_000, 0);
    assertThat(second.getMostSignificantBits()).isGreaterThan(first.getMostSignificantBits());
  }

  @Test
  void causedByPropagatesIds() {
    StandardHeaders first = StandardHeaders.first("OrderPlaced").withOrigin("shop");
    StandardHeaders next =
        StandardHeaders.causedBy(first.toHeaders(), "OrderPaid").withEntityVersion(4);

    StandardHeaders read = StandardHeaders.of(next.toHeaders());
    assertThat(read).isEqualTo(next);
    assertThat(read.correlationId()).isEqualTo(first.messageId());
    assertThat(read.causationId()).isEqualTo(first.messageId());
    assertThat(read.messageId()).isNotEqualTo(first.messageId());
    assertThat(read.entityVersion()).isEqualTo(4);
    assertThat(read.type()).isEqualTo("OrderPaid");
    assertThat(read.origin()).isNull();
  }

  @Test
  void missingOrMalformedHeadersAreNull() {
    StandardHeaders none =
        StandardHeaders.of(
            List.of(
                new Header("entity-version", "four".getBytes(UTF_8)), new Header("type", null)));
    assertThat(none).isEqualTo(new StandardHeaders(null, null, null, null, null, null, null));
  }

  @Test
  void failureHeadersReplaceOnlyThemselves() {
    List<Header> own = List.of(new Header("x", "1".getBytes(UTF_8)), new Header("x", null));
    FailureHeaders first =
        new FailureHeaders(
            "orders", 3, 77, 1_000, "g", 3, FailureKind.RETRYABLE, "down", "stack", 5, 6);
    List<Header> once = first.addTo(own);
    assertThat(FailureHeaders.of(record(once))).isEqualTo(first);
    assertThat(FailureHeaders.without(once)).isEqualTo(own);

    FailureHeaders second =
        new FailureHeaders(
            "orders", 3, 77, 1_000, "g", 6, FailureKind.UNKNOWN, "again", null, 5, 60);
    List<Header> twice = second.addTo(once);
    assertThat(FailureHeaders.of(record(twice))).isEqualTo(second);
    assertThat(FailureHeaders.without(twice)).isEqualTo(own);
    assertThat(FailureHeaders.of(record(own))).isNull();
  }

  @Test
  void truncatesLongStackTraces() {
    FailureHeaders headers =
        new FailureHeaders(
            "orders",
            0,
            0,
            0,
            "g",
            1,
            FailureKind.UNKNOWN,
            "r".repeat(5_000),
            "s".repeat(9_000),
            1,
            1);
    FailureHeaders read = FailureHeaders.of(record(headers.addTo(List.of())));
    assertThat(read.reason()).hasSize(FailureHeaders.MAX_REASON_CHARS);
    assertThat(read.stack()).hasSize(FailureHeaders.MAX_STACK_CHARS);
  }

  @Test
  void longStackTraceKeepsItsRootCause() {
    var failure = new RuntimeException("m".repeat(9_000), new IllegalStateException("the root"));
    var frames = new StackTraceElement[500];
    Arrays.fill(frames, new StackTraceElement("a.Framework", "invoke", "Framework.java", 1));
    failure.setStackTrace(frames);
    assertThat(FailureHeaders.stackOf(failure))
        .hasSizeLessThanOrEqualTo(FailureHeaders.MAX_STACK_CHARS)
        .containsSubsequence(
            "a.Framework.invoke", "frames omitted", "the root", "longStackTraceKeepsItsRootCause");
  }

  @Test
  void messagesWithManyLinesDoNotHideTheRootCause() {
    String statement = "INSERT INTO orders\n".repeat(500);
    var failure =
        new RuntimeException(statement, new IllegalStateException("the root " + statement));
    assertThat(FailureHeaders.stackOf(failure))
        .hasSizeLessThanOrEqualTo(FailureHeaders.MAX_STACK_CHARS)
        .containsSubsequence("RuntimeException", "text omitted", "the root");
  }

  @Test
  void recordWithoutAKeyTakesItsKeyTypeFromItsUse() {
    ProducerRecord<String, String> record =
        ProducerRecord.of("t", "value").withPartition(1).withMessageId("id");
    assertThat(record.key()).isNull();
  }
}
