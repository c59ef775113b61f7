package io.millrace.cluster.docs;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The trace of one chapter of docs/tour. {@link #check} compares it with the chapter's {@code text}
 * block, or rewrites that block if {@code -Dmillrace.write.reference=true} is set.
 *
 * <p>It also requires each {@code java} block to be an excerpt of the last file linked before it.
 */
final class Trace {

  private static final String OPENING = "```text\n";
  private static final Pattern LINK_OR_EXCERPT =
      Pattern.compile("]\\(([^)]+\\.java)\\)|```java\n(.*?)```", Pattern.DOTALL);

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
    checkExcerpts(page);
  }

  private void checkExcerpts(String page) throws IOException {
    assertThat(page).contains("```java\n");
    String source = "";
    Matcher found = LINK_OR_EXCERPT.matcher(page);
    while (found.find()) {
      if (found.group(1) != null) {
        source = unindented(Files.readString(chapter.resolveSibling(found.group(1))));
      } else {
        String excerpt = unindented(found.group(2));
        assertThat(source).as("the source that %s quotes", chapter).contains(excerpt);
      }
    }
  }

  private static String unindented(String code) {
    return code.lines().map(String::strip).collect(joining("\n"));
  }
}
