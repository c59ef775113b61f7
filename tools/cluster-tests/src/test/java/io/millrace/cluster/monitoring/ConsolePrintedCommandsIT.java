package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.millrace.tools.RunningCluster;
import java.io.IOException;
import java.net.http.HttpClient;
import java.nio.file.Files;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.List;
import java.util.Properties;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Runs the commands that the console prints, in a shell whose own cluster is the other one. */
@Tag("faults")
class ConsolePrintedCommandsIT {
  @RegisterExtension private static final RunningCluster plain = new RunningCluster(1);
  @RegisterExtension private static final RunningCluster secure = new RunningCluster(1, "--secure");

  @Test
  void workOnAPlainLocalCluster() throws IOException {
    check(plain, new ConsoleRequests(HttpClient.newHttpClient(), url(plain), ""), secure);
  }

  @Test
  void workOnASecureLocalCluster() throws Exception {
    var admin = new Properties();
    var trusted = KeyStore.getInstance(KeyStore.getDefaultType());
    trusted.load(null, null);
    try (var settings = Files.newInputStream(secure.home().resolve("security/admin.properties"));
        var ca = Files.newInputStream(secure.home().resolve("security/ca.pem"))) {
      admin.load(settings);
      trusted.setCertificateEntry(
          "ca", CertificateFactory.getInstance("X.509").generateCertificate(ca));
    }
    var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trust.init(trusted);
    var tls = SSLContext.getInstance("TLS");
    tls.init(null, trust.getTrustManagers(), null);
    var http = HttpClient.newBuilder().sslContext(tls).build();
    String login = "admin:" + admin.getProperty("auth.password");

    check(secure, new ConsoleRequests(http, url(secure), login), plain);
  }

  private static String url(RunningCluster cluster) throws IOException {
    String output = cluster.succeed("cluster", "up", "--output=json").out();
    return new ObjectMapper().readTree(output).get("console").asText();
  }

  private static void check(RunningCluster cluster, ConsoleRequests console, RunningCluster shell)
      throws IOException {
    for (String topic : List.of("orders", "orders.g.dlq")) {
      cluster.succeed("topic", "create", topic, "--partitions=1");
      cluster.succeedWith("a\nb\n", "produce", topic);
    }
    cluster.succeed("group", "reset", "g", "--topic=orders/0", "--to-offset=1");
    String reset = "group=g&topic=orders&to=latest";
    console.query("reset-plan?" + reset);

    paste(ConsoleRequests.json(console.post("reset", reset).join()).get("undoCommand"), shell);
    assertThat(console.query("reset-plan?" + reset).at("/changes/0/previous").asInt()).isOne();

    paste(console.query("redrive-plan?topic=orders.g.dlq&count=1&to=orders").get("command"), shell);
    assertThat(cluster.succeed("consume", "orders").out()).isEqualTo("a\nb\na\nb\n");
  }

  private static void paste(JsonNode command, RunningCluster shell) {
    shell.succeed(command.asText().replaceFirst("^bin/millrace ", "").split(" "));
  }
}
