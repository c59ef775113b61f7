package io.millrace.tools.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.DataDirectoryException;
import io.millrace.broker.DirectoryLock;
import io.millrace.broker.log.DirectDisk;
import io.millrace.broker.log.Disk;
import io.millrace.broker.log.DiskSpace;
import io.millrace.tools.cli.ClusterFile;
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
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The files and refusals of a local cluster; no broker is started. */
@Timeout(60)
class LocalClusterTest {
  @TempDir private Path directory;
  private ClusterHome home;

  @BeforeEach
  void prepare() {
    home = new ClusterHome(directory.resolve("home"));
  }

  private static LocalCluster.Plan plan(Integer brokers, Integer basePort) {
    return new LocalCluster.Plan(brokers, basePort, null, null, List.of(), null);
  }

  private static int freePorts(int count) throws IOException {
    for (int port = 23_000; port < 60_000; port += count) {
      boolean free = true;
      for (int i = 0; i < count && free; i++) {
        try (var socket = new ServerSocket(port + i, 1, InetAddress.getLoopbackAddress())) {
          free = socket.isBound();
        } catch (IOException taken) {
          free = false;
        }
      }
      if (free) {
        return port;
      }
    }
    throw new IOException("no free ports");
  }

  private LocalCluster create(int brokers) throws IOException {
    return LocalCluster.openOrCreate(home, plan(brokers, freePorts(brokers)));
  }

  @Test
  void theFileKeepsWhatWasDecided() throws IOException {
    int port = freePorts(3);
    LocalCluster created =
        LocalCluster.openOrCreate(
            home, new LocalCluster.Plan(3, port, null, "300m", List.of("-Da=b"), null));

    LocalCluster opened = LocalCluster.open(home);

    assertThat(opened.file()).isEqualTo(created.file());
    assertThat(opened.file().addresses())
        .containsExactly("127.0.0.1:" + port, "127.0.0.1:" + (port + 1), "127.0.0.1:" + (port + 2));
    assertThat(opened.file().heap()).isEqualTo("300m");
    assertThat(opened.file().javaOptions()).containsExactly("-Da=b");
    assertThat(opened.file().bootstrapEntries().get(2)).isEqualTo("3@127.0.0.1:" + (port + 2));
  }

  @Test
  void anotherShapeOfAnExistingClusterIsRefused() throws IOException {
    create(3);

    assertThatThrownBy(() -> LocalCluster.openOrCreate(home, plan(1, null)))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("holds a cluster of 3 brokers, not 1");
    assertThatThrownBy(() -> LocalCluster.openOrCreate(home, plan(null, 1_234)))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("not 1234; leave --base-port out");
    assertThat(LocalCluster.openOrCreate(home, LocalCluster.Plan.unstated()).file().brokers())
        .hasSize(3);
  }

  @Test
  void heapMayChangeAndStays() throws IOException {
    create(3);

    LocalCluster.openOrCreate(home, new LocalCluster.Plan(null, null, null, "1g", List.of(), null));

    assertThat(LocalCluster.open(home).file().heap()).isEqualTo("1g");
    assertThat(LocalCluster.open(home).file().brokers()).hasSize(3);
  }

  @Test
  void permissionForFaultsStaysUntilTakenBack() throws IOException {
    assertThat(create(3).file().allowFaults()).isFalse();

    LocalCluster.openOrCreate(home, new LocalCluster.Plan(null, null, null, null, List.of(), true));
    assertThat(LocalCluster.openOrCreate(home, LocalCluster.Plan.unstated()).file().allowFaults())
        .isTrue();
    assertThat(LocalCluster.open(home).file().allowFaults()).isTrue();

    LocalCluster.openOrCreate(
        home, new LocalCluster.Plan(null, null, null, null, List.of(), false));
    assertThat(LocalCluster.open(home).file().allowFaults()).isFalse();
  }

  @Test
  void aFileWithoutPermissionForFaultsGivesNone() throws IOException {
    create(3);
    String text = Files.readString(home.clusterFile());
    Files.writeString(home.clusterFile(), text.replaceFirst(",\\s*\"allowFaults\": false", ""));

    assertThat(Files.readString(home.clusterFile())).doesNotContain("allowFaults");
    assertThat(LocalCluster.open(home).file().allowFaults()).isFalse();
  }

  @Test
  void aPortInUseIsNamedWithTheOptionAndNothingIsMade() throws IOException {
    try (var taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      int port = taken.getLocalPort();

      assertThatThrownBy(() -> LocalCluster.openOrCreate(home, plan(1, port)))
          .isInstanceOf(CommandException.class)
          .hasMessageContaining("port " + port + " of broker 1")
          .hasMessageContaining("--base-port");
    }
    assertThat(home.directory()).doesNotExist();
  }

  @Test
  void aPortInUseOfAnExistingClusterCanNotBeExchanged() throws IOException {
    LocalCluster cluster = create(1);
    int port = cluster.file().brokers().get(0).port();

    try (var taken = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
      assertThat(taken.isBound()).isTrue();
      assertThatThrownBy(() -> cluster.start(1, Duration.ofSeconds(5), quiet()))
          .isInstanceOf(CommandException.class)
          .hasMessageContaining("port " + port + " of broker 1")
          .hasMessageContaining("end the program that has it, then start again")
          .hasMessageNotContaining("--base-port");
    }
    assertThat(home.pidFile(1)).doesNotExist();
  }

  private static Progress quiet() {
    return new Progress(
        new Terminal(InputStream.nullInputStream(), System.out, System.err, false, Map.of()), true);
  }

  @Test
  void portsBeyondTheLastAreRefused() {
    assertThatThrownBy(() -> LocalCluster.openOrCreate(home, plan(3, 65_534)))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("--base-port 65534 with 3 brokers leaves the ports from 1 to 65535");
  }

  @Test
  void theSecretIsMadeOnceAlsoForAClusterThatHadNone() throws IOException {
    LocalCluster cluster = create(3);
    assertThat(home.secretFile()).doesNotExist();

    new BrokerStarter(home, cluster.file()).requireSecret();
    String text = Files.readString(home.secretFile());
    new BrokerStarter(home, cluster.file()).requireSecret();

    assertThat(home.secretFile()).hasContent(text.strip());
    assertThat(Files.getPosixFilePermissions(home.secretFile()))
        .containsExactlyInAnyOrder(PosixFilePermission.OWNER_READ, PosixFilePermission.OWNER_WRITE);
  }

  @Test
  void aSecretIsNotReplacedUnderRunningBrokers() throws IOException {
    LocalCluster cluster = create(3);
    Files.createDirectories(home.pidFile(2).getParent());
    new PidFile(home.pidFile(2))
        .write(ProcessIdentity.of(ProcessHandle.current().pid()).orElseThrow());

    assertThatThrownBy(new BrokerStarter(home, cluster.file())::requireSecret)
        .isInstanceOf(CommandException.class)
        .hasMessageContaining(home.secretFile() + " is missing while broker 2 runs; put it back");
    assertThat(home.secretFile()).doesNotExist();
  }

  @Test
  void anUnknownBrokerIsNamedWithThoseThatAre() throws IOException {
    LocalCluster cluster = create(3);

    assertThatThrownBy(() -> cluster.kill(7))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("there is no broker 7; this cluster has 1, 2, 3");
  }

  @Test
  void withoutBrokersThatRunNobodyWaitsForAnAnswer() throws IOException {
    LocalCluster cluster = create(3);

    assertThatThrownBy(cluster::requireRunning)
        .isInstanceOf(CommandException.class)
        .hasMessage(
            "no broker of the cluster in "
                + home.directory()
                + " runs; start them with: bin/millrace cluster up");
    Files.createDirectories(home.pidFile(1).getParent());
    new PidFile(home.pidFile(1))
        .write(ProcessIdentity.of(ProcessHandle.current().pid()).orElseThrow());
    cluster.requireRunning();
    assertThatThrownBy(cluster::requireWhole)
        .isInstanceOf(CommandException.class)
        .hasMessageStartingWith("broker 2 does not run, and all of the cluster are needed")
        .hasMessageEndingWith("millrace cluster start 2");
  }

  @Test
  void theOnlyBrokerIsNotWiped() throws IOException {
    LocalCluster cluster = create(1);
    Path votes = home.dataDirectory(1).resolve("raft/votes.a");
    Files.createDirectories(votes.getParent());
    Files.writeString(votes, "votes");

    assertThatThrownBy(() -> cluster.wipe(1))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("broker 1 is the whole cluster");
    assertThat(votes).hasContent("votes");
  }

  /** It would found a cluster of its own otherwise. */
  @Test
  void aWipedBrokerComesBackAsOneThatJoins() throws IOException {
    LocalCluster cluster = create(3);
    Path identity = home.dataDirectory(2).resolve("broker.id");
    Files.createDirectories(identity.getParent());
    Files.writeString(identity, "identity");
    cluster.file().withFormatted(2).write(home.clusterFile());
    Files.createDirectories(home.wipedDirectory(2).resolve("of a wipe that was killed"));

    LocalCluster.open(home).wipe(2);

    assertThat(home.dataDirectory(2)).doesNotExist();
    assertThat(home.wipedDirectory(2)).doesNotExist();
    ClusterFile file = LocalCluster.open(home).file();
    assertThat(file.member(2).formatted()).isFalse();
    assertThat(file.member(2).joins()).isTrue();
    assertThat(file.founders()).containsExactly(1, 3);
    assertThat(file.withFormatted(2).member(2).joins()).isTrue();
  }

  /** Its pid file may be lost or damaged. */
  @Test
  void aDirectoryInUseIsNotWiped() throws IOException {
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

  private LocalCluster createOneThatCanNotStart() throws IOException {
    return LocalCluster.openOrCreate(
        home,
        new LocalCluster.Plan(
            3, freePorts(3), null, null, List.of("-XX:NoSuchOptionOfJava"), null));
  }

  @Test
  void aFirstStartThatFailsLeavesNothing() throws IOException {
    LocalCluster cluster = createOneThatCanNotStart();

    assertThatThrownBy(() -> cluster.up(Duration.ofSeconds(30), quiet()))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("ended while starting: Unrecognized VM option")
        .hasMessageEndingWith("; nothing of the new cluster was kept")
        .hasMessageNotContaining("broker.log");
    assertThat(home.directory()).doesNotExist();
  }

  @Test
  void whatStoodInTheHomeBeforeStays() throws IOException {
    Path letter = home.directory().resolve("letter.txt");
    Path old = home.dataDirectory(2).resolve("old");
    Files.createDirectories(old.getParent());
    Files.writeString(letter, "mine");
    Files.writeString(old, "of an earlier cluster");
    LocalCluster cluster = createOneThatCanNotStart();

    assertThatThrownBy(() -> cluster.up(Duration.ofSeconds(30), quiet()))
        .hasMessageEndingWith("; nothing of the new cluster was kept");
    assertThat(letter).hasContent("mine");
    assertThat(old).hasContent("of an earlier cluster");
    assertThat(home.brokerDirectory(1)).doesNotExist();
    assertThat(home.clusterFile()).doesNotExist();
    assertThat(home.secretFile()).doesNotExist();
  }

  /** Whoever made a topic may have been told that a record is stored. */
  @Test
  void aClusterWithTopicsStaysWhenAStartFails() throws IOException {
    LocalCluster cluster = createOneThatCanNotStart();
    Path replica = home.dataDirectory(1).resolve("topics/some-0/00000.log");
    Files.createDirectories(replica.getParent());
    Files.writeString(replica, "records");

    assertThatThrownBy(() -> cluster.up(Duration.ofSeconds(30), quiet()))
        .hasMessageContaining("the cluster stays in " + home.directory());
    assertThat(replica).hasContent("records");
    assertThat(home.clusterFile()).exists();
  }

  @Test
  void aLaterStartThatFailsLeavesAllAsItIs() throws IOException {
    createOneThatCanNotStart();

    assertThatThrownBy(() -> LocalCluster.open(home).up(Duration.ofSeconds(30), quiet()))
        .isInstanceOf(StartFailure.class)
        .hasMessageContaining("broker.log");
    assertThat(home.clusterFile()).exists();
    assertThat(home.dataDirectory(1)).isDirectory();
  }

  /** A broker gives it back when it starts, and its start needs files that are written before. */
  @Test
  void onAFullDiskTheReserveOfABrokerIsGivenBackForItsStart() throws IOException {
    LocalCluster cluster = createOneThatCanNotStart();
    Path reserve = home.dataDirectory(1).resolve(DiskSpace.RESERVE_FILE);
    Files.createDirectories(reserve.getParent());
    Files.writeString(reserve, "room");
    cluster.file().withFormatted(1).write(home.clusterFile());

    assertThatThrownBy(
            () ->
                new BrokerStarter(home, cluster.file(), fullDisk())
                    .start(List.of(1), Duration.ofSeconds(30), quiet()))
        .isInstanceOf(StartFailure.class);
    assertThat(reserve).doesNotExist();
  }

  /** A full disk is a reason to wipe, and the note that comes first needs room. */
  @Test
  void onAFullDiskTheReserveOfABrokerIsGivenBackForItsWipe() throws IOException {
    LocalCluster cluster = create(3);
    Path reserve = home.dataDirectory(2).resolve(DiskSpace.RESERVE_FILE);
    Files.createDirectories(reserve.getParent());
    Files.writeString(reserve, "room");
    Path noteInTheWay = home.clusterFile().resolveSibling("cluster.json.new");
    Files.createDirectories(noteInTheWay.resolve("not empty"));

    assertThatThrownBy(() -> cluster.wipe(2, fullDisk())).isInstanceOf(IOException.class);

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
                    : method.invoke(new DirectDisk(), arguments));
  }

  @Test
  void aFileIsNoHome() throws IOException {
    Files.writeString(home.directory(), "a letter");

    assertThatThrownBy(() -> create(1))
        .isInstanceOf(CommandException.class)
        .hasMessage(home.directory() + " is a file; name a directory for the cluster with --home");
    assertThatThrownBy(() -> LocalCluster.open(home))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining(home.directory() + ", which is a file");
    assertThat(home.directory()).hasContent("a letter");
  }

  @Test
  void aHostThatCanNotBeLookedUpIsNamed() {
    assertThatThrownBy(
            () ->
                LocalCluster.openOrCreate(
                    home,
                    new LocalCluster.Plan(1, null, "no.such.host.invalid", null, List.of(), null)))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("--host no.such.host.invalid can not be looked up");
    assertThat(home.directory()).doesNotExist();
  }

  @Test
  void portsAreCheckedWithoutOverflow() {
    for (int port : new int[] {0, -1, 65_534, Integer.MAX_VALUE, Integer.MIN_VALUE}) {
      assertThatThrownBy(() -> LocalCluster.openOrCreate(home, plan(3, port)))
          .isInstanceOf(CommandException.class)
          .hasMessageContaining("--base-port " + port + " with 3 brokers leaves the ports");
    }
  }

  @Test
  void anAddedBrokerHasAPortThatThereIs() throws IOException {
    LocalCluster cluster = create(1);

    for (int port : new int[] {0, -5, 65_536}) {
      assertThatThrownBy(() -> cluster.add(port, Duration.ofSeconds(1), quiet()))
          .isInstanceOf(UsageException.class)
          .hasMessageContaining("--port " + port + " is not in 1 to 65535");
    }
    assertThat(LocalCluster.open(home).file().brokers()).hasSize(1);
  }

  @Test
  void aHeapThatNoBrokerLivesInIsRefused() {
    for (String heap : List.of("0", "1k", "512", "63m", "big", "-1g", "")) {
      assertThatThrownBy(() -> LocalCluster.requireHeapSize(heap))
          .as(heap)
          .isInstanceOf(UsageException.class)
          .hasMessageStartingWith("--heap ");
    }
    LocalCluster.requireHeapSize("64m");
    LocalCluster.requireHeapSize("2G");
    LocalCluster.requireHeapSize(null);
  }

  @Test
  void aFileOfALaterVersionIsRefused() throws IOException {
    create(1);
    String text = Files.readString(home.clusterFile());
    Files.writeString(home.clusterFile(), text.replace("\"version\": 1", "\"version\": 2"));

    assertThatThrownBy(() -> LocalCluster.open(home))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("its version is 2, this command knows 1");
  }
}
