package io.millrace.tools.bench;

import io.millrace.client.producer.ProducerConfig;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.fault.TestTopicOptions;
import io.millrace.tools.records.ProducerOptions;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace bench produce}. Sends unkeyed random values and does not verify them. */
@Command(
    name = "produce",
    description = {
      "Measure produce throughput and ack latency with random values.",
      "With --rate, latency is measured from each record's scheduled time, so it includes stalls."
    })
final class ProduceBench extends ThroughputBench {

  @Mixin private ProducerOptions producerOptions;
  @Mixin private TestTopicOptions topicOptions;

  @Option(
      names = "--count",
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

  @Override
  void measure() throws InterruptedException {
    topicOptions.validate();
    Quantities.requireAtLeast("--count", records, 1L);
    Quantities.requireAtLeast("--rate", rate, 0.0);
    Quantities.requireInRange("--size", size, 0L, (long) ProducerOptions.MAX_RECORD_BYTES);
    ProducerConfig config = producerOptions.config(connect.requestTimeout());
    var target = topicOptions.ensure(admin(), topic, requestTimeout());
    try (Trial trial = newTrial(config)) {
      trial.startSending(sender(config), new Trial.Load((int) size, false));
      trial.send(warmUpRecords(records), NO_TIME_LIMIT, rate);
      Trial.Phase measured = trial.send(records - trial.acked(), NO_TIME_LIMIT, rate);

      Map<String, Object> fields = fields("produce", target, measured);
      fields.put("batchBytes", config.batchBytes());
      fields.put("lingerMillis", config.linger().toMillis());
      fields.put("compression", Formats.of(config.compression()));
      fields.put("rate", rate);
      output().fields(fields);
    }
  }
}
