package io.millrace.cluster.upgrade;

import static io.millrace.cluster.upgrade.ReleasedDataIT.RELEASE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.millrace.tools.FreePorts;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Upgrades a cluster of the last release to this build, while the clients of that release work. */
@Tag("faults")
class MixedVersionsIT {
  private static final Path CHECKOUT = Path.of("target", "release-" + RELEASE).toAbsolutePath();

  /** A command of the release that runs in the background, and the file with its output. */
  private record Running(Process process, Path output, Path errors) {
    String finish() throws Exception {
      int exitCode = process.waitFor();
      assertThat(exitCode).as(Files.readString(output) + Files.readString(errors)).isZero();
      return Files.readString(output);
    }

    /** Ends a command that runs until it is told to stop. */
    String stop() throws Exception {
      assertThat(process.isAlive()).as(Files.readString(errors)).isTrue();
      process.destroy();
      return finish();
    }
  }

  @TempDir private Path directory;
  private final List<Process> processes = new ArrayList<>();

  /** The launcher in the checkout builds the jars when it first runs. */
  @BeforeAll
  static void checkOutTheRelease() throws Exception {
    if (Files.notExists(CHECKOUT.resolve("pom.xml"))) {
      Files.createDirectories(CHECKOUT);
      List<Process> pipeline =
          ProcessBuilder.startPipeline(
              List.of(
                  new ProcessBuilder("git", "-C", Listing.ROOT.toString(), "archive", RELEASE),
                  new ProcessBuilder("tar", "x", "-C", CHECKOUT.toString())));
      assertThat(pipeline.get(0).waitFor())
          .as("this test needs commit %s; in a shallow clone, run git fetch --unshallow", RELEASE)
          .isZero();
      assertThat(pipeline.get(1).waitFor()).isZero();
    }
  }

  @AfterEach
  void stopEverything() {
    processes.forEach(Process::destroyForcibly);
    terminal().run("cluster", "down", "--timeout=3m");
  }

  @Test
  void rollingUpgradeWithOneStepBackFailsNothing() throws Exception {
    released("cluster up --heap 256m --timeout 3m --base-port " + FreePorts.find(3)).finish();
    released("topic create load --partitions 6").finish();
    released("queue create workers --topic load").finish();
    Running load = released("load load --rate 200 --size 100 --output json");
    Running group = released("consume load --group readers --output json");
    Running queue = released("consume load --queue workers --workers 8 --output json");
    // The group exists only once its consumer, which starts in the background, has joined.
    await().untilAsserted(() -> current("group describe readers"));
    workWith(List.of());

    upgrade(1);
    workWith(List.of(1));
    upgrade(2);
    workWith(List.of(1, 2));
    released("cluster stop 1 --timeout 3m").finish();
    released("cluster start 1 --timeout 3m").finish();
    workWith(List.of(2));
    upgrade(1);
    workWith(List.of(1, 2));
    upgrade(3);
    workWith(List.of(1, 2, 3));

    // The command fails if a record was lost, repeated, changed or reordered.
    JsonObject sends = JsonParser.parseString(load.stop()).getAsJsonObject();
    long sent = sends.get("sent").getAsLong();
    assertThat(sends.get("acked").getAsLong()).isEqualTo(sent);
    await().until(() -> current("queue describe workers").get("acked").getAsLong() == sent);
    await().until(() -> sum(current("group describe readers"), "committed") == sent);
    assertThat(group.stop().lines().distinct()).hasSize((int) sent);
    assertThat(queue.stop().lines().distinct()).hasSize((int) sent);
    current("partition verify load");
  }

  /** The feature level is still too low for the entry that lowers a floor. */
  @Test
  void partitionsWithoutFsyncReturnFromAPowerLossDuringAnUpgrade() throws Exception {
    released("cluster up --heap 256m --timeout 3m --base-port " + FreePorts.find(3)).finish();
    for (int replicas : List.of(1, 3)) {
      run("topic create r%d --partitions 3 --replicas %d --fsync os".formatted(replicas, replicas));
    }
    upgrade(1);
    upgrade(2);

    for (int broker = 1; broker <= 3; broker++) {
      run("cluster kill " + broker);
      // Without this file, a broker assumes that its machine has lost power.
      Files.delete(directory.resolve("home/broker-" + broker + "/data/last-run"));
    }
    Running third = released("cluster start 3 --timeout 3m");
    run("cluster start 1 --timeout 3m");
    run("cluster start 2 --timeout 3m");
    third.finish();

    await().untilAsserted(() -> current("cluster status"));
    assertThat(directory.resolve("home/broker-1/log/broker.log"))
        .content()
        .contains("no log reaches");
  }

  private void upgrade(int broker) {
    run("cluster stop %d --timeout 3m".formatted(broker));
    run("cluster start %d --timeout 3m".formatted(broker));
  }

  /** Requires that exactly these brokers run this build, and that all clients make progress. */
  private void workWith(List<Integer> upgraded) throws Exception {
    await().untilAsserted(() -> current("cluster status"));
    for (JsonElement element : current("cluster status").getAsJsonArray("brokers")) {
      JsonObject broker = element.getAsJsonObject();
      var process = ProcessHandle.of(broker.get("pid").getAsLong()).orElseThrow();
      assertThat(process.info().commandLine().orElseThrow().contains(CHECKOUT.toString()))
          .as("whether %s runs the release", broker)
          .isNotEqualTo(upgraded.contains(broker.get("broker").getAsInt()));
    }
    released("topic create step-" + processes.size()).finish();
    long target = sum(current("group describe readers"), "highWatermark") + 500;
    await().until(() -> sum(current("group describe readers"), "committed") > target);
    await().until(() -> current("queue describe workers").get("acked").getAsLong() > target);
  }

  private static long sum(JsonObject description, String field) {
    return description.getAsJsonArray("partitions").asList().stream()
        .map(partition -> partition.getAsJsonObject().get(field))
        .mapToLong(value -> value.isJsonNull() ? 0 : value.getAsLong())
        .sum();
  }

  private Running released(String command) throws IOException {
    Path output = Files.createTempFile(directory, "output", ".txt");
    Path errors = Files.createTempFile(directory, "errors", ".txt");
    var builder = new ProcessBuilder(CHECKOUT.resolve("bin/millrace").toString());
    builder.command().addAll(List.of(command.split(" ")));
    builder.environment().put("MILLRACE_HOME", directory.resolve("home").toString());
    builder.environment().put("MILLRACE_CDS", "off");
    Process process =
        builder.redirectOutput(output.toFile()).redirectError(errors.toFile()).start();
    processes.add(process);
    return new Running(process, output, errors);
  }

  private JsonObject current(String command) {
    return JsonParser.parseString(run(command + " --output json")).getAsJsonObject();
  }

  private String run(String command) {
    var result = terminal().run(command.split(" "));
    assertThat(result.exitCode()).as("%s: %s", command, result).isZero();
    return result.out();
  }

  private TestTerminal terminal() {
    return new TestTerminal(directory.resolve("home"));
  }
}
