package io.millrace.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.internal.engine.RecordDecoder;
import io.millrace.client.producer.MessageIds;
import io.millrace.client.producer.Priority;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.StandardHeaders;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import java.io.IOException;
import java.time.Duration;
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
  void readsStandardHeaders() {
    var record =
        ProducerRecord.of("orders", "bread")
            .withHeader(StandardHeaders.MESSAGE_ID, "m")
            .withHeader(StandardHeaders.CORRELATION_ID, "c")
            .withHeader(StandardHeaders.ENTITY_VERSION, "4");

    assertThat(StandardHeaders.of(record.headers())).isEqualTo(new StandardHeaders("m", "c", 4L));
  }

  @Test
  void missingOrMalformedHeadersAreNull() {
    StandardHeaders none =
        StandardHeaders.of(
            List.of(
                new Header("entity-version", "four".getBytes(UTF_8)),
                new Header(StandardHeaders.MESSAGE_ID, null)));
    assertThat(none).isEqualTo(new StandardHeaders(null, null, null));
  }

  @Test
  void failureHeadersReplaceOnlyThemselves() {
    List<Header> own = List.of(new Header("x", "1".getBytes(UTF_8)), new Header("x", null));
    FailureHeaders first =
        new FailureHeaders(
            "orders", 3, 77, 1_000, "g", 3, FailureKind.UNKNOWN, "down", "stack", 5, 6);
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

  /** Kotlin cannot infer a type parameter that only the result mentions. */
  @Test
  void chainedMethodsKeepTheTypesOfTheRecord() {
    assertThat(ProducerRecord.class.getMethods())
        .filteredOn(method -> method.getName().startsWith("with"))
        .allMatch(method -> method.getGenericReturnType().getTypeName().endsWith("<K, V>"));
  }

  private static ConsumerRecord<byte[], byte[]> consumed() {
    return record(
        ProducerRecord.of("t", "v")
            .withDelay(Duration.ofSeconds(1))
            .withTtl(Duration.ofSeconds(2))
            .withPriority(Priority.LOW)
            .withHeader(QueueHeaders.EXPIRES_AT, "1")
            .withHeader(QueueHeaders.REDRIVE_GROUP, "g")
            .withHeader(QueueHeaders.REDRIVE_SCOPE, "t/0/0")
            .withHeader(FailureHeaderNames.REDRIVE_RUN, "run")
            .withMessageId("id")
            .withHeader("trace", "7")
            .headers());
  }

  @Test
  void forwardingLeavesOutWhatSteeredTheDelivery() {
    assertThat(consumed().storedHeaders()).hasSize(10);
    assertThat(consumed().headers()).extracting(Header::key).containsExactly("message-id", "trace");
  }

  @Test
  void handlersDoNotSeeWhatSteeredTheDelivery() throws IOException {
    var decoder = new RecordDecoder<>(Serdes.bytes(), Serdes.bytes());
    assertThat(decoder.decode(consumed(), 1).headers())
        .extracting(Header::key)
        .containsExactly("message-id", "trace");
  }

  @Test
  void explicitDelayAppliesBeforeAndAfterForwarding() {
    var next = ProducerRecord.of("next", "v");
    Duration delay = Duration.ofSeconds(5);
    var header = new Header(QueueHeaders.DELAY, Records.bytes("5000"));
    assertThat(next.withHeaders(consumed().headers()).withDelay(delay).headers()).contains(header);
    assertThat(next.withDelay(delay).withHeaders(consumed().headers()).headers()).contains(header);
    assertThat(next.withHeaders(List.of(header)).headers()).contains(header);
  }

  @Test
  void ownHeadersWinOverForwardedOnesInEitherOrder() {
    var next = ProducerRecord.of("next", "v");
    List<Header> forwarded = consumed().headers();
    assertThat(next.withMessageId("new").withHeader("own", "1").withHeaders(forwarded).headers())
        .isEqualTo(
            next.withHeaders(forwarded).withMessageId("new").withHeader("own", "1").headers())
        .contains(new Header(QueueHeaders.MESSAGE_ID, Records.bytes("new")));
  }

  @Test
  void deadLetterKeepsThePriorityAndTheRedriveRun() {
    var failure = new FailureHeaders("t", 0, 0, 0, "g", 1, FailureKind.UNKNOWN, null, null, 0, 0);
    var letter =
        ProducerRecord.of("dlq", "v").withHeaders(failure.addTo(consumed().storedHeaders()));
    assertThat(letter.headers())
        .extracting(Header::key)
        .contains("queue-priority", "redrive-run")
        .doesNotContain("redrive-group", "redrive-scope");
  }

  @Test
  void redriveTargetAppliesOnlyToItsTopicKeyAndValue() {
    byte[] a = {1};
    byte[] b = {2};
    var unscoped = ProducerRecord.of("t", a, a).withHeader(QueueHeaders.REDRIVE_GROUP, "g");
    var headers =
        unscoped
            .withHeader(QueueHeaders.REDRIVE_SCOPE, QueueHeaders.redriveScope("t", a, a))
            .headers();
    assertThat(FailureHeaders.isAddressedTo("g", "t", a, a, headers)).isTrue();
    assertThat(FailureHeaders.isAddressedTo("other", "t", a, a, headers)).isFalse();
    assertThat(FailureHeaders.isAddressedTo("other", "t", a, a, unscoped.headers())).isFalse();
    assertThat(FailureHeaders.isAddressedTo("other", "next", a, a, headers)).isTrue();
    assertThat(FailureHeaders.isAddressedTo("other", "t", null, a, headers)).isTrue();
    assertThat(FailureHeaders.isAddressedTo("other", "t", a, b, headers)).isTrue();
  }
}
