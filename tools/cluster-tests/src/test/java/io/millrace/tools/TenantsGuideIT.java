package io.millrace.tools;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Runs the shell blocks of the guide to tenants. The comment after a command is its assertion. */
@EnabledOnOs(OS.LINUX)
class TenantsGuideIT {
  private static final Path ROOT = Path.of("../..").toAbsolutePath().normalize();

  @RegisterExtension static final RunningCluster CLUSTER = new RunningCluster(1, "--secure");

  @TempDir private Path directory;

  @Test
  void commandsDoWhatTheGuideSays() throws Exception {
    String script =
        Pattern.compile("(?s)```sh\n(.*?)```")
            .matcher(Files.readString(ROOT.resolve("docs/guides/security.md")))
            .results()
            .map(block -> block.group(1))
            .collect(joining())
            .replaceAll("(.*)# prints (.*)", "$1 >out; grep -F '$2' out")
            .replaceAll("(.*)# omits (.*)", "$1 >out; if grep -F '$2' out; then exit 1; fi")
            .replaceAll("(.*)# fails with (.*)", "if $1 2>out; then exit 1; fi; grep $2 out");
    assertThat(script).contains("grep NOT_AUTHORIZED").doesNotContain("#");
    Files.createSymbolicLink(directory.resolve("bin"), ROOT.resolve("bin"));
    Path log = directory.resolve("log");
    var bash =
        new ProcessBuilder("bash", "-exc", script)
            .directory(directory.toFile())
            .redirectErrorStream(true)
            .redirectOutput(log.toFile());
    bash.environment().put("MILLRACE_HOME", CLUSTER.home().toString());
    bash.environment().put("MILLRACE_APP", ROOT + "/tools/release/target/lib");
    bash.environment().put("MILLRACE_CDS", "off");

    assertThat(bash.start().waitFor()).as(Files.readString(log)).isZero();
  }
}
