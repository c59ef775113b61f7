package io.millrace.tools.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.inspect.ProcessState;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Uses shell scripts in place of brokers. */
class BrokerProcessTest {
  @TempDir private Path directory;
  private ClusterHome home;
  private BrokerProcess broker;

  @BeforeEach
  void prepare() {
    home = new ClusterHome(directory.resolve("a home with spaces"));
    broker = new BrokerProcess(home, 2, "127.0.0.1:1");
  }

  @AfterEach
  void end() throws IOException, InterruptedException {
    broker.killIfAlive();
  }

  private void start(String script) throws IOException, InterruptedException {
    broker.start(List.of("/bin/sh", "-c", script));
  }

  @Test
  void isReadyAfterTheReadyLine() throws IOException, InterruptedException {

    start("echo starting; echo READY broker=2 listen=127.0.0.1:19999; sleep 600");

    await().until(() -> broker.isReady());

    assertThat(broker.state()).isEqualTo(ProcessState.RUNNING);
    assertThat(ProcessHandle.of(broker.pid())).isPresent();
    assertThat(home.logFile(2).resolveSibling("broker.out"))
        .content()
        .startsWith("starting\nREADY broker=2");
  }

  @Test
  void ignoresReadyLineOfEarlierStart() throws IOException, InterruptedException {
    Files.createDirectories(home.logFile(2).getParent());
    Files.writeString(
        home.logFile(2).resolveSibling("broker.out"), "READY broker=2 listen=127.0.0.1:19999\n");

    start("sleep 600");

    assertThat(broker.isReady()).isFalse();
  }

  @Test
  void reportsWhyTheBrokerExited() throws IOException, InterruptedException {
    assertThatThrownBy(
            () -> {
              start("echo log line; echo data.dir x belongs to another cluster >&2; exit 1");
              await().until(() -> broker.isDown());
              broker.isReady();
            })
        .isInstanceOf(CommandException.class)
        .hasMessageContaining(
            "broker 2 exited during startup: data.dir x belongs to another cluster")
        .hasMessageContaining(home.logFile(2).toString());
  }

  /** Otherwise an interrupted command could leave a broker that no later command finds. */
  @Test
  void doesNotStartWithoutAPidFile() throws IOException {
    Path mark = directory.resolve("mark");
    Files.createDirectories(home.brokerDirectory(2).resolve("pid"));

    assertThatThrownBy(() -> broker.start(List.of("touch", mark.toString())))
        .isInstanceOf(IOException.class);

    Files.delete(home.pidFile(2));
    await()
        .until(
            () ->
                ProcessHandle.allProcesses()
                    .noneMatch(
                        child -> child.info().commandLine().orElse("").contains(mark.toString())));
    assertThat(mark).doesNotExist();
  }

  @Test
  void isPausedResumedAndKilled() throws IOException, InterruptedException {
    start("sleep 600");

    broker.pause();
    await().until(() -> broker.state() == ProcessState.PAUSED);
    broker.resume();
    await().until(() -> broker.state() == ProcessState.RUNNING);
    broker.pause();
    broker.kill();

    assertThat(broker.state()).isEqualTo(ProcessState.DOWN);

    assertThatThrownBy(broker::kill)
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("broker 2 is not running");
  }

  @Test
  void stopsPausedBroker() throws IOException, InterruptedException {
    start("trap 'exit 0' TERM; while :; do sleep 0.1; done");
    broker.pause();
    await().until(() -> broker.state() == ProcessState.PAUSED);

    broker.requestStop();

    await().until(broker::isDown);
  }

  @Test
  void neverSignalsAProcessThatReusedThePid() throws IOException, InterruptedException {
    Process stranger = new ProcessBuilder("sleep", "60").start();
    try {
      new ProcessIdentity(stranger.pid(), "earlier boot:1").write(home.pidFile(2));

      assertThat(broker.isDown()).isTrue();
      assertThatThrownBy(broker::kill).hasMessageContaining("broker 2 is not running");
      broker.requestStop();
      broker.killIfAlive();
      assertThat(stranger.isAlive()).isTrue();
    } finally {
      stranger.destroyForcibly();
    }
  }

  @Test
  void aCopiedPidFileDoesNotCountButAMovedOneDoes() throws IOException, InterruptedException {
    start("exec sleep 600");
    Files.writeString(home.configFile(2), "data.dir=" + home.dataDirectory(2));
    var copy = new ClusterHome(directory.resolve("copy"));
    Files.createDirectories(copy.brokerDirectory(2));
    Files.copy(home.configFile(2), copy.configFile(2));
    Files.copy(home.pidFile(2), copy.pidFile(2));

    var copied = new BrokerProcess(copy, 2, "127.0.0.1:1");
    copied.killIfAlive();
    assertThat(broker.isDown()).isFalse();

    var moved = new ClusterHome(Files.move(home.directory(), directory.resolve("moved")));
    broker = new BrokerProcess(moved, 2, "127.0.0.1:1");
    assertThat(broker.isDown()).isFalse();
  }

  @Test
  void ignoresTerminalSignals() throws IOException, InterruptedException {
    start("echo READY broker=2 x; sleep 600");
    await().until(() -> broker.isReady());

    new ProcessBuilder("kill", "-INT", Long.toString(broker.pid())).start().waitFor();
    new ProcessBuilder("kill", "-HUP", Long.toString(broker.pid())).start().waitFor();

    await()
        .during(java.time.Duration.ofMillis(200))
        .until(() -> broker.state() == ProcessState.RUNNING);
  }

  @Test
  void userOptionsOverrideDefaults() throws IOException {
    assertThat(broker.javaCommand("1g", List.of("-Dx=y"), Path.of("broker.properties")))
        .containsSubsequence("-Xmx1g", "-XX:+ExitOnOutOfMemoryError", "-Dx=y", "-cp")
        .noneMatch(option -> option.startsWith("#"));
  }
}
