package io.millrace.examples;

import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.embedded.EmbeddedCluster;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;

class ExampleCommandIT {

  private record Run(int exitCode, String out, String err) {
    List<String> column(String name) throws IOException {
      assertThat(exitCode).as(err).isZero();
      return new ObjectMapper().readTree(out).findValuesAsText(name);
    }
  }

  private static Run run(String... args) {
    var out = new StringWriter();
    var err = new StringWriter();
    int exitCode =
        ExampleCommand.commandLine()
            .setOut(new PrintWriter(out))
            .setErr(new PrintWriter(err))
            .execute(args);
    return new Run(exitCode, out.toString(), err.toString());
  }

  @Test
  void everyExampleHasAPageInTheIndex() throws IOException {
    String index = Files.readString(Path.of("../README.md"));
    assertThat(run("list", "--output", "json").column("name"))
        .contains("wallet-ordering")
        .allSatisfy(name -> assertThat(index).contains("(patterns/docs/" + name + ".md)"));
  }

  @Test
  void everyPageHasASetupAndALessonInPlainText() throws IOException {
    for (String name : run("list", "--output", "json").column("name")) {
      Page page = Page.of(name);

      assertThat(Path.of("../..", page.path())).exists();
      assertThat(List.of(page.setup(), page.lesson()))
          .allSatisfy(text -> assertThat(text).endsWith(".").doesNotContain("](", "*", "```"));
    }
  }

  @Test
  void unknownNameIsAUsageError() {
    assertThat(run("walet"))
        .isEqualTo(
            new Run(2, "", "millrace: unknown example 'walet'; see `bin/millrace example list`\n"));
  }

  @Test
  void faultsAreNeverInjectedIntoARunningCluster() {
    Run run = run("power-loss", "--bootstrap", "127.0.0.1:1");

    assertThat(run.exitCode()).isOne();
    assertThat(run.out()).isEmpty();
    assertThat(run.err())
        .endsWith("\nmillrace: this example needs its own cluster; omit --bootstrap\n")
        .doesNotContain("Lesson");
  }

  @Test
  void deletesOnlyItsOwnTopicsFromARunningCluster() throws IOException {
    try (EmbeddedCluster cluster = EmbeddedCluster.builder().brokers(1).start();
        MillraceClient client = MillraceClient.connect(cluster.bootstrapServers())) {
      client.admin().createTopic(TopicSpec.of("example-mine", 1, 1)).join();

      Run run = run("poison-message", "--bootstrap", cluster.bootstrapServers(), "--output=json");

      assertThat(run.column("booked")).containsExactly("9", "99", "100");
      assertThat(run.err())
          .startsWith("Setup: The tenth of 100 invoices")
          .contains("\nLesson: A record that always fails")
          .endsWith("\nPage: examples/patterns/docs/poison-message.md\n");
      assertThat(client.admin().listTopics().join()).containsExactly("example-mine");
    }
  }

  @Test
  void tableAlignsTextLeftAndNumbersRight() {
    record Row(String name, long sentRecords, double seconds) {}
    assertThat(new ResultTable(List.of(new Row("naive", 12_000, 0.26))).text().lines())
        .containsExactly("NAME   SENT RECORDS  SECONDS", "naive        12,000      0.3");
  }

  @Test
  void examplesUseOnlyThePublicApi() {
    noClasses()
        .should()
        .dependOnClassesThat()
        .resideInAnyPackage(
            "io.millrace..internal..", "io.millrace..shaded..", "io.millrace.protocol..")
        .check(
            new ClassFileImporter()
                .withImportOption(new ImportOption.DoNotIncludeTests())
                .importPackages("io.millrace.examples"));
  }
}
