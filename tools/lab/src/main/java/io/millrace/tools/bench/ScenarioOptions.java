package io.millrace.tools.bench;

import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.UsageException;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Option;

/** The options of {@code bench compare} that select its scenarios. */
final class ScenarioOptions {
  private static final long MAX_VALUE_BYTES = 512 << 10;

  @Option(
      names = "--rate",
      split = ",",
      paramLabel = "RATE",
      description =
          "Records per second; peak for no limit; or backlog, which a new consumer group reads. Default: 2000")
  private List<String> rates = List.of("2000");

  @Option(names = "--partitions", split = ",", paramLabel = "N", description = "Default: 12")
  private List<Integer> partitionCounts = List.of(12);

  @Option(
      names = "--fsync",
      split = ",",
      paramLabel = "on|off|millrace",
      description =
          "Whether both systems fsync before the ack, neither, or only Millrace, as they do by default. Default: millrace")
  private List<Scenario.Fsync> fsyncs = List.of(Scenario.Fsync.millrace);

  @Option(names = "--replicas", paramLabel = "N", description = "Replication factor. Default: 3")
  private int replicas = 3;

  @Option(
      names = "--size",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = "Value size. Default: 1k")
  private long size = 1_024;

  @Option(
      names = "--backlog",
      paramLabel = "N",
      description = "Number of records for --rate backlog. Default: ${DEFAULT-VALUE}")
  private int backlog = 1_000_000;

  /** Returns all combinations, or throws {@link UsageException} if a value is invalid. */
  List<Scenario> scenarios() {
    Quantities.requireInRange("--size", size, (long) Long.BYTES, MAX_VALUE_BYTES);
    Quantities.requireInRange("--replicas", replicas, 1, 5);
    Quantities.requireAtLeast("--backlog", backlog, Contender.MIN_BACKLOG_RECORDS);
    List<Scenario> scenarios = new ArrayList<>();
    for (int partitions : partitionCounts) {
      Quantities.requireAtLeast("--partitions", partitions, 1);
      for (Scenario.Fsync fsync : fsyncs) {
        for (String rate : rates) {
          scenarios.add(scenario(rate, partitions, fsync));
        }
      }
    }
    return scenarios;
  }

  private Scenario scenario(String rate, int partitions, Scenario.Fsync fsync) {
    boolean fixed = rate.matches("[1-9]\\d{0,8}");
    if (!fixed && !rate.equals("peak") && !rate.equals("backlog")) {
      throw new UsageException("--rate '%s' is not a positive integer, peak or backlog", rate);
    }
    return new Scenario(
        fixed ? Integer.parseInt(rate) : Scenario.PEAK,
        rate.equals("backlog") ? backlog : 0,
        (int) size,
        partitions,
        replicas,
        fsync);
  }
}
