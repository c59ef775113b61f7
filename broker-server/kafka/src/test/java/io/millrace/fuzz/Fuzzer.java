package io.millrace.fuzz;

import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** The entry point for Jazzer. See docs/contributing/testing.md. */
public final class Fuzzer {

  private static final ThreadMXBean THREADS = (ThreadMXBean) ManagementFactory.getThreadMXBean();

  /** Instrumented code is many times slower. Jazzer's own timeout catches endless loops. */
  private static final long MAX_CPU_NANOS = TimeUnit.SECONDS.toNanos(1);

  private static FuzzTarget selected;

  private Fuzzer() {}

  /** Selects the named target, and writes its seeds to the directory {@code corpus}. */
  public static void fuzzerInitialize(String[] args) throws Exception {
    selected = FuzzTarget.named(args[0]);
    Path corpus = Files.createDirectories(Path.of("corpus"));
    List<byte[]> seeds = selected.seeds();
    for (int i = 0; i < seeds.size(); i++) {
      Files.write(corpus.resolve("seed-" + i), seeds.get(i));
    }
    selected.decode(seeds.get(0)); // Instruments the common classes before the timeout applies.
  }

  public static void fuzzerTestOneInput(byte[] input) throws Exception {
    check(selected, input, MAX_CPU_NANOS);
  }

  /** Decodes an input, and fails if it is too costly twice. The first run may load classes. */
  static void check(FuzzTarget target, byte[] input, long maxCpuNanos) throws Exception {
    for (int run = 1; ; run++) {
      long bytesBefore = THREADS.getCurrentThreadAllocatedBytes();
      long nanosBefore = THREADS.getCurrentThreadCpuTime();
      target.decode(input.clone());
      long bytes = THREADS.getCurrentThreadAllocatedBytes() - bytesBefore;
      long nanos = THREADS.getCurrentThreadCpuTime() - nanosBefore;
      if (bytes <= target.maxAllocatedBytes(input) && nanos <= maxCpuNanos) {
        return;
      }
      if (run == 2) {
        throw new AssertionError(
            "Decoding %d bytes allocated %d bytes and took %d ns"
                .formatted(input.length, bytes, nanos));
      }
    }
  }
}
