package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the launcher on a copy of the jars, with the JDK of this test. */
@Tag("faults")
class ClassArchiveIT {
  private static final Path ROOT = Path.of("../..").toAbsolutePath().normalize();
  private static final String VERSION = "millrace --version";

  @TempDir private Path directory;

  @Test
  void archiveIsCreatedOnceAndIgnoredIfUnusable() throws Exception {
    // The space tests the launcher's quoting. The jars are links, because JDK 17 archives no class
    // from a jar whose real path contains a space.
    run("mkdir jars 'my lib' && cp \"$ROOT\"/tools/release/target/lib/*.jar jars");
    run("ln -s \"$PWD\"/jars/*.jar 'my lib'");
    String version = run("MILLRACE_CDS=off " + VERSION);

    assertThat(run(VERSION + " & " + VERSION + "; wait")).isEqualTo(version + version);
    assertThat(run("ls -d */classes-*")).matches("my lib/classes-\\d+\\.jsa\n");
    assertThat(run("MILLRACE_JAVA_OPTIONS=-Xlog:class+load " + VERSION))
        .contains("MillraceCommand source: shared objects file");

    // The directory of a failed attempt keeps the launcher from replacing the archive.
    run("mkdir \"$(ls */*.jsa).tmp\"");
    assertThat(run("touch */*.jar; " + VERSION)).as("stale").isEqualTo(version);
    assertThat(run("echo garbage >bad; mv -f bad */*.jsa; " + VERSION)).isEqualTo(version);
    assertThat(run("rm -f */*.jsa; " + VERSION)).as("missing").isEqualTo(version);
  }

  private String run(String script) throws IOException, InterruptedException {
    Path output = directory.resolve("output");
    var builder =
        new ProcessBuilder("sh", "-ec", script)
            .directory(directory.toFile())
            .redirectErrorStream(true)
            .redirectOutput(output.toFile());
    var environment = builder.environment();
    environment.put("ROOT", ROOT.toString());
    environment.put("PATH", ROOT + "/bin:" + System.getenv("PATH"));
    environment.put("JAVA_HOME", System.getProperty("java.home"));
    environment.put("MILLRACE_APP", "my lib");
    environment.put("MILLRACE_CDS", "wait");
    assertThat(builder.start().waitFor()).as("%s%n%s", script, Files.readString(output)).isZero();
    return Files.readString(output);
  }
}
