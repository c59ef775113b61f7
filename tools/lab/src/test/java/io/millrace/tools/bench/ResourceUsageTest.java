package io.millrace.tools.bench;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.message.BrokerStatusResponse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

class ResourceUsageTest {
  @TempDir private Path process;

  private void write(String file, String text) throws IOException {
    Files.createDirectories(process.resolve(file).getParent());
    Files.writeString(process.resolve(file), text);
  }

  private void thread(int id, int voluntary, int involuntary) throws IOException {
    write(
        "task/" + id + "/status",
        "nonvoluntary_ctxt_switches:\t" + involuntary + "\nvoluntary_ctxt_switches:\t" + voluntary);
  }

  private ProcessSample sample(long seconds, int ticks, int written) throws IOException {
    write("stat", "77 (java) 1 (x) S 1 1 1 0 -1 0 0 0 0 0 " + ticks + " " + ticks + " 0 0 20\n");
    write("status", "VmPeak:\t 9 kB\nVmRSS:\t 2048 kB\n");
    write("io", "read_bytes: 0\nwrite_bytes: " + written + "\n");
    return ProcessSample.take(process, seconds * 1_000_000_000);
  }

  @Test
  void computesProcessUsageWhileThreadsStartAndExit() throws IOException {
    thread(1, 10, 1);
    thread(2, 500, 500);
    ProcessSample before = sample(0, 100, 4_096);
    thread(1, 30, 2);
    Files.delete(process.resolve("task/2/status"));
    thread(3, 8, 7);

    assertThat(sample(4, 150, 12_288).usageSince(before))
        .containsEntry("cpuPercent", 25.0)
        .containsEntry("threads", 2)
        .containsEntry("rssMib", 2.0)
        .containsEntry("waitsPerSecond", 7.0)
        .containsEntry("preemptionsPerSecond", 2.0)
        .containsEntry("diskWriteKib", 8L);
  }

  @Test
  @EnabledOnOs(OS.LINUX)
  void samplesARealProcess() throws IOException {
    ProcessSample self = ProcessSample.take(Path.of("/proc/self"), 0);

    assertThat(self.rssKib()).isGreaterThan(1_024);
    assertThat(self.cpuSeconds()).isPositive();
    assertThat(self.threadStatus()).hasSizeGreaterThan(1);
    assertThat(ProcessSample.compilerSeconds(Path.of("/proc/self")).values())
        .anyMatch(seconds -> seconds > 0);
  }

  @Test
  void trafficExcludesTheStatusCalls() {
    BrokerStatusResponse before = status(7_000, 100, 1, 0);
    var traffic =
        new BrokerTraffic(before, status(27_000, 400, 2, before.getSerializedSize() + 20_480));

    assertThat(traffic.requestRates()).isEqualTo(Map.of("RAFT", 15.0));
    assertThat(traffic.usage())
        .containsEntry("requestsPerSecond", 15.0)
        .containsEntry("outKibPerSecond", 1.0);
  }

  private static BrokerStatusResponse status(long uptime, long raft, long statuses, long bytesOut) {
    var status = BrokerStatusResponse.newBuilder().setUptimeMillis(uptime);
    status
        .addGaugesBuilder()
        .setName("millrace.request.duration,api=RAFT,protocol=native")
        .setUsed(raft);
    status
        .addGaugesBuilder()
        .setName("millrace.request.duration,api=BROKER_STATUS,protocol=native")
        .setUsed(statuses);
    status.addGaugesBuilder().setName("millrace.network.sent.bytes").setUsed(bytesOut);
    return status.build();
  }
}
