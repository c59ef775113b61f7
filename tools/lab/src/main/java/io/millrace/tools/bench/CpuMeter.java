package io.millrace.tools.bench;

import io.millrace.tools.cli.CommandException;
import java.time.Duration;
import java.util.EnumMap;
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
  /** The clock and the CPU times at one moment, all in nanoseconds. */
  record Sample(long time, long client, long brokers, long others) {}

  Sample sample() {
    return new Sample(
        System.nanoTime(),
        cpuNanos(List.of(ProcessHandle.current())),
        cpuNanos(brokers),
        cpuNanos(others));
  }

  Map<Metric, Double> since(Sample start, long records) {
    Sample end = sample();
    double nanos = end.time() - start.time();
    var metrics = new EnumMap<Metric, Double>(Metric.class);
    metrics.put(Metric.THROUGHPUT, records * 1e9 / nanos);
    metrics.put(Metric.CLIENT_CPU, (end.client() - start.client()) / 1e3 / records);
    if (!brokers.isEmpty()) {
      metrics.put(Metric.BROKER_CPU, (end.brokers() - start.brokers()) / 1e3 / records);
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
