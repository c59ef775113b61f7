package io.millrace.tools.log;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Keeps the example in reading-files.md current. Regenerate it with {@code
 * -Dmillrace.write.reference=true}.
 */
class AnnotatedExampleTest {
  private static final Path PAGE = Path.of("../../docs/guides/reading-files.md");
  private static final Pattern EXAMPLE =
      Pattern.compile("```\n(\\S+\\.log  \\d+ bytes\n.*?)```", Pattern.DOTALL);

  /** The page omits everything from the segment header up to entry 3. */
  private static final String CONTROL_BATCHES = "(?s)\n +- +- .*?(?=\n +3 +1 )";

  @TempDir private Path home;

  @Test
  void documentedExampleMatchesOutput() throws IOException {
    Path log = home.resolve(StoredLog.TOPIC + "-0");
    StoredLog.writeTiny(log);
    String printed =
        new TestTerminal(home.resolve("cluster"))
            .run("log", "dump", log.toString(), "--annotate")
            .out()
            .replace(log + "/", "")
            .replaceFirst(CONTROL_BATCHES, "\n     ...");
    Matcher example = EXAMPLE.matcher(Files.readString(PAGE));
    assertThat(example.find()).as("an example in " + PAGE).isTrue();
    if (Boolean.getBoolean("millrace.write.reference")) {
      Files.writeString(
          PAGE, example.replaceFirst(Matcher.quoteReplacement("```\n" + printed + "```")));
      return;
    }
    assertThat(example.group(1)).isEqualTo(printed);
  }
}
