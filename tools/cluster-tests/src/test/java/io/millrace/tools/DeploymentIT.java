package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.io.LocalDisk;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Runs the release archive and the container scripts. Only their addresses are changed. */
@EnabledOnOs(OS.LINUX)
class DeploymentIT {
  private static final Path ROOT = Path.of("../..").toAbsolutePath().normalize();

  @TempDir private Path directory;
  private final List<Process> processes = new ArrayList<>();

  /** The shipped ports consist of a prefix and the broker id. */
  private final int prefix = FreePorts.find(14) / 10 + 1;

  private final String changePorts =
      "s/:1980/:%d/g;t;s/:1990/:%d/;t;s/:2000/:%d/".formatted(prefix, prefix + 10, prefix + 20);

  @AfterEach
  void killProcesses() throws InterruptedException {
    for (Process process : processes) {
      List<ProcessHandle> descendants = process.descendants().toList();
      descendants.forEach(ProcessHandle::destroyForcibly);
      process.destroyForcibly().waitFor();
    }
  }

  @Test
  void documentedCommandsLeadFromTheArchiveToAReplicatedRecord() throws Exception {
    String page = Files.readString(ROOT.resolve("docs/start/machines.md"));
    var commands = new ArrayList<>(page.split("```(sh)?\n")[1].lines().toList());
    assertThat(commands).hasSizeLessThanOrEqualTo(10);
    commands.replaceAll(command -> command.replace(":1980", ":" + prefix));
    commands.add(1, "sed -i '" + changePorts + "' b?/conf/broker.properties");

    // The shell stays alive even after a failure, so that its brokers can be found and killed.
    start(
        """
        trap 'echo $? >status; wait' EXIT
        ln -s "$ROOT"/tools/release/target/millrace-*.tar.gz .
        unset MILLRACE_APP
        export MILLRACE_LOG_FILE_SIZE=1KB
        %s
        PATH=$PWD/b1/bin:$PATH
        # An ordered queue loads RocksDB's native library, which the archive has repacked.
        millrace topic create jobs
        millrace queue create work --topic jobs --ordered
        echo key:job | millrace produce jobs --key-separator :
        millrace consume jobs --queue work --count 1 --timeout 2m | grep job
        source b1/conf/completion.bash
        complete -p millrace
        """
            .formatted(String.join("\n", commands)));

    Path status = directory.resolve("status");
    // The script starts about fifteen JVMs, so it gets nearly the time limit of a whole test.
    await()
        .atMost(Duration.ofMinutes(9))
        .untilAsserted(() -> assertThat(status).as(output()).isNotEmptyFile());
    assertThat(status).as(output()).hasContent("0");
    assertThat(cli("127.0.0.1", 2, "consume orders --from earliest --count 1")).contains("hello");
    assertThat(directory.resolve("b1/broker.log.1")).isNotEmptyFile();
  }

  /** Each folder is moved away from the others, as if it had been copied to its machine. */
  @Test
  void configuredBrokersFormASecureCluster() throws Exception {
    run(
        """
        millrace cluster configure mill localhost:%1$d1 127.0.0.1:%1$d2 127.0.0.2:%1$d3
        for n in 1 2 3; do (
          mv mill/broker-$n machine-$n && cd machine-$n
          millrace broker format --config broker.properties --admin admin \\
            <../mill/security/admin.password
        ) done
        """
            .formatted(prefix));
    for (int id = 1; id <= 3; id++) {
      start("cd machine-%d; exec millrace broker start --config broker.properties".formatted(id));
    }
    await().until(() -> output().split("READY broker=").length > 3);

    String login = " --credentials mill/security/admin.properties";
    await().untilAsserted(() -> cli("localhost", 1, "cluster status" + login));
    cli("localhost", 1, "topic create orders --partitions 3 --replicas 3" + login);
    cli("127.0.0.1", 2, "produce orders <<<hello" + login);
    assertThat(cli("127.0.0.2", 3, "consume orders" + login)).isEqualTo("hello\n");
    run("echo tls.trust=mill/security/ca.pem >anonymous");
    run(
        "millrace topic list --credentials anonymous --bootstrap localhost:%d1 2>&1 | grep UNAUTH"
            .formatted(prefix));
  }

  @Test
  void containerNeedsLoginsOrAnOptOut() throws Exception {
    assertThat(start("TMPDIR=$PWD exec start-broker \"$ROOT\"/docker/broker.properties").waitFor())
        .isOne();
    assertThat(output()).contains("MILLRACE_CFG_AUTH_ALLOW_ANONYMOUS_REMOTE");
  }

  /** Container N is the address 127.0.1.N, and its forwarded ports are bound where Docker would. */
  @Test
  @Tag("faults")
  void containersSurviveARestartAndALostVolume() throws Exception {
    run(
        """
        mkdir -p {1,2,3}/data
        sed '%s' "$ROOT"/docker/broker.properties | sed 's/0.0.0.0/${BROKER_HOST}/' >broker.properties
        """
            .formatted(changePorts));
    List<Process> containers = List.of(container(1), container(2), container(3));
    awaitHealthy();
    cli("127.0.0.1", 1, "topic create orders --partitions 3 --replicas 3");
    cli("127.0.1.2", 0, "produce orders <<<hello");
    assertThat(cli("127.0.0.1", 1, "cluster status")).doesNotContain("127.0.1.");
    assertThat(cli("127.0.1.1", 0, "cluster status")).doesNotContain("127.0.0.1");

    for (Process container : containers) {
      container.destroy();
      container.waitFor();
    }
    run("rm -r 3/data/*");
    container(1);
    Process empty = container(3);
    await().until(() -> output().split("READY broker=").length > 5);
    await("no quorum without broker 2").during(Duration.ofSeconds(10)).until(() -> !isReady(1));

    container(2);
    awaitHealthy();
    cli("127.0.0.1", 3, "partition verify orders");
    assertThat(cli("127.0.0.1", 3, "consume orders --from earliest --count 1")).contains("hello");
    empty.destroyForcibly().waitFor();
    try (var data = DataDirectory.open(new LocalDisk(), directory.resolve("3/data"), 3, "")) {
      assertThat(data.joins()).isTrue();
    }
  }

  private Process container(int id) throws IOException {
    return start(
        """
        cd %1$d
        export TMPDIR=$PWD BROKER_ID=%1$d BROKER_HOST=127.0.1.%1$d MILLRACE_CFG_CLUSTER_ID=mill
        export MILLRACE_CFG_CLUSTER_BROKERS=1@127.0.1.1:%2$d0,2@127.0.1.2:%2$d0,3@127.0.1.3:%2$d0
        export MILLRACE_CFG_AUTH_ALLOW_ANONYMOUS_REMOTE=true
        export MILLRACE_CFG_FORWARDED_{LISTEN,ADVERTISED}=127.0.0.1:%2$d%1$d
        exec start-broker ../broker.properties
        """
            .formatted(id, prefix));
  }

  private boolean isReady(int id) throws IOException, InterruptedException {
    return start("check-health 127.0.1.%d %d1".formatted(id, prefix + 10)).waitFor() == 0;
  }

  private void awaitHealthy() {
    await().until(() -> isReady(1) && isReady(2) && isReady(3));
    await().untilAsserted(() -> cli("127.0.0.1", 1, "cluster status"));
  }

  private String cli(String host, int id, String command) throws IOException, InterruptedException {
    run("millrace %s --bootstrap %s:%d%d >result".formatted(command, host, prefix, id));
    return Files.readString(directory.resolve("result"));
  }

  private void run(String script) throws IOException, InterruptedException {
    assertThat(start(script).waitFor()).as("%s%n%s", script, output()).isZero();
  }

  private Process start(String script) throws IOException {
    var builder =
        new ProcessBuilder("bash", "-ec", script)
            .directory(directory.toFile())
            .redirectErrorStream(true)
            .redirectOutput(ProcessBuilder.Redirect.appendTo(directory.resolve("output").toFile()));
    var environment = builder.environment();
    environment.put("ROOT", ROOT.toString());
    environment.put("PATH", ROOT + "/bin:" + ROOT + "/docker:" + System.getenv("PATH"));
    environment.put("MILLRACE_APP", ROOT + "/tools/release/target/lib");
    environment.put("MILLRACE_CDS", "off");
    environment.put("MILLRACE_JAVA_OPTIONS", "-Xmx256m -XX:TieredStopAtLevel=1");
    Process process = builder.start();
    processes.add(process);
    return process;
  }

  private String output() throws IOException {
    return Files.readString(directory.resolve("output"));
  }
}
