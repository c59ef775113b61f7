package io.millrace.broker.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.net.NetworkConfig;
import io.millrace.broker.raft.RaftSettings;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BrokerConfigTest {

  private static final long HEAP = 512L << 20;

  @TempDir Path dir;

  private static Properties valid() {
    Properties properties = new Properties();
    properties.setProperty("broker.id", "1");
    properties.setProperty("listen", "127.0.0.1:7171");
    properties.setProperty("data.dir", "/var/lib/millrace/b1");
    properties.setProperty(
        "cluster.brokers", "1@127.0.0.1:7171, 2@127.0.0.1:7172, 3@127.0.0.1:7173");
    return properties;
  }

  private static BrokerConfig with(String... keysAndValues) {
    Properties properties = valid();
    for (int i = 0; i < keysAndValues.length; i += 2) {
      properties.setProperty(keysAndValues[i], keysAndValues[i + 1]);
    }
    return BrokerConfig.of(properties, HEAP, List.of());
  }

  @Test
  void substitutesEnvironmentVariables() {
    var environment = Map.of("ID", "2", "DIR", "a$1\\b");

    assertThat(BrokerConfig.substitute("${DIR}/$ID-${ID}", environment)).isEqualTo("a$1\\b/$ID-2");
    assertThatThrownBy(() -> BrokerConfig.substitute("${HOST}:1", environment))
        .isInstanceOf(ConfigException.class)
        .hasMessageContaining("variable HOST is not set");
  }

  @Test
  void readsAFileAndFillsInTheDefaults() throws IOException {
    Path file = dir.resolve("broker.properties");
    Files.writeString(
        file,
        """
        # a comment
        broker.id = 2
        cluster.id = shop
        listen = 0.0.0.0:7171
        advertised = broker2:7171
        data.dir = %s
        cluster.brokers = 1@broker1:7171,2@broker2:7171,3@broker3:7171
        cluster.secret.file = %s
        peer.tls.certificate = /tls/b2.pem
        peer.tls.key = /tls/b2.key
        peer.tls.trust = /tls/trust.pem
        max.frame.bytes = 32 MiB
        """
            .formatted(dir.resolve("data"), dir.resolve("secret")));
    BrokerConfig config = BrokerConfig.load(file, List.of());
    assertThat(config.get(BrokerConfig.BROKER_ID)).isEqualTo(2);
    assertThat(config.get(BrokerConfig.CLUSTER_ID)).isEqualTo("shop");
    assertThat(config.get(BrokerConfig.LISTEN)).isEqualTo(new HostPort("0.0.0.0", 7171));
    assertThat(config.get(BrokerConfig.ADVERTISED)).isEqualTo(new HostPort("broker2", 7171));
    assertThat(config.get(BrokerConfig.DATA_DIR)).isEqualTo(dir.resolve("data"));
    assertThat(config.get(BrokerConfig.CLUSTER_BROKERS))
        .containsOnlyKeys(1, 2, 3)
        .containsEntry(3, new HostPort("broker3", 7171));
    assertThat(config.get(BrokerConfig.CLUSTER_SECRET_FILE)).isEqualTo(dir.resolve("secret"));
    assertThat(config.peerTls())
        .isEqualTo(
            new TlsFiles(
                Path.of("/tls/b2.pem"), Path.of("/tls/b2.key"), Path.of("/tls/trust.pem")));
    assertThat(config.get(BrokerConfig.MAX_FRAME_BYTES)).isEqualTo(32 << 20);
    assertThat(RaftSettings.from(config))
        .isEqualTo(new RaftSettings(2_000, 60_000, 100L << 20, 4L << 20, 21_600_000));
    assertThat(config.describe())
        .contains("max.frame.bytes = 32 MiB (file)")
        .hasLineCount(BrokerConfig.of(valid(), HEAP, List.of()).keys().size());
    assertThat(config.describe())
        .contains("broker.id = 2 (file)", "raft.election.timeout.millis = 2000 (default)");
  }

  @Test
  void connectionsFollowTheHeapAndTheFileDescriptors() {
    assertThat(BrokerConfig.defaultConnections(256L << 20, 100_000)).isEqualTo(512);
    assertThat(BrokerConfig.defaultConnections(4L << 30, 100_000)).isEqualTo(8192);
    assertThat(BrokerConfig.defaultConnections(4L << 30, 1024)).isEqualTo(512);
  }

  @Test
  void partitionsGetTheFileDescriptorsThatConnectionsLeave() {
    assertThat(BrokerConfig.defaultPartitions(256L << 20, 100_000)).isEqualTo(512);
    assertThat(BrokerConfig.defaultPartitions(4L << 30, 100_000)).isEqualTo(4096);
    assertThat(BrokerConfig.defaultPartitions(4L << 30, 1024)).isEqualTo(64);
  }

  @Test
  void budgetsFollowTheHeapAndAlwaysHoldTwoFrames() {
    BrokerConfig small = BrokerConfig.of(valid(), 64L << 20, List.of());
    assertThat(small.get(BrokerConfig.NETWORK_IN_BYTES)).isEqualTo(40L << 20);
    assertThat(NetworkConfig.from(small).outBytes()).isEqualTo(16L << 20);
    assertThat(small.get(BrokerConfig.APPEND_INFLIGHT_BYTES)).isEqualTo(40L << 20);
    assertThat(small.fetchResponseBytes()).isEqualTo(64L << 20);
    BrokerConfig large = BrokerConfig.of(valid(), 4L << 30, List.of());
    assertThat(large.get(BrokerConfig.NETWORK_IN_BYTES)).isEqualTo(512L << 20);
    assertThat(NetworkConfig.from(large).outBytes()).isEqualTo(512L << 20);
    assertThat(large.get(BrokerConfig.APPEND_INFLIGHT_BYTES)).isEqualTo(512L << 20);
    assertThat(large.fetchResponseBytes()).isEqualTo(1L << 30);
  }

  @Test
  void faultsAreForbiddenUnlessAllowed() {
    assertThat(BrokerConfig.of(valid(), HEAP, List.of()).get(BrokerConfig.FAULTS_ALLOWED))
        .isFalse();
    assertThat(with("faults.allowed", "false").get(BrokerConfig.FAULTS_ALLOWED)).isFalse();
    assertThat(with("faults.allowed", "true").get(BrokerConfig.FAULTS_ALLOWED)).isTrue();
    assertThatThrownBy(() -> with("faults.allowed", "yes"))
        .isInstanceOf(ConfigException.class)
        .hasMessage("Invalid faults.allowed = yes: expected true or false");
  }

  @Test
  void advertisedDefaultsToListen() {
    BrokerConfig config = BrokerConfig.of(valid(), HEAP, List.of());
    assertThat(config.get(BrokerConfig.ADVERTISED)).isEqualTo(config.get(BrokerConfig.LISTEN));
    assertThat(config.get(BrokerConfig.CLUSTER_ID)).isEmpty();
    assertThat(config.get(BrokerConfig.CLUSTER_SECRET_FILE)).isNull();
    assertThat(config.peerTls()).isNull();
  }

  @Test
  void acceptsPortZero() {
    Properties properties = valid();
    properties.setProperty("listen", "127.0.0.1:0");
    properties.setProperty("cluster.brokers", "2@127.0.0.1:7172");
    assertThat(BrokerConfig.of(properties, HEAP, List.of()).get(BrokerConfig.ADVERTISED).port())
        .isZero();
  }

  @Test
  void reportsAllUnknownKeysAndTranslatesThoseOfKafka() {
    assertThatThrownBy(
            () ->
                with(
                    "log.retention.hours",
                    "168",
                    "log.retention.minutes",
                    "-1",
                    "num.io.threads",
                    "8"))
        .hasMessage(
            "Unknown key log.retention.hours. Replace it with log.retention.ms=604800000."
                + " Unknown key log.retention.minutes. Replace it with log.retention.ms=-1."
                + " Unknown key num.io.threads. Remove it.");
  }

  @Test
  void readsAFileFromWindowsAndNamesWhatItWouldMisread(@TempDir Path directory) throws IOException {
    Path file = directory.resolve("windows.properties");
    String text = "broker.id=7\r\nlisten=127.0.0.1:0\r\n# A comment\r\ndata.dir=";
    Files.writeString(file, "\uFEFF" + text + "/a \\#1\r\n\r\n");
    assertThat(BrokerConfig.load(file, List.of()).get(BrokerConfig.DATA_DIR)).hasToString("/a #1");

    Files.writeString(file, text + "/a", StandardCharsets.UTF_16);
    assertThatThrownBy(() -> BrokerConfig.load(file, List.of())).hasMessageContaining("not UTF-8");
    for (String value : List.of("~/a", "\"/a\"", "/a # mine")) {
      Files.writeString(file, text + value);
      assertThatThrownBy(() -> BrokerConfig.load(file, List.of()))
          .hasMessageContaining("data.dir=" + value + " has a quote");
    }
  }

  @Test
  void suggestsKeyForTypo() {
    assertThatThrownBy(() -> with("max.conections", "10"))
        .isInstanceOf(ConfigException.class)
        .hasMessage("Unknown key max.conections. Did you mean max.connections?");
    assertThatThrownBy(() -> with("raft.election.timeout.ms", "10"))
        .hasMessageContaining("Did you mean raft.election.timeout.millis?");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "broker.id | 0 | must be at least 1",
        "broker.id | 65536 | must be at most 65535",
        "broker.id | one | expected an integer",
        "listen | 7171 | \"7171\" is not in the form host:port",
        "listen | a:b | \"a:b\" has the non-numeric port",
        "listen | a:70000 | port 70000 is outside 0..65535",
        "listen | ::1:7171 | \"::1:7171\" needs brackets",
        "listen | 0.0.0.0:7171 | must be a host and port that clients and brokers can connect to",
        "advertised | 127.0.0.1:0 | must be a host and port",
        "advertised | other:7171 | must match this broker's entry in cluster.brokers",
        "cluster.brokers | 127.0.0.1:7171 | expected id@host:port",
        "cluster.brokers | 2@a:1,2@b:1 | broker 2 is listed twice",
        "cluster.brokers | 2@0.0.0.0:1 | broker 2 needs a specific host and port",
        "cluster.brokers | 0@a:1 | must be at least 1",
        "peer.tls.key | /k | TLS needs peer.tls.certificate, peer.tls.key and peer.tls.trust",
        "max.frame.bytes | 1000 | must be at least 1048576",
        "max.frame.bytes | 1GiB | must be at most 268435456",
        "max.frame.bytes | 20 MB | expected bytes, or an integer with KiB, MiB or GiB",
        "max.frame.bytes | 99999999999GiB | expected bytes",
        "network.in.bytes | 1MiB | must be at least max.frame.bytes, 20971520",
        "append.inflight.bytes | 1MiB | must be at least max.frame.bytes, 20971520",
        "max.connections | 0 | must be at least 1",
        "network.peer.threads | 65 | must be at most 64",
        "handshake.timeout.millis | 99 | must be at least 100",
        "raft.election.timeout.millis | 99 | must be at least 100",
        "raft.election.timeout.millis | 60001 | must be at most 60000",
        "checkpoint.interval.millis | 1 | must be at least 100",
        "disk.low.bytes | 1 | must be at least 1048576",
      })
  void rejectsInvalidValue(String key, String value, String message) {
    assertThatThrownBy(() -> with(key, value))
        .isInstanceOf(ConfigException.class)
        .hasMessageStartingWith("Invalid ")
        .hasMessageContaining(" = " + value + ": " + message);
  }

  @ParameterizedTest
  @CsvSource({"broker.id", "listen", "data.dir", "cluster.brokers"})
  void reportsMissingRequiredKey(String key) {
    Properties properties = valid();
    properties.remove(key);
    assertThatThrownBy(() -> BrokerConfig.of(properties, HEAP, List.of()))
        .isInstanceOf(ConfigException.class)
        .hasMessageStartingWith(key + " is missing. ");
  }

  @Test
  void blankValueCountsAsMissing() {
    assertThatThrownBy(() -> with("data.dir", "  ")).hasMessageStartingWith("data.dir is missing");
  }

  @Test
  void fileErrorsNameTheFile() throws IOException {
    Path missing = dir.resolve("none.properties");
    assertThatThrownBy(() -> BrokerConfig.load(missing, List.of()))
        .hasMessage("Configuration file " + missing + " does not exist");
    Path broken = dir.resolve("broken.properties");
    Files.writeString(broken, "broker.id = \\u00zz");
    assertThatThrownBy(() -> BrokerConfig.load(broken, List.of()))
        .hasMessageStartingWith("Cannot read " + broken);
    Path typo = dir.resolve("typo.properties");
    Files.writeString(typo, "brokerid = 1");
    assertThatThrownBy(() -> BrokerConfig.load(typo, List.of()))
        .hasMessage(typo + ": Unknown key brokerid. Did you mean broker.id?");
  }

  @Test
  void addressesWithBracketsAndNames() {
    assertThat(HostPort.parse("[::1]:9")).isEqualTo(new HostPort("::1", 9)).hasToString("[::1]:9");
    assertThat(HostPort.parse(" host.example:1 ")).hasToString("host.example:1");
  }
}
