package io.millrace.cluster.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks the contents of the release archive. {@code DeploymentIT} runs it. */
class ReleaseArchiveIT {
  @TempDir private static Path archive;

  @BeforeAll
  static void unpack() throws Exception {
    String command = "tar xf ../release/target/millrace-*.tar.gz --strip-components 1 -C \"$0\"";
    assertThat(new ProcessBuilder("sh", "-c", command, archive.toString()).start().waitFor())
        .isZero();
  }

  private static List<Path> files(String suffix) throws IOException {
    try (Stream<Path> all = Files.walk(archive)) {
      return all.filter(path -> path.toString().endsWith(suffix)).toList();
    }
  }

  @Test
  void pagesHaveNoDeadLinks() throws IOException {
    Pattern link = Pattern.compile("]\\((?!https?:)([^)#]+)");
    List<Path> targets = new ArrayList<>();
    for (Path page : files(".md")) {
      link.matcher(Files.readString(page))
          .results()
          .forEach(match -> targets.add(page.resolveSibling(match.group(1))));
    }
    assertThat(targets).isNotEmpty().filteredOn(Files::notExists).isEmpty();
  }

  @Test
  void everyLibraryIsInTheSbomAndTheNotices() throws IOException {
    List<String> listed =
        new ObjectMapper()
                .readTree(archive.resolve("millrace-cli.cdx.json").toFile())
                .findParents("purl")
                .stream()
                .map(
                    each -> each.get("name").asText() + "-" + each.get("version").asText() + ".jar")
                .toList();
    String notices =
        Files.readString(archive.resolve("docs/third-party/NOTICE.txt")).replaceAll("\\W", "");
    List<String> jars =
        files(".jar").stream()
            .map(jar -> jar.getFileName().toString())
            .filter(name -> !name.startsWith("millrace"))
            .toList();
    assertThat(listed).containsAll(jars);
    assertThat(archive.resolve("millrace-cli.cdx.json"))
        .content()
        .contains("com.alipay.sofa/jraft-core@");
    jars.forEach(jar -> assertThat(notices).containsIgnoringCase(jar.split("[-_]")[0]));
    assertThat(jars).filteredOn(jar -> jar.startsWith("netty-codec")).hasSize(2);
  }
}
