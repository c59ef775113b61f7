package io.millrace.cluster.upgrade;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonStreamParser;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Repeats the commands that an earlier build has run, and requires the JSON that it has printed.
 * Further fields are allowed.
 *
 * <pre>
 * $ consume orders/0                  is repeated until the brokers have read their logs
 * {"offset":0,"value":"tea"}
 * $ produce orders &lt; rice          has standard input, so it changes something and runs once
 * </pre>
 */
final class Transcript {
  private Transcript() {}

  static void replay(Path file, TestTerminal terminal) throws IOException {
    String[] steps = Files.readString(file).substring("$ ".length()).split("(?m)^\\$ ");
    for (String step : steps) {
      String[] lineAndOutput = step.split("\n", 2);
      String[] commandAndInput = lineAndOutput[0].split(" < ?", -1);
      String command = commandAndInput[0];
      if (commandAndInput.length == 2) {
        run(terminal, command, commandAndInput[1]);
      } else {
        JsonElement expected = parse(lineAndOutput[1]);
        await()
            .pollInSameThread()
            .untilAsserted(
                () ->
                    assertThat(withFieldsOf(expected, parse(run(terminal, command, ""))))
                        .as("%s: %s", file, command)
                        .isEqualTo(expected));
      }
    }
  }

  private static String run(TestTerminal terminal, String command, String input) {
    var result = terminal.runWith(input + "\n", (command + " --output json").split(" "));
    assertThat(result.exitCode()).as("%s: %s", command, result).isZero();
    return result.out();
  }

  private static JsonArray parse(String output) {
    var values = new JsonArray();
    if (!output.isBlank()) {
      new JsonStreamParser(output).forEachRemaining(values::add);
    }
    return values;
  }

  /** Returns the actual value without the fields that the expected one lacks. */
  private static JsonElement withFieldsOf(JsonElement expected, JsonElement actual) {
    if (expected instanceof JsonObject wanted && actual instanceof JsonObject found) {
      var kept = new JsonObject();
      found
          .asMap()
          .forEach(
              (name, value) -> {
                if (wanted.has(name)) {
                  kept.add(name, withFieldsOf(wanted.get(name), value));
                }
              });
      return kept;
    }
    if (expected instanceof JsonArray wanted && actual instanceof JsonArray found) {
      var kept = new JsonArray();
      for (int i = 0; i < found.size(); i++) {
        kept.add(i < wanted.size() ? withFieldsOf(wanted.get(i), found.get(i)) : found.get(i));
      }
      return kept;
    }
    return actual;
  }
}
