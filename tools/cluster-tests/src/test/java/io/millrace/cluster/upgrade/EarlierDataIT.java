package io.millrace.cluster.upgrade;

import static io.millrace.cluster.upgrade.ReleasedDataIT.FIXTURES;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.tools.TestTerminal;
import io.millrace.tools.cli.ExitCodes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Like {@link ReleasedDataIT}, for all earlier fixtures. Each has what its build could store. */
class EarlierDataIT {
  @TempDir private Path directory;

  static Stream<Path> fixtures() throws IOException {
    return Files.list(FIXTURES)
        .filter(fixture -> Files.isDirectory(fixture) && !fixture.endsWith(ReleasedDataIT.RELEASE))
        .sorted();
  }

  static Stream<Path> backups() throws IOException {
    return fixtures().filter(fixture -> Files.exists(fixture.resolve("restored.txt")));
  }

  @ParameterizedTest
  @MethodSource("fixtures")
  void opensTheDataDirectories(Path fixture) throws Exception {
    ReleasedDataIT.open(fixture, directory);
  }

  @ParameterizedTest
  @MethodSource("backups")
  void restoresTheBackup(Path fixture) throws Exception {
    ReleasedDataIT.restore(fixture, directory);
  }

  @Test
  void namesTheWayToRestoreABackupOfFormat1() throws Exception {
    ReleasedDataIT.unpack(FIXTURES.resolve("b4531d79"), directory);
    var terminal = new TestTerminal(directory);
    String backup = directory.resolve("backup").toString();

    for (var result :
        Stream.of("restore --list", "restore --dry-run", "backup --keep=1 --prune-only")
            .map(command -> Stream.concat(Stream.of(command.split(" ")), Stream.of(backup)))
            .map(arguments -> terminal.run(arguments.toArray(String[]::new)))
            .toList()) {
      assertThat(result.exitCode()).isEqualTo(ExitCodes.FAILED);
      assertThat(result.err())
          .contains("format 1", "restore it with the build that wrote it")
          .doesNotContain("delete");
    }
  }
}
