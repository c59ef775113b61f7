package io.millrace.tools.bench;

import io.millrace.client.admin.QueueSpec;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.records.Outcomes;
import io.millrace.tools.records.ProducerOptions;
import io.millrace.tools.topic.TopicSettingsOptions;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.HdrHistogram.Recorder;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/**
 * {@code millrace bench queue}. One consumer polls and acknowledges each record. A record counts
 * when its ack is confirmed.
 */
@Command(
    name = "queue",
    description = {
      "Measure how fast one consumer drains a queue, acknowledging each record.",
      "Uses a temporary topic whose name starts with TOPIC, with one partition by default. Latency"
          + " is from the ack to its confirmation."
    })
final class QueueBench extends ThroughputBench {
  private static final int REPLICAS = 3;

  private final Outcomes acks = new Outcomes();
  private final Recorder ackMicros = new Recorder(3);

  @Mixin private TopicSettingsOptions settings;

  @Option(
      names = "--count",
      paramLabel = "N",
      description = "Number of records. Default: 300000; 20000 below a prefetch of 100")
  private Long records;

  @Option(
      names = "--size",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = "Value size. Default: ${DEFAULT-VALUE}")
  private long size = 1_024;

  @Option(
      names = "--prefetch",
      paramLabel = "N",
      description = "Maximum unacknowledged records. Default: that of the client")
  private Integer prefetch;

  @Override
  void measure() throws InterruptedException {
    settings.validate();
    Quantities.requireAtLeast("--count", records, 1L);
    Quantities.requireInRange("--prefetch", prefetch, 1, 100_000);
    Quantities.requireInRange("--size", size, 0L, (long) ProducerOptions.MAX_RECORD_BYTES);
    if (records == null) {
      records = prefetch != null && prefetch < 100 ? 20_000L : 300_000L;
    }
    topic += "-" + System.currentTimeMillis();
    QueueSpec queue = QueueSpec.builder(topic, topic).build();
    int brokers = await(admin().describeCluster()).brokers().size();
    var target =
        await(admin().createTopic(settings.spec(topic, 1, brokers >= REPLICAS ? REPLICAS : 1)));
    try {
      await(admin().queues().create(queue));
      Map<String, Object> fields = fields("queue", target, sendAndDrain());
      fields.put("prefetch", prefetch);
      output().fields(fields);
    } finally {
      for (String name : await(admin().listTopics())) {
        if (name.equals(topic) || name.equals(queue.deadLetterTopic())) {
          await(admin().deleteTopic(name));
        }
      }
    }
  }

  private Trial.Phase sendAndDrain() throws InterruptedException {
    ProducerConfig config = ProducerConfig.builder().build();
    var queue = QueueConsumerConfig.builder(topic);
    if (prefetch != null) {
      queue.prefetch(prefetch);
    }
    try (var consumer = client().queueConsumer(queue.build());
        Trial trial = newTrial(config)) {
      Driver.Receiver receiver = (timeout, action) -> acknowledge(consumer.poll(timeout), action);
      trial.startSending(sender(config), new Trial.Load((int) size, false));
      trial.send(records, NO_TIME_LIMIT, 0);
      return readAfterWarmUp(records, part -> drain(trial, receiver, part));
    }
  }

  private Trial.Phase drain(Trial trial, Driver.Receiver receiver, long count)
      throws InterruptedException {
    Stopwatch elapsed = Stopwatch.start();
    Trial.Phase read = trial.read(receiver, count, requestTimeout());
    if (!Waits.until(requestTimeout(), 1, () -> acks.inFlight() == 0) || acks.failed() > 0) {
      throw new CommandException(
          "the run is not valid: %,d acks are unconfirmed, and these failed: %s",
          acks.inFlight(), acks.failures());
    }
    return new Trial.Phase(
        read.records(),
        read.bytes(),
        elapsed.nanos(),
        ackMicros.getIntervalHistogram(),
        read.endToEndMicros());
  }

  private int acknowledge(List<QueueRecord<byte[], byte[]>> polled, Consumer<byte[]> action) {
    for (QueueRecord<byte[], byte[]> record : polled) {
      action.accept(record.value());
      Stopwatch waiting = Stopwatch.start();
      acks.track(record.ack(), (done, error) -> ackMicros.recordValue(waiting.nanos() / 1_000));
    }
    return polled.size();
  }
}
