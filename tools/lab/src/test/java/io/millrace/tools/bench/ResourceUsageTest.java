package io.millrace.tools.bench;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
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

  private ProcessSample sample(long seconds, int ticks, int threads) throws IOException {
    write("stat", "77 (java) 1 (x) S 1 1 1 0 -1 0 0 0 0 0 " + ticks + " " + ticks + " 0 0 20\n");
    write("status", "VmPeak:\t 9 kB\nVmRSS:\t 2048 kB\nThreads:\t" + threads + "\n");
    return ProcessSample.take(process, seconds * 1_000_000_000);
  }

  @Test
  void computesProcessUsage() throws IOException {
    ProcessSample before = sample(0, 100, 3);

    assertThat(sample(4, 150, 2).usageSince(before))
        .containsEntry("cpuPercent", 25.0)
        .containsEntry("threads", 2L)
        .containsEntry("rssMib", 2.0);
  }

  @Test
  @EnabledOnOs(OS.LINUX)
  void samplesARealProcess() throws IOException {
    ProcessSample self = ProcessSample.take(Path.of("/proc/self"), 0);

    assertThat(self.rssKib()).isGreaterThan(1_024);
    assertThat(self.cpuSeconds()).isPositive();
    assertThat(self.threads()).isGreaterThan(1);
    assertThat(ProcessSample.compilerSeconds(Path.of("/proc/self")).values())
        .anyMatch(seconds -> seconds > 0);
  }
}
