package io.millrace.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import picocli.CommandLine;

class CommandContextTest {

  private static String remedy(String message, String... options) {
    return CommandLine.populateCommand(new CommandContext(Terminal.system()), options)
        .forThisCluster(message);
  }

  @Test
  void aRemedyRepeatsTheChoiceOfTheCluster() {
    assertThat(remedy("run: bin/millrace cluster wipe 1", "--home=/srv/ann's $x"))
        .isEqualTo("run: bin/millrace --home '/srv/ann'\\''s $x' cluster wipe 1");
    assertThat(remedy("run: bin/millrace cluster wipe 1"))
        .isEqualTo("run: bin/millrace cluster wipe 1");
  }

  @Test
  void aRemedyForAnotherClusterStaysAsItIs() {
    String other = "stop it with: bin/millrace cluster down --home /b";
    assertThat(remedy(other, "--home=/a")).isEqualTo(other);
  }
}
