package io.millrace.broker.credentials;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.Broker;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Properties;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the secret file and the startup errors without it. */
class ClusterSecretFileTest {

  @TempDir Path dir;

  @Test
  void createsAnOwnerOnlyFileOnce() throws IOException {
    Path file = dir.resolve("new/cluster.secret");
    assertThat(ClusterSecretFile.createIfMissing(file)).isTrue();
    String text = Files.readString(file);
    assertThat(text).matches("[0-9a-f]{64}\\R");
    assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
        .isEqualTo("rw-------");
    assertThat(ClusterSecretFile.createIfMissing(file)).isFalse();
    assertThat(file).hasContent(text.strip());
    assertThat(ClusterSecretFile.read(file).print()).isEqualTo(text.strip());
    assertThat(file.getParent()).isDirectoryContaining(file::equals);
    try (var files = Files.list(file.getParent())) {
      assertThat(files).hasSize(1);
    }
  }

  /** Kubernetes links each key of a secret to a file in a directory that it replaces. */
  @Test
  void acceptsAMountedSecretThatItsGroupMayRead() throws IOException {
    Path file = dir.resolve("..2026_01_01/secret");
    ClusterSecretFile.createIfMissing(file);
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("r--r-----"));
    Files.createSymbolicLink(dir.resolve("..data"), Path.of("..2026_01_01"));
    Path link = Files.createSymbolicLink(dir.resolve("secret"), Path.of("..data/secret"));
    assertThat(file).hasContent(ClusterSecretFile.read(link).print());
  }

  @ParameterizedTest
  @ValueSource(strings = {"rw-r--r--", "rw-rw----", "rw-----w-"})
  void rejectsAFileThatEveryoneMayReadOrOthersMayChange(String mode) throws IOException {
    Path file = dir.resolve("cluster.secret");
    ClusterSecretFile.createIfMissing(file);
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(mode));
    assertThatThrownBy(() -> ClusterSecretFile.read(file))
        .isInstanceOf(ConfigException.class)
        .hasMessageStartingWith(
            file + " has mode " + mode + " and is accessible to other users; run chmod 600 on it");
    assertThatThrownBy(() -> ClusterSecretFile.createIfMissing(file))
        .isInstanceOf(ConfigException.class);
  }

  @Test
  void rejectsAndKeepsACorruptFile() throws IOException {
    Path file = dir.resolve("cluster.secret");
    Files.createFile(
        file, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
    Files.writeString(file, "c0ffee");
    assertThatThrownBy(() -> ClusterSecretFile.createIfMissing(file))
        .isInstanceOf(ConfigException.class)
        .hasMessageStartingWith(
            file + ": a cluster secret must be one line of 64 hexadecimal digits")
        .hasMessageNotContaining("c0ffee");
    assertThat(file).hasContent("c0ffee");
  }

  private BrokerConfig config(String brokers, Path secretOrNull) {
    Properties properties = new Properties();
    properties.setProperty("broker.id", "1");
    properties.setProperty("listen", "127.0.0.1:0");
    properties.setProperty("data.dir", dir.resolve("data").toString());
    properties.setProperty("cluster.brokers", brokers);
    if (secretOrNull != null) {
      properties.setProperty("cluster.secret.file", secretOrNull.toString());
    }
    return BrokerConfig.of(properties, 256L << 20, List.of());
  }

  private void rejected(BrokerConfig config, String message) {
    assertThatThrownBy(() -> Broker.start(config, new LocalDisk(), reason -> {}))
        .isInstanceOf(ConfigException.class)
        .hasMessage(message);
  }

  private static String missing(String others) {
    return "cluster.secret.file is missing, but the cluster has other brokers "
        + others
        + ". Set it to the shared secret file: `broker format` creates it on the first"
        + " broker, and the others need a copy";
  }

  @Test
  void requiresASecretForConfiguredPeers() {
    rejected(config("3@127.0.0.1:1,2@127.0.0.1:2", null), missing("[2, 3]"));
    Path absent = dir.resolve("absent");
    rejected(
        config("2@127.0.0.1:2", absent),
        absent
            + " does not exist; copy it from another broker, or run `broker format` to"
            + " create it for a new cluster");
  }

  /** The other brokers appear only in the data directory. */
  @Test
  void requiresASecretForInitialVoters() {
    BrokerStorage.format(new LocalDisk(), dir.resolve("data"), "shop", 1, List.of(1, 2, 3));
    rejected(config("1@127.0.0.1:7171", null), missing("[2, 3]"));
  }
}
