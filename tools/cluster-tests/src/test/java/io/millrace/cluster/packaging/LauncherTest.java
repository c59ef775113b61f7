package io.millrace.cluster.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs bin/millrace with a "java" that only prints its arguments. */
class LauncherTest {

  @TempDir Path home;

  @ParameterizedTest
  @CsvSource({
    "broker start --config b.properties, -Dbroker",
    "--quiet broker --home x start, -Dbroker",
    "produce orders, -Xmx1g",
    "--output json --home=x consume orders, -Xmx1g",
    "topic create load, -Xmx256m",
    "--home backup cluster status, -Xmx256m",
    "produce --key broker start, -Xmx1g",
    "topic --home, -Xmx256m"
  })
  void choosesJvmOptionsByTheCommand(String arguments, String option) throws Exception {
    Path java = Files.createDirectory(home.resolve("bin")).resolve("java");
    Files.writeString(java, "#!/bin/sh\necho \"$@\"\n");
    assertThat(java.toFile().setExecutable(true)).isTrue();
    Files.writeString(home.resolve("release"), "JAVA_VERSION=\"17\"\n");
    Files.writeString(home.resolve("broker-jvm.options"), "-Dbroker\n");
    var launcher = new ProcessBuilder(("../../bin/millrace " + arguments).split(" "));
    launcher
        .environment()
        .putAll(
            Map.of(
                "JAVA_HOME",
                home.toString(),
                "MILLRACE_APP",
                home.toString(),
                "MILLRACE_CDS",
                "off"));

    Process process = launcher.redirectErrorStream(true).start();

    assertThat(process.inputReader().readLine()).contains(option).endsWith(arguments);
  }
}
