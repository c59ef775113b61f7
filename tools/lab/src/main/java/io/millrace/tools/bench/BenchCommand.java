package io.millrace.tools.bench;

import picocli.CommandLine.Command;

/** {@code millrace bench}. */
@Command(
    name = "bench",
    description = "Measure throughput, latency, failover time and the cost of partitions.",
    subcommands = {
      ProduceBench.class,
      ConsumeBench.class,
      CompareBench.class,
      QueueBench.class,
      FailoverBench.class,
      PartitionsBench.class
    })
public final class BenchCommand {}
