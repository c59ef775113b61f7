package io.millrace.tools.records;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.common.ErrorCode;
import io.millrace.tools.FakeProducer;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.SignalException;
import io.millrace.tools.cli.Terminal;
import io.millrace.tools.cli.Threads;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.PipedInputStream;
import java.io.PipedOutputStream;
import java.nio.charset.Charset;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Future;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

class ProduceRunTest {
  private final FakeProducer producer = new FakeProducer();
  private final ProduceRun run =
      new ProduceRun(
          producer.producer(), Duration.ofSeconds(30), new Progress(Terminal.system(), true));

  @BeforeEach
  void ackImmediately() {
    producer.onSend = producer::ack;
  }

  /** Returns the records sent so far as "key=value". */
  private List<String> send(String input, String... arguments) throws InterruptedException {
    return send(input.getBytes(UTF_8), arguments);
  }

  private List<String> send(byte[] input, String... arguments) throws InterruptedException {
    InputOptions options = CommandLine.populateCommand(new InputOptions(), arguments);
    try (var lines = options.reader(new ByteArrayInputStream(input))) {
      run.run(lines, options.mode(), options.parser("t", 4), 0);
    }
    return producer.records.stream().map(r -> text(r.key()) + "=" + text(r.value())).toList();
  }

  private static String text(byte[] bytes) {
    return bytes == null ? "<null>" : new String(bytes, UTF_8);
  }

  @Test
  void splitsAtTheFirstKeySeparator() throws InterruptedException {
    assertThat(send("ü→1→2\n→v\nk→", "--key-separator=→", "--header=h=1"))
        .containsExactly("ü=1→2", "=v", "k=");
    assertThat(producer.records).allMatch(r -> r.partition() == 4 && r.headers().size() == 1);
  }

  @Test
  void nullMarkerDistinguishesNullFromEmpty() throws InterruptedException {
    assertThat(send("k:-\n-:v\nk:\n", "--key-separator=:", "--null=-"))
        .containsExactly("k=<null>", "<null>=v", "k=");
  }

  @Test
  void customDelimiterAllowsLineFeeds() throws InterruptedException {
    assertThat(send("a\nb\0c\0", "--delimiter=\\0")).containsExactly("<null>=a\nb", "<null>=c");
  }

  @Test
  void sendsAWholeFileAsOneRecord() throws InterruptedException {
    assertThat(send("\n\3abc\n", "--whole-file", "--key=k")).containsExactly("k=\n\3abc\n");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "[]",
        "{}",
        "{value:'a'}",
        "{'value':1}",
        "{'value':'a'} x",
        "{'value':'a','kye':'k'}",
        "{'value':'\\ud800'}",
        "{'valueBase64':'!'}",
        "{'value':'a','valueBase64':''}",
        "{'value':'a','timestampMillis':1.5}",
        "{'value':'a','headers':{}}",
        "{'value':'a','headers':[{'value':'b'}]}"
      })
  void rejectsMalformedJson(String line) {
    String input = ("{'value':null}\n" + line + "\n{'value':''}\n").replace('\'', '"');

    assertThatThrownBy(() -> send(input, "--format=json"))
        .isInstanceOf(CommandException.class)
        .hasMessageStartingWith("line 2: ");
    assertThat(producer.records).hasSize(1);
  }

  @Test
  void stopsAtTheFirstFailure() {
    producer.onSend = index -> producer.fail(index, ErrorCode.RECORD_TOO_LARGE);

    assertThatThrownBy(() -> send("a\nb\n"))
        .hasMessage(
            "line 1: RECORD_TOO_LARGE: injected (0 acked, 1 not stored, 0 unknown; lines after 1 were not sent)");
  }

  @Test
  void waitsForOutcomesThatArriveAfterTheFlush() {
    producer.onSend = index -> {};
    Future<?> result = Threads.start("test", () -> send("a\nb\nc\nd\n"));
    await().until(() -> producer.sends.size() == 4);
    assertThat(result).isNotDone();

    producer.sends.get(3).completeExceptionally(new IllegalStateException("no outcome"));
    producer.fail(2, ErrorCode.BUFFER_FULL);
    producer.fail(1, ErrorCode.BUFFER_FULL);
    producer.ack(0);

    assertThatThrownBy(result::get)
        .hasMessageContaining("line 2: BUFFER_FULL: injected (1 acked, 2 not stored, 1 unknown");
  }

  @Test
  void waitsForEarlierLinesBeforeReportingAMalformedOne() {
    producer.onSend = index -> {};
    Future<?> result = Threads.start("test", () -> send("a:1\nbad\na:3\n", "--key-separator=:"));
    await().until(() -> producer.sends.size() == 1);
    assertThat(result).isNotDone();

    producer.ack(0);

    assertThatThrownBy(result::get).hasMessageContaining("line 2: no --key-separator ':' found");
  }

  @Test
  void stopEndsABlockedReadAndDiscardsTheIncompleteLine() throws IOException {
    var options = new InputOptions();
    try (var pipe = new PipedOutputStream();
        var lines = options.reader(new PipedInputStream(pipe))) {
      pipe.write("one\ntwo\nthr".getBytes(UTF_8));
      Future<?> result =
          Threads.start(
              "test",
              () -> {
                run.run(lines, TextLines.Mode.TEXT, options.parser("t", null), 0);
                return null;
              });
      await().until(() -> producer.sends.size() == 2);

      lines.stop();

      assertThatThrownBy(result::get).hasCauseInstanceOf(SignalException.class);
      assertThat(producer.records).hasSize(2);
    }
  }

  @Test
  void aFileFromWindowsGivesTheSameRecords() throws InterruptedException {
    assertThat(send("\uFEFFtea,3\r\n\r\ntea,NULL\r\n\r\n", "--key-separator=,", "--null=NULL"))
        .containsExactly("tea=3", "tea=<null>");
  }

  @Test
  void blankLinesBeforeOthersAreEmptyRecords() throws InterruptedException {
    assertThat(send("\na\n\r\n\nb\n\n", "--key=k")).containsExactly("k=", "k=a", "k=", "k=", "k=b");
  }

  @Test
  void aCarriageReturnInsideALineIsAmbiguous() {
    assertThatThrownBy(() -> send("a\rb\r")).hasMessageContainingAll("line 1", "carriage return");
  }

  @Test
  void anExplicitDelimiterKeepsEveryOtherByte() throws InterruptedException {
    assertThat(send("\uFEFFa\r\n\n", "--key=k", "--delimiter=\\n"))
        .containsExactly("k=\uFEFFa\r", "k=");
  }

  @Test
  void blankLinesOfJsonAreSkippedButCounted() {
    producer.onSend = index -> producer.fail(index, ErrorCode.RECORD_TOO_LARGE);
    assertThatThrownBy(() -> send("\n  \r\n{\"value\":\"a\"}\n\n", "--format=json"))
        .hasMessageStartingWith("line 3: RECORD_TOO_LARGE");
  }

  @ParameterizedTest
  @ValueSource(strings = {"UTF-16", "UTF-16LE", "ISO-8859-1"})
  void anotherEncodingIsNamed(String encoding) {
    assertThatThrownBy(() -> send("café\n".getBytes(Charset.forName(encoding))))
        .hasMessageContainingAll("line 1", "not UTF-8", "--delimiter");
    assertThat(producer.records).isEmpty();
  }
}
