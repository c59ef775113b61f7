package io.millrace.examples;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The parts of an example's page that its run prints. The build copies the pages into the jar, so
 * the terminal and the page cannot disagree.
 *
 * @param setup the text between the title and the sample output
 * @param lesson the paragraph that starts with "Lesson:"
 * @param path the page's location in the source tree
 */
record Page(String setup, String lesson, String path) {
  private static final Pattern PARTS =
      Pattern.compile("(?s)# .*?\n\n(.*?)\n\n```.*?\n\\*\\*Lesson:\\*\\* (.*?)\n(\n|$)");

  static Page of(String example) throws IOException {
    String path = "examples/patterns/docs/" + example + ".md";
    try (InputStream in = Page.class.getResourceAsStream(example + ".md")) {
      Matcher parts = PARTS.matcher(in == null ? "" : new String(in.readAllBytes(), UTF_8));
      if (!parts.lookingAt()) {
        throw new IOException(path + " needs a title, a setup, sample output and a **Lesson:**");
      }
      return new Page(plain(parts.group(1)), plain(parts.group(2)), path);
    }
  }

  /** Removes the markup of links and emphasis. */
  private static String plain(String markdown) {
    return markdown.replaceAll("\\[([^]]*)]\\([^)]*\\)", "$1").replace("*", "");
  }
}
