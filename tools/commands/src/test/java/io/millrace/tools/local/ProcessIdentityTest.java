package io.millrace.tools.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.inspect.ProcessState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ProcessIdentityTest {
  @TempDir private Path directory;
  private Process process;

  @BeforeEach
  void start() throws IOException {
    process = new ProcessBuilder("sleep", "60").start();
  }

  @AfterEach
  void end() {
    process.destroyForcibly();
  }

  @Test
  void tracksProcessState() throws IOException, InterruptedException {
    ProcessIdentity identity = ProcessIdentity.of(process.pid());
    assertThat(identity.state()).isEqualTo(ProcessState.RUNNING);

    identity.signal("STOP");
    await().until(() -> identity.state() == ProcessState.PAUSED);

    identity.signal("CONT");
    await().until(() -> identity.state() == ProcessState.RUNNING);

    identity.signal("KILL");
    process.waitFor();
    await().until(() -> identity.state() == ProcessState.DOWN);
    identity.signal("KILL"); // Signalling an exited process is not an error.
  }

  @Test
  void reusedPidCountsAsDown() throws IOException {
    var before = new ProcessIdentity(process.pid(), "an earlier boot:12345");

    assertThat(before.state()).isEqualTo(ProcessState.DOWN);
  }

  @Test
  void roundTripsThroughPidFile() throws IOException {
    ProcessIdentity identity = ProcessIdentity.of(process.pid());
    var file = directory.resolve("broker-1/pid");
    assertThat(ProcessIdentity.read(file)).isEmpty();

    identity.write(file);

    assertThat(ProcessIdentity.read(file)).contains(identity);
    assertThat(ProcessIdentity.read(file).orElseThrow().state()).isEqualTo(ProcessState.RUNNING);
  }

  @Test
  void ignoresMalformedPidFile() throws IOException {
    Path path = directory.resolve("pid");
    for (String text : new String[] {"", "12", "x\ny\n", "-1\nstart\n"}) {
      Files.writeString(path, text);

      assertThat(ProcessIdentity.read(path)).as(text).isEmpty();
    }
  }
}
