package io.millrace.tools.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonParser;
import io.millrace.tools.cli.Output.Rows;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class OutputTest {
  private static final Rows ROWS =
      new Rows(List.of("topic", "maxLag", "replicas", "note"))
          .add("a", 7L, List.of(1, 2, 3), null)
          .add("longer", 12_345L, List.of(1), "x y");

  private final ByteArrayOutputStream out = new ByteArrayOutputStream();

  private Output output(Output.Format form) {
    return new Output(form, new PrintStream(out, true));
  }

  @Test
  void tableRightAlignsNumbers() {
    output(Output.Format.table).rows(ROWS);

    assertThat(out.toString())
        .isEqualTo(
            """
            TOPIC   MAX LAG  REPLICAS  NOTE
            a             7  1,2,3     -
            longer    12345  1         x y
            """);
  }

  private static Rows quantities() {
    return Rows.of("lagMillis", "ageMillis", "bytes", "leaderBytes", "records")
        .add(312_767L, 999, 512L, 1_572_864L, 312_767L)
        .add(604_800_000L, 3_600_000L, 5L << 30, null, 0)
        .add(93_600_000L, 1_500, 0, 1_024, 1);
  }

  @Test
  void tableShowsDurationsAndSizesWithUnits() {
    output(Output.Format.table).rows(quantities());

    assertThat(out.toString().lines())
        .containsExactly(
            "  LAG TIME     AGE     BYTES  LEADER BYTES  RECORDS",
            "5 min 12 s  999 ms     512 B       1.5 MiB   312767",
            "       7 d     1 h  5.00 GiB             -        0",
            "   1 d 2 h   1.5 s       0 B       1.0 KiB        1");
  }

  @Test
  void formatsForScriptsKeepRawNumbers() {
    output(Output.Format.plain).rows(quantities());
    output(Output.Format.plain).fields(Map.of("leaseMillis", 30_000L));
    output(Output.Format.json).rows(quantities());

    assertThat(out.toString())
        .startsWith("312767\t999\t512\t1572864\t312767\n")
        .contains("leaseMillis\t30000\n", "\"lagMillis\": 312767,", "\"leaderBytes\": 1572864,");
  }

  @Test
  void plainHasTabsAndNoHeading() {
    output(Output.Format.plain).rows(ROWS);

    assertThat(out.toString()).isEqualTo("a\t7\t1,2,3\t-\nlonger\t12345\t1\tx y\n");
  }

  @Test
  void escapesControlCharacters() {
    var rows = new Rows(List.of("key", "value")).add("a\tb", "one\r\ntwo\u001b[2J");

    output(Output.Format.plain).rows(rows);
    assertThat(out.toString()).isEqualTo("a\\tb\tone\\r\\ntwo\\x1b[2J\n");

    out.reset();
    output(Output.Format.table).rows(rows);
    assertThat(out.toString().lines()).hasSize(2);
  }

  @Test
  void jsonKeepsTypes() {
    output(Output.Format.json).rows(ROWS);

    assertThat(JsonParser.parseString(out.toString()))
        .isEqualTo(
            JsonParser.parseString(
                """
                [{"topic":"a","maxLag":7,"replicas":[1,2,3],"note":null},
                 {"topic":"longer","maxLag":12345,"replicas":[1],"note":"x y"}]
                """));
  }

  @Test
  void fieldsMayHoldRows() {
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("topic", "<a>");
    fields.put("maxMillis", 1.5);
    fields.put("errors", new Rows(List.of("code")).add("X"));

    output(Output.Format.json).fields(fields);

    assertThat(JsonParser.parseString(out.toString()))
        .isEqualTo(
            JsonParser.parseString(
                "{\"topic\":\"<a>\",\"maxMillis\":1.5,\"errors\":[{\"code\":\"X\"}]}"));
    assertThat(out.toString()).contains("<a>");

    fields.put("none", new Rows(List.of("heading")));
    out.reset();
    output(Output.Format.table).fields(fields);

    assertThat(out.toString())
        .isEqualTo(
            """
            topic  <a>
            max    1.50 ms

            CODE
            X
            """);
  }

  @Test
  void printsMessagesOnlyInTableFormat() {
    output(Output.Format.json).message("hello");
    output(Output.Format.plain).message("hello");
    assertThat(out.toString()).isEmpty();

    output(Output.Format.table).message("hello");
    assertThat(out.toString()).isEqualToIgnoringNewLines("hello");
  }

  public record Lag(String topic, Long records, Duration age) {}

  @Test
  void printsRecordsByTheirComponents() {
    var rows = Output.Rows.of(Lag.class, List.of(new Lag("orders", null, Duration.ofSeconds(2))));

    assertThat(rows.columns()).containsExactly("topic", "records", "ageMillis");
    assertThat(rows.lines().get(0)).containsExactly("orders", null, 2000L);
    assertThat(rows.without("records").lines()).containsExactly(List.of("orders", 2000L));
    assertThat(Output.Rows.of(Lag.class, List.of()).columns()).isEqualTo(rows.columns());
  }

  @Test
  void jsonKeepsBytesThatAreNotText() {
    var printed = new ByteArrayOutputStream();
    new Output(Output.Format.json, new PrintStream(printed, true, UTF_8))
        .rows(Output.Rows.of("key", "value").add(new byte[] {'k'}, new byte[] {(byte) 0xc3, '('}));
    assertThat(printed.toString(UTF_8)).contains("\"key\": \"k\"", "\"valueBase64\": \"wyg=\"");
  }

  @ParameterizedTest
  @EnumSource(names = {"json", "plain"})
  void formatsForScriptsPrintEachRowAtOnce(Output.Format format) {
    output(format).rowPrinter(List.of("value")).add(List.of("first"));
    assertThat(out.toString()).contains("first");
  }

  @Test
  void tableDoesNotRetainByteArrays() {
    byte[] value = "a".repeat(1_000).getBytes(UTF_8);
    Output.RowPrinter printer = output(Output.Format.table).rowPrinter(List.of("value"));
    printer.add(List.of(value));
    Arrays.fill(value, (byte) 'b');

    assertThat(printer.finish()).isEqualTo(1);
    assertThat(out.toString().lines())
        .containsExactly("VALUE", "'" + "a".repeat(80) + "'.. (1000 bytes)");
  }

  @Test
  void jsonWithoutRowsIsAnEmptyArray() {
    output(Output.Format.json).rows(Rows.of("value"));
    assertThat(out.toString()).isEqualToIgnoringNewLines("[]");
  }
}
