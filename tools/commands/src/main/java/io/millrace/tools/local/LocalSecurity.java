package io.millrace.tools.local;

import static io.millrace.tools.cli.ClusterHome.KAFKA_FILE;
import static io.millrace.tools.cli.ClusterHome.KCAT_FILE;

import io.millrace.auth.AdminFile;
import io.millrace.auth.CertificateAuthority;
import io.millrace.broker.config.TlsFiles;
import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.ClusterFile.Member;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.ConnectOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;
import java.util.Properties;
import java.util.UUID;

/**
 * The certificates and credentials of {@code cluster up --secure}, which are created on demand.
 * {@link ConfigureCommand} creates the same files for a cluster on other machines.
 */
record LocalSecurity(ClusterHome home, ClusterFile cluster) {

  private static final String ADMIN = "admin";

  private static final String CLIENT_SETTINGS =
      """
      bootstrap.servers=%s
      tls.trust=%s
      auth.user=admin
      auth.password=%s
      """;

  private static final String KAFKA_SETTINGS =
      """
      bootstrap.servers=%s
      security.protocol=SASL_SSL
      ssl.truststore.type=PEM
      ssl.truststore.location=%s
      sasl.mechanism=SCRAM-SHA-256
      sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
      username="admin" password="%s";
      """;

  private static final String KCAT_SETTINGS =
      """
      bootstrap.servers=%s
      security.protocol=SASL_SSL
      ssl.ca.location=%s
      sasl.mechanism=SCRAM-SHA-256
      sasl.username=admin
      sasl.password=%s
      """;

  private static final String BROKER_SETTINGS =
      """
      auth.enabled=true
      tls.certificate=%1$s
      tls.key=%2$s
      tls.trust=%3$s
      peer.tls.certificate=%1$s
      peer.tls.key=%2$s
      peer.tls.trust=%3$s""";

  /** Returns a broker's settings. One certificate serves both its clients and its peers. */
  String brokerSettings(Member broker) throws IOException {
    CertificateAuthority ca = authority();
    String name = "broker-" + broker.id();
    TlsFiles files = ca.filesOf(name);
    if (!Files.exists(files.certificate())) {
      ca.issue(name, name, "localhost", "127.0.0.1", broker.host().replaceAll("[\\[\\]]", ""));
    }
    return brokerSettings(files);
  }

  static String brokerSettings(TlsFiles files) {
    return BROKER_SETTINGS.formatted(files.certificate(), files.key(), files.trust());
  }

  void addAdministrator(AdminFile target) throws IOException {
    if (!Files.exists(home.adminCredentials())) {
      writeClientFiles(UUID.randomUUID().toString());
    }
    Properties credentials = ConnectOptions.readCredentials(home.adminCredentials());
    target.write(ADMIN, credentials.getProperty("auth.password", "").toCharArray(), false);
  }

  void writeClientFiles(String password) throws IOException {
    Path ca = authority().certificate();
    write(file(KAFKA_FILE), KAFKA_SETTINGS.formatted(cluster.kafkaBootstrap(), ca, password));
    write(file(KCAT_FILE), KCAT_SETTINGS.formatted(cluster.kafkaBootstrap(), ca, password));
    write(
        home.adminCredentials(),
        CLIENT_SETTINGS.formatted(String.join(",", cluster.addresses()), ca, password));
  }

  /** Adds the locations that clients need to a command's output. */
  void describe(Map<String, Object> fields) throws IOException {
    fields.put("caCertificate", authority().certificate().toString());
    fields.put("credentials", home.adminCredentials().toString());
    fields.put("kafkaConfig", file(KAFKA_FILE).toString());
    fields.put("kcatConfig", file(KCAT_FILE).toString());
  }

  CertificateAuthority authority() throws IOException {
    return new CertificateAuthority(home.securityDirectory());
  }

  private Path file(String name) {
    return home.securityDirectory().resolve(name);
  }

  /** The directory has mode 700, so the file is never exposed. */
  static void write(Path file, String text) throws IOException {
    Files.writeString(file, text);
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
  }
}
