package io.millrace.tools.bench;

import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.SignalException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The options and reporting that the throughput benchmarks share. */
abstract class ThroughputBench implements Callable<Integer> {
  private static final Duration SIGNAL_GRACE = Duration.ofSeconds(10);

  final CommandContext context;
  volatile boolean stopped;

  @Mixin ConnectOptions connect;

  @Parameters(paramLabel = "TOPIC", arity = "0..1", description = "Default: ${DEFAULT-VALUE}")
  String topic = "bench";

  @Option(
      names = "--warm-up",
      paramLabel = "FRACTION",
      description = "Fraction of the records that is not measured. Default: ${DEFAULT-VALUE}")
  private double warmUp = 0.2;

  ThroughputBench(CommandContext context) {
    this.context = context;
  }

  abstract void run() throws InterruptedException;

  @Override
  public final Integer call() throws InterruptedException {
    Quantities.requireInRange("--warm-up", warmUp, 0.0, 0.99);
    run();
    return ExitCodes.OK;
  }

  final SteadyWindow startMeasuring(long records) {
    context.onSignal(() -> stopped = true, SIGNAL_GRACE);
    return new SteadyWindow((long) (records * warmUp));
  }

  final Map<String, Object> fields(String name, SteadyWindow window, long failed) {
    var fields = new LinkedHashMap<String, Object>();
    fields.put("bench", name);
    fields.put("topic", topic);
    fields.putAll(window.results());
    fields.put("failed", failed);
    return fields;
  }

  /** Fails an interrupted run, so that partial results are not mistaken for complete ones. */
  static void requireComplete(SteadyWindow window, long records) {
    if (window.count() < records) {
      throw new SignalException("after %,d of %,d records", window.count(), records);
    }
  }
}
