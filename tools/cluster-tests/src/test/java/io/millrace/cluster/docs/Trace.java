package io.millrace.cluster.docs;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The trace of one chapter of docs/tour. {@link #check} compares it with the chapter's {@code text}
 * block, or rewrites that block if {@code -Dmillrace.write.reference=true} is set.
 */
final class Trace {

  private static final String OPENING = "```text\n";

  private final Path chapter;
  private final StringBuilder lines = new StringBuilder();

  Trace(String chapter) {
    this.chapter = Path.of("../../docs/tour", chapter + ".md");
  }

  /** Starts a part of the trace. */
  void heading(String text) {
    lines.append(lines.isEmpty() ? "" : "\n").append(text).append('\n');
  }

  /** Adds what was done on the left, and what came of it on the right. */
  void step(String action, String result, Object... arguments) {
    lines
        .append("  %-38s %s".formatted(action, result.formatted(arguments)).stripTrailing())
        .append('\n');
  }

  void check() throws IOException {
    String page = Files.readString(chapter);
    int start = page.indexOf(OPENING) + OPENING.length();
    int end = page.indexOf("```", start);
    if (Boolean.getBoolean("millrace.write.reference")) {
      Files.writeString(chapter, page.substring(0, start) + lines + page.substring(end));
    } else {
      assertThat(lines.toString())
          .as("the trace in %s", chapter)
          .isEqualTo(page.substring(start, end));
    }
  }
}
