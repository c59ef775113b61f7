package io.millrace.tools.bench;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.internal.inspect.Formats;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Throttler;
import io.millrace.tools.fault.TestTopicOptions;
import io.millrace.tools.records.Outcomes;
import io.millrace.tools.records.ProducerOptions;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Random;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace bench produce}. Sends unkeyed, pregenerated values and does not verify them. */
@Command(
    name = "produce",
    description = {
      "Measure produce throughput and ack latency with random values.",
      "With --rate, latency is measured from each record's scheduled time, so it includes stalls."
    })
final class ProduceBench extends ThroughputBench {
  private static final long SEED = 20_260_101;
  private static final int MAX_POOL_VALUES = 4_096;
  private static final long MAX_POOL_BYTES = 64L << 20;

  private final Outcomes outcomes = new Outcomes();

  @Mixin private ProducerOptions producerOptions;
  @Mixin private TestTopicOptions topicOptions;

  @Option(
      names = "--records",
      paramLabel = "N",
      description = "Number of records. Default: ${DEFAULT-VALUE}")
  private long records = 1_000_000;

  @Option(
      names = "--size",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = "Value size. Default: ${DEFAULT-VALUE}")
  private long size = 1_024;

  @Option(names = "--rate", paramLabel = "N", description = "Maximum records per second.")
  private double rate;

  ProduceBench(CommandContext context) {
    super(context);
  }

  @Override
  void run() throws InterruptedException {
    topicOptions.validate();
    Quantities.requireAtLeast("--records", records, 1L);
    Quantities.requireAtLeast("--rate", rate, 0.0);
    Quantities.requireInRange("--size", size, 0L, (long) ProducerOptions.MAX_RECORD_BYTES);
    ProducerConfig config = producerOptions.config(connect.requestTimeout());
    byte[][] values = randomValues();
    try (MillraceClient client = connect.connect(context)) {
      var target = topicOptions.ensure(client.admin(), topic, connect.requestTimeout());
      try (var producer = client.producer(config)) {
        report(send(producer, values, config.deliveryTimeout()), target, config);
      }
    }
  }

  private byte[][] randomValues() {
    long count = Math.min(MAX_POOL_VALUES, MAX_POOL_BYTES / Math.max(1, size));
    byte[][] values = new byte[(int) count][(int) size];
    Arrays.stream(values).forEach(new Random(SEED)::nextBytes);
    return values;
  }

  private SteadyWindow send(Producer<byte[], byte[]> producer, byte[][] values, Duration timeout)
      throws InterruptedException {
    SteadyWindow window = startMeasuring(records);
    Progress progress = context.progress();
    var throttler = new Throttler(rate);
    for (long i = 0; i < records && !stopped; i++) {
      long dueNanos = throttler.awaitOpenLoop();
      byte[] value = values[(int) (i % values.length)];
      outcomes.track(
          producer.sendBlocking(ProducerRecord.of(topic, value), timeout),
          (ack, error) -> {
            if (error == null) {
              long now = System.nanoTime();
              window.record(now, now - dueNanos, value.length);
            }
          });
      if (progress.due()) {
        progress.show("%,d of %,d acknowledged", outcomes.done(), records);
      }
    }
    producer.flush();
    progress.clear();
    outcomes.awaitAll(connect.requestTimeout());
    return window;
  }

  private void report(SteadyWindow window, TopicDescription target, ProducerConfig config) {
    Map<String, Object> fields = fields("produce", window, outcomes.failed());
    fields.put("valueBytes", size);
    fields.put("partitions", target.partitions().size());
    fields.put("replicas", target.replicas());
    fields.put("fsync", Formats.of(target.fsync()));
    fields.put("batchBytes", config.batchBytes());
    fields.put("lingerMillis", config.linger().toMillis());
    fields.put("compression", Formats.of(config.compression()));
    fields.put("rate", rate);
    fields.put("errors", outcomes.failureRows());
    context.output().fields(fields);
    if (outcomes.failed() > 0) {
      throw new CommandException(
          "%,d records failed; the results are not valid", outcomes.failed());
    }
    requireComplete(window, records);
  }
}
