package io.millrace.cluster.upgrade;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.embedded.ClusterFixture;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Opens what the last release has stored. Each fixture is named after the commit whose build wrote
 * it with src/it/released-data/write.sh, and has these files:
 *
 * <pre>
 * data.tar.gz    the directories of killed brokers, and a backup; never change it
 * content.txt    a {@link Transcript} of that build on those directories
 * restored.txt   one on a cluster that it has restored from the backup
 * </pre>
 */
class ReleasedDataIT {
  /** The commit of the last release. */
  static final String RELEASE = "54b50540";

  static final Path FIXTURES = Path.of("src/it/released-data");

  /** The administrator in the stored data. */
  private static final String USER = "ann";

  private static final String PASSWORD = "fixture-password";

  @TempDir private Path directory;

  @Test
  void opensTheDataDirectories() throws Exception {
    open(FIXTURES.resolve(RELEASE), directory);
  }

  @Test
  void restoresTheBackup() throws Exception {
    restore(FIXTURES.resolve(RELEASE), directory);
  }

  static void open(Path fixture, Path directory) throws Exception {
    unpack(fixture, directory);
    int brokers = Files.exists(directory.resolve("broker-3")) ? 3 : 1;
    try (var cluster = start(directory, brokers, USER)) {
      Transcript.replay(fixture.resolve("content.txt"), terminal(cluster, directory, USER));
      assertThat(cluster.fatalErrors()).isEmpty();
    }
  }

  static void restore(Path fixture, Path directory) throws Exception {
    unpack(fixture, directory);
    try (var cluster = start(directory.resolve("restored"), 1, "admin")) {
      TestTerminal terminal = terminal(cluster, directory, "admin");
      var restored = terminal.run("restore", directory + "/backup", "--replicas", "1");
      assertThat(restored.exitCode()).as(restored.toString()).isZero();
      Transcript.replay(fixture.resolve("restored.txt"), terminal(cluster, directory, USER));
      assertThat(cluster.fatalErrors()).isEmpty();
    }
  }

  static void unpack(Path fixture, Path directory) throws Exception {
    String archive = fixture.resolve("data.tar.gz").toString();
    var tar = new ProcessBuilder("tar", "xf", archive, "-C", directory.toString());
    assertThat(tar.start().waitFor()).isZero();
  }

  /** The user is created only if the data has none. Otherwise the stored password must match. */
  private static ClusterFixture start(Path directory, int brokers, String user) throws IOException {
    return ClusterFixture.builder()
        .brokers(brokers)
        .directory(directory)
        .admin(user, PASSWORD)
        .start();
  }

  private static TestTerminal terminal(ClusterFixture cluster, Path directory, String user)
      throws IOException {
    Path credentials = Files.createTempFile(directory, "credentials", null); // Only we can read it.
    Files.writeString(credentials, "auth.user=%s%nauth.password=%s".formatted(user, PASSWORD));
    return new TestTerminal(directory)
        .with("MILLRACE_BOOTSTRAP", cluster.bootstrapServers())
        .with("MILLRACE_CREDENTIALS", credentials.toString());
  }
}
