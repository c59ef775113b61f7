package io.millrace.cluster.docs;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.tools.Diagnostic;
import javax.tools.DiagnosticCollector;
import javax.tools.JavaCompiler;
import javax.tools.JavaFileObject;
import javax.tools.StandardJavaFileManager;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks that the documentation's programs compile and that its links resolve. */
class DocumentationIT {
  private static final Pattern BLOCK = Pattern.compile("```java\n(.*?)```", Pattern.DOTALL);
  private static final Pattern PUBLIC_CLASS = Pattern.compile("(?m)^public class (\\w+)");

  private static final Pattern LINK = Pattern.compile("]\\((?!https?:)([^)#\\s]*)(?:#([^)]+))?\\)");

  @TempDir private Path directory;

  private static Path docs() {
    Path at = Path.of("").toAbsolutePath();
    while (at != null && !Files.isDirectory(at.resolve("docs/start"))) {
      at = at.getParent();
    }
    assertThat(at).as("a parent directory that contains docs/start").isNotNull();
    return at.resolve("docs");
  }

  /** Returns the complete programs embedded in pages. */
  private List<Path> programs() throws IOException {
    var programs = new ArrayList<Path>();
    try (Stream<Path> pages = Files.walk(docs())) {
      for (Path page : pages.filter(file -> file.toString().endsWith(".md")).toList()) {
        Matcher block = BLOCK.matcher(Files.readString(page));
        while (block.find()) {
          Matcher name = PUBLIC_CLASS.matcher(block.group(1));
          if (name.find()) {
            Path inPage = directory.resolve(page.getFileName() + ".d");
            Files.createDirectories(inPage);
            programs.add(
                Files.writeString(inPage.resolve(name.group(1) + ".java"), block.group(1)));
          }
        }
      }
    }
    return programs;
  }

  @Test
  void programsCompile() throws IOException {
    Path classes = Files.createDirectories(directory.resolve("classes"));
    JavaCompiler compiler = ToolProvider.getSystemJavaCompiler();
    var found = new DiagnosticCollector<JavaFileObject>();
    List<Path> programs = programs();
    assertThat(programs)
        .extracting(program -> program.getFileName().toString())
        .contains("FailoverTest.java", "Orders.java");
    try (StandardJavaFileManager files = compiler.getStandardFileManager(found, null, null)) {
      compiler
          .getTask(
              null,
              files,
              found,
              List.of(
                  "-proc:none",
                  "--release",
                  "17",
                  "-d",
                  classes.toString(),
                  "-cp",
                  System.getProperty("java.class.path")),
              null,
              files.getJavaFileObjectsFromPaths(programs))
          .call();
    }
    assertThat(found.getDiagnostics())
        .filteredOn(each -> each.getKind() == Diagnostic.Kind.ERROR)
        .isEmpty();
  }

  @Test
  void linksResolve() throws IOException {
    List<Path> pages;
    Path root = docs().getParent();
    try (Stream<Path> files =
        Stream.of(
                Files.walk(docs()),
                Files.list(root),
                Files.list(root.resolve("examples")),
                Files.list(root.resolve("examples/patterns/docs")))
            .flatMap(paths -> paths)) {
      pages = files.filter(file -> file.toString().endsWith(".md")).toList();
    }
    assertThat(pages).contains(root.resolve("README.md"));
    List<String> broken = new ArrayList<>();
    for (Path page : pages) {
      Matcher link = LINK.matcher(Files.readString(page));
      while (link.find()) {
        Path target = link.group(1).isEmpty() ? page : page.resolveSibling(link.group(1));
        String anchor = link.group(2);
        if (!Files.exists(target) || (anchor != null && !anchors(target).contains(anchor))) {
          broken.add(root.relativize(page) + ": " + link.group());
        }
      }
    }
    assertThat(broken).isEmpty();
  }

  /** Unit and property tests always run. An integration test must be listed in the POM. */
  @Test
  void defaultBuildRunsTheTestsOfEveryGuarantee() throws IOException {
    String guarantees = Files.readString(docs().resolve("guarantees.md"));
    List<Path> cited =
        LINK.matcher(guarantees)
            .results()
            .map(link -> link.group(1))
            .filter(link -> link.contains("/src/test/"))
            .map(docs()::resolve)
            .toList();
    String[] listed = System.getProperty("millrace.default.tests").split("[,\\s]+");

    assertThat(cited).isNotEmpty();
    for (Path test : cited) {
      String name = test.getFileName().toString().replace(".java", "");
      if (name.endsWith("IT")) {
        assertThat(listed).contains(name);
      }
      assertThat(Files.readAllLines(test))
          .as("tags of the class %s", name)
          .noneMatch(line -> line.startsWith("@Tag("));
    }
  }

  private static List<String> anchors(Path page) throws IOException {
    return Files.readAllLines(page).stream()
        .filter(line -> line.startsWith("#"))
        .map(
            line ->
                line.replaceAll("[^-\\w ]", "").strip().replace(' ', '-').toLowerCase(Locale.ROOT))
        .toList();
  }
}
