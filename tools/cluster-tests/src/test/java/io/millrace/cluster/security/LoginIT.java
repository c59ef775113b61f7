package io.millrace.cluster.security;

import static io.millrace.cluster.security.RawSession.PASSWORD;
import static io.millrace.common.ErrorCode.NONE;
import static io.millrace.common.ErrorCode.NOT_READY;
import static io.millrace.common.ErrorCode.UNAUTHENTICATED;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.auth.AdminFile;
import io.millrace.broker.BrokerInternals;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.net.RawClient;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.auth.Scram;
import io.millrace.protocol.frame.ApiKind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Logins across brokers and restarts, and the limits on anonymous clients. */
class LoginIT {

  private ClusterFixture cluster;

  @AfterEach
  void stop() throws IOException {
    if (cluster != null) {
      cluster.close();
    }
  }

  @Test
  void deletedUserStaysDeletedAndResetAdministratorCanRecoverTheCluster() throws Exception {
    cluster = ClusterFixture.builder().admin("first", PASSWORD).start();
    try (RawSession first = RawSession.loggedIn(cluster, 1, "first")) {
      assertThat(first.tryAlter("first", "delete: true")).isEqualTo(ErrorCode.REJECTED);
      first.addUser("second", "ADMIN CLUSTER");
    }
    for (int broker : cluster.ids()) {
      assertThat(login(broker, "second", PASSWORD)).isEqualTo(NONE);
      assertThat(saltOf(broker, "nobody"))
          .isEqualTo(saltOf(1, "nobody"))
          .isNotEqualTo(saltOf(1, "other"))
          .hasSameSizeAs(saltOf(1, "second"));
    }

    // Broker 3 misses the deletion, and restarts alone with the file from its formatting.
    cluster.stop(3);
    try (RawSession second = RawSession.loggedIn(cluster, 2, "second")) {
      await().until(() -> second.tryAlter("first", "delete: true") == ErrorCode.UNKNOWN_USER);
    }
    cluster.kill(1);
    cluster.kill(2);
    adminFile(3).write("first", PASSWORD.toCharArray(), false);
    cluster.start(3);
    assertThat(login(3, "first", PASSWORD)).isEqualTo(NOT_READY);
    cluster.start(2);
    assertThat(loginWhenReady(3, "first", PASSWORD)).isEqualTo(UNAUTHENTICATED);
    assertThat(login(3, "second", PASSWORD)).isEqualTo(NONE);

    // The majority is lost for good.
    cluster.kill(2);
    cluster.kill(3);
    adminFile(3).write("rescuer", PASSWORD.toCharArray(), true);
    cluster.start(3);
    assertThat(login(3, "rescuer", "wrong")).isEqualTo(UNAUTHENTICATED);
    try (RawSession rescuer = RawSession.loggedIn(cluster, 3, "rescuer")) {
      await()
          .until(() -> rescuer.call(ApiKind.RECOVER_GROUP, "lost: [1, 2]").contains("chosen: 3"));
      rescuer.send(ApiKind.RECOVER_GROUP, "lost: [1, 2] cluster_id: '" + cluster.clusterId() + "'");
      assertThat(loginWhenReady(3, "second", PASSWORD)).isEqualTo(NONE);
    }
  }

  @Test
  void existingClusterCanBeSecuredAndALostPasswordReset(@TempDir Path directory) throws Exception {
    ClusterFixture.Builder builder = ClusterFixture.builder().brokers(1).directory(directory);
    cluster = builder.start();
    try (RawSession anonymous = RawSession.open(cluster, 1)) {
      anonymous.addUser("admin", "ADMIN CLUSTER");
    }
    cluster.close();
    cluster = builder.setting("auth.enabled", true).start();
    assertThat(loginWhenReady(1, "admin", PASSWORD)).isEqualTo(NONE);

    cluster.stop(1);
    adminFile(1).write("admin", "пароль".toCharArray(), true);
    cluster.start(1);
    await()
        .until(() -> Files.notExists(cluster.dataDirectory(1).resolve(DataLayout.PENDING_ADMIN)));
    assertThat(login(1, "admin", PASSWORD)).isEqualTo(UNAUTHENTICATED);
    assertThat(login(1, "admin", "пароль")).isEqualTo(NONE);
  }

  @Test
  void anonymousClientsAreLimited() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(1)
            .admin("admin", PASSWORD)
            .setting("auth.max.pending.connections", 2)
            .setting("auth.max.failed.logins", 2)
            .setting("handshake.timeout.millis", 600_000)
            .start();
    try (RawSession admin = RawSession.loggedIn(cluster, 1, "admin");
        RawSession oldest = RawSession.open(cluster, 1);
        RawSession large = RawSession.open(cluster, 1);
        RawSession newest = RawSession.open(cluster, 1)) {
      assertThat(oldest.client().isClosed()).isTrue();
      assertThat(large.errorOf(ApiKind.AUTHENTICATE, "", new byte[8192]))
          .isEqualTo(ErrorCode.FRAME_TOO_LARGE);
      assertThat(newest.authenticate("EXTERNAL", "admin").getContext().getError().getText())
          .contains("certificate is required");
      admin.addUser("victim");
    }
    assertThat(login(1, "victim", "guess")).isEqualTo(UNAUTHENTICATED);
    assertThat(login(1, "victim", PASSWORD)).isEqualTo(NONE);
    assertThat(login(1, "victim", "guess")).isEqualTo(UNAUTHENTICATED);
    assertThat(login(1, "victim", PASSWORD)).isEqualTo(UNAUTHENTICATED);
    assertThat(login(1, "admin", PASSWORD)).isEqualTo(NONE);
    assertThat(BrokerInternals.events(cluster.broker(1)).toString())
        .contains("Login as victim from 127.0.0.1 failed: too many");
  }

  @Test
  void oldPasswordsDoNotLockOutTheNewOneButGuessesDo() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(1)
            .admin("admin", PASSWORD)
            .setting("auth.max.failed.logins", 3)
            .start();
    try (var client =
        MillraceClient.connect(
            ClientConfig.builder(cluster.bootstrapServers())
                .credentials("admin", PASSWORD)
                .build())) {
      client.admin().security().createUser("ann", "first").join();
      client.admin().security().setPassword("ann", "second").join();
      client.admin().security().setPassword("ann", "third").join();
    }
    for (String old : List.of("first", "second", "first", "second")) {
      assertThat(login(1, "ann", old)).isEqualTo(UNAUTHENTICATED);
    }
    assertThat(login(1, "ann", "third")).isEqualTo(NONE);
    assertThat(login(1, "ann", "guess")).isEqualTo(UNAUTHENTICATED);
    assertThat(login(1, "ann", "third")).isEqualTo(UNAUTHENTICATED);
  }

  @Test
  void clientThatNeverLogsInIsDisconnected() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(1)
            .admin("admin", PASSWORD)
            .setting("handshake.timeout.millis", 2000)
            .start();
    try (RawClient idle = new RawClient(HostPort.parse(cluster.addressOf(1)).resolve())) {
      new RawSession(idle).send(ApiKind.HELLO, "min_version: 1 max_version: 1");
      // Each check skips one byte of the response.
      await().pollInterval(Duration.ofMillis(1)).until(idle::isClosed);
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "listen",
        "forwarded.listen",
        "http.listen",
        "kafka.listen",
        "kafka.forwarded.listen"
      })
  void listenerBeyondLoopbackNeedsAuthentication(String key) {
    var builder = ClusterFixture.builder().brokers(1).kafka().setting(key, "192.0.2.1:0");
    assertThatThrownBy(builder::start)
        .isInstanceOf(ConfigException.class)
        .hasMessageContainingAll(key + " = ", "auth.enabled", "auth.allow.anonymous.remote");
  }

  private AdminFile adminFile(int broker) {
    return new AdminFile(new LocalDisk(), cluster.dataDirectory(broker));
  }

  private ErrorCode login(int broker, String user, String password) throws Exception {
    try (RawSession session = RawSession.open(cluster, broker)) {
      return ErrorCode.of(session.login("SCRAM-SHA-512", user, password).getCode());
    }
  }

  private ErrorCode loginWhenReady(int broker, String user, String password) {
    return await().until(() -> login(broker, user, password), code -> code != NOT_READY);
  }

  private String saltOf(int broker, String user) throws IOException {
    try (RawSession session = RawSession.open(cluster, broker)) {
      String challenge = session.authenticate(Scram.SHA_256, "n,,n=" + user + ",r=nonce").getData();
      return challenge.substring(challenge.indexOf(",s="));
    }
  }
}
