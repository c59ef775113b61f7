package io.millrace.tools.bench;

import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Measures the throughput and CPU time of a run. An empty list omits the corresponding metric.
 *
 * @param brokers the processes of the cluster under test
 * @param others the processes of the idle cluster, which compete for the same cores
 */
record CpuMeter(List<ProcessHandle> brokers, List<ProcessHandle> others) {
  private static final Path PROC = Path.of("/proc");

  /**
   * The clock and the CPU times at one moment, in nanoseconds.
   *
   * @param compilerSeconds by thread, for the brokers and the client; empty if unknown
   */
  record Sample(
      long time, long client, long brokers, long others, Map<Path, Double> compilerSeconds) {}

  /** Scans the threads before it reads the clocks, so that the scan is not measured. */
  Sample sample() {
    return readClocks(compilerSeconds());
  }

  private Sample readClocks(Map<Path, Double> compilerSeconds) {
    return new Sample(
        System.nanoTime(),
        cpuNanos(List.of(ProcessHandle.current())),
        cpuNanos(brokers),
        cpuNanos(others),
        compilerSeconds);
  }

  private Map<Path, Double> compilerSeconds() {
    var seconds = new HashMap<Path, Double>();
    if (!brokers.isEmpty() && Files.exists(PROC.resolve("self/task"))) {
      try {
        seconds.putAll(ProcessSample.compilerSeconds(PROC.resolve("self")));
        for (ProcessHandle broker : brokers) {
          seconds.putAll(ProcessSample.compilerSeconds(PROC.resolve(String.valueOf(broker.pid()))));
        }
      } catch (IOException e) {
        throw new CommandException("cannot read the threads of a process: %s", e.getMessage());
      }
    }
    return seconds;
  }

  Map<Metric, Double> since(Sample start, long records) {
    Sample end = readClocks(Map.of());
    Map<Path, Double> compiled = compilerSeconds();
    double nanos = end.time() - start.time();
    var metrics = new EnumMap<Metric, Double>(Metric.class);
    metrics.put(Metric.THROUGHPUT, records * 1e9 / nanos);
    metrics.put(Metric.CLIENT_CPU, (end.client() - start.client()) / 1e3 / records);
    if (!brokers.isEmpty()) {
      metrics.put(Metric.BROKER_CPU, (end.brokers() - start.brokers()) / 1e3 / records);
    }
    if (!compiled.isEmpty()) {
      double compilingSeconds =
          compiled.entrySet().stream()
              .mapToDouble(
                  each ->
                      each.getValue() - start.compilerSeconds().getOrDefault(each.getKey(), 0.0))
              .sum();
      long cpuNanos = end.client() - start.client() + end.brokers() - start.brokers();
      metrics.put(Metric.COMPILING, cpuNanos == 0 ? 0 : 100 * compilingSeconds * 1e9 / cpuNanos);
    }
    if (!others.isEmpty()) {
      metrics.put(Metric.OTHER_CLUSTER, (end.others() - start.others()) / nanos);
    }
    return metrics;
  }

  private static long cpuNanos(List<ProcessHandle> processes) {
    long sum = 0;
    for (ProcessHandle process : processes) {
      Optional<Duration> time = process.info().totalCpuDuration();
      if (time.isEmpty()) {
        throw new CommandException("cannot read the CPU time of process %d", process.pid());
      }
      sum += time.get().toNanos();
    }
    return sum;
  }
}
