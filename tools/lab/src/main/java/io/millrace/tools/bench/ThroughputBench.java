package io.millrace.tools.bench;

import io.millrace.client.admin.TopicDescription;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.SignalException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import org.HdrHistogram.Histogram;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The options and the report of the benchmarks that run one {@link Trial} against Millrace. */
abstract class ThroughputBench extends ClientCommand {
  static final Duration NO_TIME_LIMIT = Duration.ofDays(36_500);
  private static final Duration SIGNAL_GRACE = Duration.ofSeconds(10);

  @Parameters(paramLabel = "TOPIC", arity = "0..1", description = "Default: ${DEFAULT-VALUE}")
  String topic = "bench";

  @Option(
      names = "--warm-up",
      paramLabel = "FRACTION",
      description = "Fraction of the records that is not measured. Default: ${DEFAULT-VALUE}")
  private double warmUp = 0.2;

  private Trial trial;
  private Progress progress;
  private volatile boolean stopped;

  abstract void measure() throws InterruptedException;

  @Override
  protected final void run() throws InterruptedException {
    Quantities.requireInRange("--warm-up", warmUp, 0.0, 0.99);
    measure();
  }

  final Trial newTrial(ProducerConfig config) {
    context.onSignal(() -> stopped = true, SIGNAL_GRACE);
    progress = progress();
    trial = new Trial("Millrace", config, this::onProgress);
    return trial;
  }

  private void onProgress() {
    if (stopped) {
      throw new SignalException("after %,d sent and %,d read", trial.acked(), trial.received());
    }
    if (progress.due()) {
      progress.show("%,d sent, %,d read", trial.acked(), trial.received());
    }
  }

  final Driver.Sender sender(ProducerConfig config) {
    return new MillraceDriver(client(), requestTimeout()).sender(topic, 0, config);
  }

  final long warmUpRecords(long records) {
    return (long) (records * warmUp);
  }

  /** Runs a phase that reads at least this many records. */
  interface Reading {
    Trial.Phase read(long records) throws InterruptedException;
  }

  /** Reads the records, and returns the phase after the warm-up. */
  final Trial.Phase readAfterWarmUp(long records, Reading reading) throws InterruptedException {
    Trial.Phase first = reading.read(warmUpRecords(records));
    if (first.records() >= records) {
      progress.step("the first polls returned every record, so the result includes the warm-up");
      return first;
    }
    return reading.read(records - first.records());
  }

  /** Returns the fields that all of these benchmarks print. */
  final Map<String, Object> fields(String name, TopicDescription target, Trial.Phase phase) {
    progress.clear();
    double seconds = phase.nanos() / 1e9;
    Histogram latencyMicros = phase.latencyMicros();
    var fields = new LinkedHashMap<String, Object>();
    fields.put("bench", name);
    fields.put("topic", topic);
    fields.put("records", phase.records());
    fields.put("seconds", seconds);
    fields.put("recordsPerSecond", phase.records() / seconds);
    fields.put("mibPerSecond", phase.bytes() / seconds / (1 << 20));
    fields.put("p50Millis", latencyMicros.getValueAtPercentile(50) / 1e3);
    fields.put("p95Millis", latencyMicros.getValueAtPercentile(95) / 1e3);
    fields.put("p99Millis", latencyMicros.getValueAtPercentile(99) / 1e3);
    fields.put("p999Millis", latencyMicros.getValueAtPercentile(99.9) / 1e3);
    fields.put("maxMillis", latencyMicros.getMaxValue() / 1e3);
    fields.put("valueBytes", phase.bytes() / phase.records());
    fields.put("partitions", target.partitions().size());
    fields.put("replicas", target.replicas());
    fields.put("fsync", Formats.of(target.fsync()));
    return fields;
  }
}
