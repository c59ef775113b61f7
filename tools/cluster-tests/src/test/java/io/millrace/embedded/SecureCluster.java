package io.millrace.embedded;

import io.millrace.auth.CertificateAuthority;
import io.millrace.broker.config.TlsFiles;
import io.millrace.broker.credentials.TestTls;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Acl;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Properties;
import javax.net.ssl.SSLContext;
import org.apache.kafka.common.security.scram.ScramLoginModule;

/** An embedded cluster with TLS, client certificates and logins, and an administrator's client. */
record SecureCluster(EmbeddedCluster cluster, CertificateAuthority ca, MillraceClient admin)
    implements AutoCloseable {

  static final String ADMIN = "admin";

  /** The name of the certificate that all brokers present. It is valid for 127.0.0.1 only. */
  static final String SERVER = "server";

  static SecureCluster start(Path directory, EmbeddedCluster.Builder builder) throws IOException {
    var ca = new CertificateAuthority(directory.resolve("ca"));
    TlsFiles files = ca.issue(SERVER, "127.0.0.1");
    EmbeddedCluster cluster =
        builder
            .admin(ADMIN, passwordOf(ADMIN))
            .setting("tls.certificate", files.certificate())
            .setting("tls.key", files.key())
            .setting("tls.trust", files.trust())
            .setting("tls.client.trust", files.trust())
            .start();
    var config =
        ClientConfig.builder(cluster.bootstrap())
            .tls(ca.certificate())
            .credentials(ADMIN, passwordOf(ADMIN));
    return new SecureCluster(cluster, ca, MillraceClient.connect(config.build()));
  }

  static String passwordOf(String user) {
    return "secret-of-" + user;
  }

  void addUser(String user, Acl... acls) {
    admin.admin().security().createUser(user, passwordOf(user)).join();
    if (acls.length > 0) {
      admin.admin().security().grant(acls).join();
    }
  }

  /** Returns settings with TLS but without a login. */
  ClientConfig.Builder clientConfig() {
    return ClientConfig.builder(cluster.bootstrap()).tls(caFile());
  }

  MillraceClient connect(String user) {
    return MillraceClient.connect(clientConfig().credentials(user, passwordOf(user)).build());
  }

  Path caFile() {
    return ca.certificate();
  }

  SSLContext sslContext() throws IOException {
    return TestTls.context(caFile(), null);
  }

  TlsFiles issueClientCertificate(String user) throws IOException {
    return ca.issue(user);
  }

  Properties kafkaProperties(String user) {
    var properties = new Properties();
    properties.put("bootstrap.servers", cluster.kafkaBootstrapServers());
    properties.put("security.protocol", "SASL_SSL");
    properties.put("ssl.truststore.type", "PEM");
    properties.put("ssl.truststore.location", caFile().toString());
    properties.put("sasl.mechanism", "SCRAM-SHA-256");
    properties.put(
        "sasl.jaas.config",
        "%s required username=\"%s\" password=\"%s\";"
            .formatted(ScramLoginModule.class.getName(), user, passwordOf(user)));
    return properties;
  }

  @Override
  public void close() throws IOException {
    admin.close();
    cluster.close();
  }
}
