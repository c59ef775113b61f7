package io.millrace.tools.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.broker.datadir.DirectoryLock;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.LocalDisk;
import io.millrace.tools.FreePorts;
import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.ClusterFile.Member;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Terminal;
import io.millrace.tools.cli.UsageException;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests file handling and validation, without running brokers. */
class LocalClusterTest {
  @TempDir private Path directory;
  private ClusterHome home;

  @BeforeEach
  void prepare() {
    home = new ClusterHome(directory.resolve("home"));
  }

  private static LocalCluster.Settings settings(Integer brokers, Integer basePort) {
    return new LocalCluster.Settings(brokers, basePort, null, null, null);
  }

  private LocalCluster create(int brokers) throws IOException {
    return LocalCluster.openOrCreate(home, settings(brokers, FreePorts.find(brokers)));
  }

  @Test
  void storesSettings() throws IOException {
    int port = FreePorts.find(3);
    LocalCluster created =
        LocalCluster.openOrCreate(home, new LocalCluster.Settings(3, port, null, "300m", null));

    LocalCluster opened = LocalCluster.open(home);

    assertThat(opened.file()).isEqualTo(created.file());
    assertThat(opened.file().addresses())
        .containsExactly("127.0.0.1:" + port, "127.0.0.1:" + (port + 1), "127.0.0.1:" + (port + 2));
    assertThat(opened.file().heap()).isEqualTo("300m");
  }

  @Test
  void rejectsChangeOfBrokerCountOrPorts() throws IOException {
    create(3);

    assertThatThrownBy(() -> LocalCluster.openOrCreate(home, settings(1, null)))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("has --brokers 3, not 1");
    assertThatThrownBy(() -> LocalCluster.openOrCreate(home, settings(null, 1_234)))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("not 1234; omit the option");
    assertThat(LocalCluster.openOrCreate(home, settings(null, null)).file().brokers()).hasSize(3);
  }

  @Test
  void storesChangedHeap() throws IOException {
    create(3);

    LocalCluster.openOrCreate(home, new LocalCluster.Settings(null, null, null, "1g", null));

    assertThat(LocalCluster.open(home).file().heap()).isEqualTo("1g");
    assertThat(LocalCluster.open(home).file().brokers()).hasSize(3);
  }

  @Test
  void storesOnlyBrokerSettingsWithWhichABrokerStarts() throws IOException {
    LocalCluster cluster = create(1);

    cluster.setBrokerSettings(Map.of("max.connections", "77", "max.partitions", "99"));
    cluster.setBrokerSettings(Map.of("max.partitions", ""));

    assertThatThrownBy(() -> cluster.setBrokerSettings(Map.of("max.conections", "1")))
        .hasMessageContaining("Did you mean max.connections?");
    assertThatThrownBy(() -> cluster.setBrokerSettings(Map.of("listen", "127.0.0.1:1")))
        .hasMessageContaining("cannot change listen");
    assertThatThrownBy(() -> cluster.setBrokerSettings(Map.of("auth.enabled", "true")))
        .hasMessageContaining("--secure");
    assertThat(LocalCluster.open(home).file().settings())
        .isEqualTo(Map.of("max.connections", "77"));
    cluster.discard();
    assertThat(create(3).file().brokers()).hasSize(3);
  }

  @Test
  void faultPermissionLastsUntilRevoked() throws IOException {
    assertThat(create(3).file().allowFaults()).isFalse();

    LocalCluster.openOrCreate(home, new LocalCluster.Settings(null, null, null, null, true));
    assertThat(LocalCluster.openOrCreate(home, settings(null, null)).file().allowFaults()).isTrue();
    assertThat(LocalCluster.open(home).file().allowFaults()).isTrue();

    LocalCluster.openOrCreate(home, new LocalCluster.Settings(null, null, null, null, false));
    assertThat(LocalCluster.open(home).file().allowFaults()).isFalse();
  }

  @Test
  void missingAllowFaultsKeyMeansFalse() throws IOException {
    create(3);
    String text = Files.readString(home.clusterFile());
    Files.writeString(home.clusterFile(), text.replaceFirst(",\\s*\"allowFaults\": false", ""));

    assertThat(Files.readString(home.clusterFile())).doesNotContain("allowFaults");
    assertThat(LocalCluster.open(home).file().allowFaults()).isFalse();
  }

  @Test
  void createsNothingIfAPortIsInUse() throws IOException {
    try (var taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      int port = taken.getLocalPort();

      assertThatThrownBy(() -> LocalCluster.openOrCreate(home, settings(1, port)))
          .isInstanceOf(CommandException.class)
          .hasMessageContaining("broker 1 cannot listen on 127.0.0.1:" + port)
          .hasMessageContaining("--base-port");
    }
    assertThat(home.directory()).doesNotExist();
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 100, 200})
  void doesNotStartBrokerWhosePortIsInUse(int offset) throws IOException {
    LocalCluster cluster = create(1);
    int port = cluster.file().brokers().get(0).port() + offset;

    try (var taken = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
      assertThat(taken.isBound()).isTrue();
      assertThatThrownBy(() -> cluster.start(1, Duration.ofSeconds(5), quiet()))
          .isInstanceOf(CommandException.class)
          .hasMessageContaining("broker 1 cannot listen on 127.0.0.1:" + port)
          .hasMessageContaining("stop the program that uses the port")
          .hasMessageNotContaining("--base-port");
    }
    assertThat(home.pidFile(1)).doesNotExist();
  }

  private static Progress quiet() {
    return new Progress(
        new Terminal(InputStream.nullInputStream(), System.out, System.err, false, Map.of()), true);
  }

  @Test
  void createsTheSecretOnce() throws IOException {
    LocalCluster cluster = create(3);
    assertThat(home.secretFile()).doesNotExist();

    cluster.ensureSecret();
    String text = Files.readString(home.secretFile());
    cluster.ensureSecret();

    assertThat(home.secretFile()).hasContent(text.strip());
    assertThat(Files.getPosixFilePermissions(home.secretFile()))
        .containsExactlyInAnyOrder(PosixFilePermission.OWNER_READ, PosixFilePermission.OWNER_WRITE);
  }

  @Test
  void doesNotReplaceSecretWhileBrokersRun() throws IOException {
    LocalCluster cluster = create(3);
    Files.createDirectories(home.pidFile(2).getParent());
    ProcessIdentity.of(ProcessHandle.current().pid()).write(home.pidFile(2));

    assertThatThrownBy(cluster::ensureSecret)
        .isInstanceOf(CommandException.class)
        .hasMessageContaining(home.secretFile() + " is missing while brokers are running");
    assertThat(home.secretFile()).doesNotExist();
  }

  @Test
  void clientFilesFollowAMovedHome() throws IOException {
    Path security = Files.createDirectories(home.securityDirectory()).toRealPath();
    Path kcat =
        Files.writeString(
            security.resolve("kcat.conf"), "ssl.ca.location=/old/security/ca.pem\na=b");

    home.relocateClientFiles();

    assertThat(kcat).hasContent("ssl.ca.location=" + security + "/ca.pem\na=b");
    assertThat(Files.getPosixFilePermissions(kcat))
        .containsExactlyInAnyOrder(PosixFilePermission.OWNER_READ, PosixFilePermission.OWNER_WRITE);
  }

  @Test
  void rejectsUnknownBroker() throws IOException {
    LocalCluster cluster = create(3);

    assertThatThrownBy(() -> cluster.broker(7))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("there is no broker 7; this cluster has 1, 2, 3");
  }

  @Test
  void failsImmediatelyIfBrokersAreDown() throws IOException {
    LocalCluster cluster = create(3);

    assertThatThrownBy(() -> cluster.connect(Duration.ofSeconds(1)))
        .isInstanceOf(CommandException.class)
        .hasMessage("no broker is running; start them with: bin/millrace cluster up");
    Files.createDirectories(home.pidFile(1).getParent());
    ProcessIdentity.of(ProcessHandle.current().pid()).write(home.pidFile(1));

    assertThatThrownBy(() -> cluster.requireAllRunning(3))
        .isInstanceOf(CommandException.class)
        .hasMessageStartingWith("broker 2 is not running")
        .hasMessageEndingWith("millrace cluster start 2");
  }

  @Test
  void doesNotWipeTheOnlyBroker() throws IOException {
    LocalCluster cluster = create(1);
    Path votes = home.dataDirectory(1).resolve("raft/votes.a");
    Files.createDirectories(votes.getParent());
    Files.writeString(votes, "votes");

    assertThatThrownBy(() -> cluster.wipe(1))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("cannot wipe the only broker");
    assertThat(votes).hasContent("votes");
  }

  /** As an initial voter, it would vote without its earlier log. */
  @Test
  void wipedBrokerIsNoLongerAnInitialVoter() throws IOException {
    LocalCluster cluster = create(3);
    Path identity = home.dataDirectory(2).resolve("broker.id");
    Files.createDirectories(identity.getParent());
    Files.writeString(identity, "identity");
    markFormatted(cluster, 2);
    Files.createDirectories(home.dataDirectory(2).resolve("lost+found"));
    Files.createDirectories(home.dataDirectory(2).resolve("raft/meta"));

    LocalCluster.open(home).wipe(2);

    assertThat(home.dataDirectory(2).toFile().list()).containsExactly("lost+found");
    assertThat(home.brokerDirectory(2).resolve("wiping")).doesNotExist();
    ClusterFile file = LocalCluster.open(home).file();
    assertThat(file.member(2).formatted()).isFalse();
    assertThat(file.member(2).joins()).isTrue();
    assertThat(file.initialVoters()).containsExactly(1, 3);
  }

  /** The broker's PID file may be missing or corrupt. */
  @Test
  void doesNotWipeLockedDirectory() throws IOException {
    LocalCluster cluster = create(3);
    Files.createDirectories(home.dataDirectory(2));

    try (DirectoryLock held = DirectoryLock.acquire(home.dataDirectory(2))) {
      assertThatThrownBy(() -> cluster.wipe(2))
          .isInstanceOf(DataDirectoryException.class)
          .hasMessageContaining("is in use by process");
    }
    assertThat(home.dataDirectory(2)).isDirectory();
    assertThat(LocalCluster.open(home).file().member(2).joins()).isFalse();
  }

  @Test
  void homeIsOptionThenVariableThenData() {
    Map<String, String> variable = Map.of("MILLRACE_HOME", "/var/lib/millrace");

    assertThat(ClusterHome.locate(Path.of("/x/../y"), variable)).isEqualTo(Path.of("/y"));
    assertThat(ClusterHome.locate(null, variable)).isEqualTo(Path.of("/var/lib/millrace"));
    assertThat(ClusterHome.locate(null, Map.of())).isEqualTo(Path.of("data").toAbsolutePath());
    assertThat(ClusterHome.locate(null, Map.of("MILLRACE_HOME", " ")))
        .isEqualTo(Path.of("data").toAbsolutePath());
  }

  @Test
  void releasesReserveToStartOnAFullDisk() throws IOException {
    LocalCluster cluster = create(1);
    Path reserve = home.dataDirectory(1).resolve(DiskSpace.RESERVE_FILE);
    Files.createDirectories(reserve.getParent());
    Files.writeString(reserve, "reserve");
    markFormatted(cluster, 1);

    assertThatThrownBy(
            () ->
                new LocalCluster(home, fullDisk())
                    .up(List.of("-XX:NoSuchOption"), Duration.ofMinutes(3), quiet()))
        .hasMessageContaining("exited during startup");
    assertThat(reserve).doesNotExist();
  }

  /** A wipe first updates cluster.json, which needs free space. */
  @Test
  void releasesReserveToWipeOnAFullDisk() throws IOException {
    LocalCluster cluster = create(3);
    Path reserve = home.dataDirectory(2).resolve(DiskSpace.RESERVE_FILE);
    Files.createDirectories(reserve.getParent());
    Files.writeString(reserve, "reserve");
    Path blockedFile = home.clusterFile().resolveSibling("cluster.json.new");
    Files.createDirectories(blockedFile.resolve("not empty"));

    assertThatThrownBy(() -> new LocalCluster(home, fullDisk()).wipe(2))
        .isInstanceOf(IOException.class);

    assertThat(reserve).doesNotExist();
    assertThat(home.dataDirectory(2)).isDirectory();
  }

  private static Disk fullDisk() {
    return (Disk)
        Proxy.newProxyInstance(
            Disk.class.getClassLoader(),
            new Class<?>[] {Disk.class},
            (proxy, method, arguments) ->
                method.getName().equals("usableBytes")
                    ? 0L
                    : method.invoke(new LocalDisk(), arguments));
  }

  @Test
  void rejectsFileAsHome() throws IOException {
    Files.writeString(home.directory(), "a letter");

    assertThatThrownBy(() -> create(1))
        .isInstanceOf(CommandException.class)
        .hasMessage(home.directory() + " is a file; --home must be a directory");
    assertThatThrownBy(() -> LocalCluster.open(home))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining(home.directory() + " is a file");
    assertThat(home.directory()).hasContent("a letter");
  }

  @Test
  void rejectsUnresolvableHost() {
    assertThatThrownBy(
            () ->
                LocalCluster.openOrCreate(
                    home, new LocalCluster.Settings(1, null, "no.such.host.invalid", null, null)))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("cannot listen on no.such.host.invalid");
    assertThat(home.directory()).doesNotExist();
  }

  @Test
  void portsAreCheckedWithoutOverflow() {
    for (int port : new int[] {0, -1, 65_334, Integer.MAX_VALUE, Integer.MIN_VALUE}) {
      assertThatThrownBy(() -> LocalCluster.openOrCreate(home, settings(3, port)))
          .isInstanceOf(UsageException.class)
          .hasMessage("--base-port must be between 1 and 65333, but is " + port);
    }
  }

  @Test
  void validatesPortOfAddedBroker() throws IOException {
    LocalCluster cluster = create(1);

    for (int port : new int[] {0, -5, 65_336}) {
      assertThatThrownBy(() -> cluster.add(port))
          .isInstanceOf(UsageException.class)
          .hasMessageContaining("--port must be between 1 and 65335, but is " + port);
    }
    assertThat(LocalCluster.open(home).file().brokers()).hasSize(1);
  }

  @Test
  void validatesHeapSize() {
    for (String heap : List.of("0", "1k", "512", "63m", "big", "-1g", "")) {
      assertThatThrownBy(() -> new LocalCluster.Settings(null, null, null, heap, null))
          .as(heap)
          .isInstanceOf(UsageException.class)
          .hasMessageStartingWith("--heap ");
    }
    new LocalCluster.Settings(null, null, null, "64m", null);
    new LocalCluster.Settings(null, null, null, "2G", null);
    new LocalCluster.Settings(null, null, null, null, null);
  }

  @Test
  void rejectsNewerFileVersion() throws IOException {
    create(1);
    String text = Files.readString(home.clusterFile());
    Files.writeString(home.clusterFile(), text.replace("\"version\": 1", "\"version\": 2"));

    assertThatThrownBy(() -> LocalCluster.open(home))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("unsupported version 2, expected 1");
  }

  @Test
  void doesNotStoreJvmOptionsThatPreventStartup() throws IOException {
    LocalCluster cluster = create(1);

    assertThatThrownBy(
            () -> cluster.up(List.of("-XX:NoSuchOption"), Duration.ofMinutes(3), quiet()))
        .hasMessageContainingAll("exited during startup: Unrecognized VM option", "broker.log");
    assertThat(LocalCluster.open(home).file().javaOptions()).isEmpty();
    assertThat(home.dataDirectory(1)).isDirectory();
  }

  private void markFormatted(LocalCluster cluster, int id) throws IOException {
    Member member = cluster.file().member(id);
    cluster
        .file()
        .with(new Member(id, member.host(), member.port(), true, false))
        .write(home.clusterFile());
  }
}
