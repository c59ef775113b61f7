package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.datadir.DataLayout;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Follows the security guide on broker processes. */
class SecureCommandsIT {

  @RegisterExtension static final RunningCluster CLUSTER = new RunningCluster(1, "--secure");

  @TempDir Path directory;

  private static String run(String input, String command) {
    return CLUSTER.succeedWith(input, command.split(" ")).out();
  }

  private static String fail(String input, String command) {
    return CLUSTER.failWith(input, command.split(" "));
  }

  /** Writes a credentials file and returns the option for it. */
  private String as(String user, String password) throws IOException {
    Path file = Files.createTempFile(directory, user, ".properties");
    Files.write(
        file,
        List.of(
            "tls.trust=" + CLUSTER.home().resolve("security/ca.pem"),
            "auth.user=" + user,
            "auth.password=" + password));
    return " --credentials " + file;
  }

  @Test
  void managesUsersAndAcls() throws IOException {
    String shop = as("shop", "first");
    run("", "topic create orders --partitions 1 --replicas 1");
    run("first\n", "user create shop");
    assertThat(fail("denied\n", "produce orders" + shop)).contains("NOT_AUTHORIZED");

    run("", "acl grant shop read,write --topic ord*");
    run("allowed\n", "produce orders" + shop);
    assertThat(run("", "consume orders" + shop)).isEqualTo("allowed\n");
    assertThat(fail("", "acl grant shop admin --cluster" + shop)).contains("NOT_AUTHORIZED");

    run("", "acl grant shop write --transaction shop-*");
    assertThat(run("", "acl list --output plain")).contains("shop\twrite\ttransaction\tshop-*\n");
    assertThat(fail("", "transaction abort shop-1" + shop)).contains("NOT_AUTHORIZED");
    run("", "acl revoke shop write --topic ord* --transaction shop-*");
    assertThat(run("", "acl list --output plain" + shop)).isEqualTo("shop\tread\ttopic\tord*\n");
    assertThat(fail("denied\n", "produce orders" + shop)).contains("NOT_AUTHORIZED");

    run("second\n", "user set-password shop");
    assertThat(fail("", "topic list" + shop)).contains("UNAUTHENTICATED");
    assertThat(run("", "consume orders" + as("shop", "second"))).isEqualTo("allowed\n");
    run("", "user delete shop");
    assertThat(run("", "user list")).contains("admin").doesNotContain("shop");
  }

  @Test
  void explainsMissingOrExposedCredentials() throws IOException {
    String status = "cluster status --bootstrap 127.0.0.1:" + CLUSTER.basePort();
    assertThat(fail("", status)).contains("requires TLS", "--credentials");

    Path copy =
        Files.copy(new ClusterHome(CLUSTER.home()).adminCredentials(), directory.resolve("copy"));
    CLUSTER.awaitHealthy();
    run("", status + " --credentials " + copy);
    assertThat(fail("", "cluster status" + as("nobody", "wrong")))
        .contains("wrong user name or password");
    Files.setPosixFilePermissions(copy, PosixFilePermissions.fromString("rw-r--r--"));
    assertThat(fail("", status + " --credentials " + copy)).contains("chmod 600");
  }

  /** The new broker uses peer TLS on the port that also serves client TLS. */
  @Test
  @Tag("faults")
  void addsABrokerAndResetsAnAdministrator() throws IOException {
    run("", "cluster stop 1");
    run(
        "rescued\n",
        "broker reset-admin root --config " + CLUSTER.home().resolve("broker-1/broker.properties"));
    run("", "cluster start 1");
    run("", "cluster add");
    assertThat(run("", "user list" + as("root", "rescued"))).contains("admin", "root");
  }

  @Test
  void thePasswordIsOnlyInPrivateFiles() throws IOException {
    var home = new ClusterHome(CLUSTER.home());
    String password =
        ConnectOptions.readCredentials(home.adminCredentials()).getProperty("auth.password");
    assertThat(run("", "cluster up")).contains("https://", "kcat.conf").doesNotContain(password);
    try (Stream<Path> files = Files.list(home.securityDirectory())) {
      for (Path file : files.toList()) {
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
            .isEqualTo("rw-------");
      }
    }
    for (Path file :
        List.of(
            home.logFile(1),
            home.clusterFile(),
            home.brokerDirectory(1).resolve("broker.properties"))) {
      assertThat(file).content().doesNotContain(password);
    }
  }

  @Test
  void theContainerHealthCheckSupportsTls() {
    String httpPort = String.valueOf(CLUSTER.basePort() + 100);
    var check = new ProcessBuilder("../../docker/check-health", "127.0.0.1", httpPort);
    await().until(() -> check.start().waitFor() == 0);
  }

  @Test
  void formatRequiresAValidAdministrator() throws IOException {
    Path data = directory.resolve("data");
    Path config =
        Files.write(
            directory.resolve("broker.properties"),
            List.of(
                "broker.id=1",
                "listen=127.0.0.1:1",
                "cluster.brokers=1@127.0.0.1:1",
                "auth.enabled=true",
                "data.dir=" + data));
    String format = "broker format --config " + config;
    for (String invalid : List.of(format, format + " --admin a,b")) {
      assertThat(CLUSTER.terminal().runWith("secret\n", invalid.split(" ")).exitCode())
          .isEqualTo(ExitCodes.USAGE);
      assertThat(data).doesNotExist();
    }
    run("secret\n", format + " --admin root");
    assertThat(data.resolve(DataLayout.PENDING_ADMIN)).exists();
  }
}
