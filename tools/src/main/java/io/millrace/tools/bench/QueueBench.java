package io.millrace.tools.bench;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.internal.inspect.Formats;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.records.Outcomes;
import io.millrace.tools.records.ProducerOptions;
import io.millrace.tools.topic.TopicSettingsOptions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Future;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/**
 * {@code millrace bench queue}. One handler acknowledges each record, and a record counts when its
 * ack is confirmed.
 */
@Command(
    name = "queue",
    description = {
      "Measure how fast one consumer drains a queue, acknowledging each record.",
      "Uses a temporary topic whose name starts with TOPIC, with one partition by default. Latency"
          + " is from the ack to its confirmation, or with --lone from the send to the handler."
    })
final class QueueBench extends ThroughputBench {
  private static final int REPLICAS = 3;
  private static final long SEED = 20_260_101;

  private final Outcomes sends = new Outcomes();
  private final Outcomes acks = new Outcomes();
  private volatile long loneSentNanos;

  @Mixin private TopicSettingsOptions settings;

  @Option(
      names = "--records",
      paramLabel = "N",
      description = "Number of records. Default: 300 times the prefetch, from 2000 to 300000")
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
      description = "Maximum unacknowledged records. Default: ${DEFAULT-VALUE}")
  private int prefetch = 1_000;

  @Option(names = "--ordered", description = "Use a queue that keeps each key in order.")
  private boolean ordered;

  @Option(
      names = "--keys",
      paramLabel = "N",
      description = "Number of keys with --ordered. Default: ${DEFAULT-VALUE}")
  private int keys = 10_000;

  @Option(
      names = "--lone",
      description = "Send one record at a time, to an empty queue and a waiting consumer.")
  private boolean lone;

  QueueBench(CommandContext context) {
    super(context);
  }

  @Override
  void run() throws InterruptedException {
    settings.validate();
    Quantities.requireAtLeast("--records", records, 1L);
    Quantities.requireAtLeast("--keys", keys, 1);
    Quantities.requireInRange("--prefetch", prefetch, 1, 100_000);
    Quantities.requireInRange("--size", size, 0L, (long) ProducerOptions.MAX_RECORD_BYTES);
    if (records == null) {
      records = lone || prefetch < 100 ? 2_000L : 300_000L;
    }
    topic += "-" + System.currentTimeMillis();
    QueueSpec queue = QueueSpec.builder(topic, topic).ordered(ordered).build();
    try (MillraceClient client = connect.connect(context)) {
      Admin admin = client.admin();
      int brokers = await(admin.describeCluster()).brokers().size();
      var target =
          await(admin.createTopic(settings.spec(topic, 1, brokers >= REPLICAS ? REPLICAS : 1)));
      try {
        await(admin.queues().create(queue));
        report(measure(client), target);
      } finally {
        for (String name : await(admin.listTopics())) {
          if (name.equals(topic) || name.equals(queue.deadLetterTopic())) {
            await(admin.deleteTopic(name));
          }
        }
      }
    }
  }

  private SteadyWindow measure(MillraceClient client) throws InterruptedException {
    SteadyWindow window = startMeasuring(records);
    if (!lone) {
      produce(client);
    }
    var config = QueueConsumerConfig.builder(topic).prefetch(prefetch).build();
    QueueSubscription subscription =
        client.subscribeQueue(config, record -> handle(record, window));
    try (subscription) {
      if (lone) {
        produce(client);
      }
      awaitAcks(records);
    } finally {
      context.progress().clear();
    }
    return window;
  }

  private void produce(MillraceClient client) throws InterruptedException {
    byte[] value = new byte[(int) size];
    new Random(SEED).nextBytes(value);
    ProducerConfig.Builder config = ProducerConfig.builder();
    try (var producer = client.producer((lone ? config.linger(Duration.ZERO) : config).build())) {
      for (long i = 0; i < records && !stopped; i++) {
        byte[] key = ordered ? ("key-" + i % keys).getBytes(UTF_8) : null;
        loneSentNanos = System.nanoTime();
        sends.track(
            producer.sendBlocking(ProducerRecord.of(topic, key, value), connect.requestTimeout()),
            (ack, error) -> {});
        awaitAcks(lone ? i + 1 : 0);
      }
    }
  }

  private void handle(QueueRecord<byte[], byte[]> record, SteadyWindow window) {
    long received = System.nanoTime();
    acks.track(
        record.ack(),
        (done, error) -> {
          long now = System.nanoTime();
          window.record(now, lone ? received - loneSentNanos : now - received, size);
        });
  }

  private void awaitAcks(long count) throws InterruptedException {
    checkProgress();
    for (long done = acks.done(); done < count && !stopped; done = acks.done()) {
      long before = done;
      if (!Waits.until(
          connect.requestTimeout(), lone ? 1 : 20, () -> acks.done() > before || stopped)) {
        throw new CommandException("no progress after %,d of %,d records", before, records);
      }
      checkProgress();
    }
  }

  private void checkProgress() {
    for (Outcomes outcomes : List.of(sends, acks)) {
      if (outcomes.failed() > 0) {
        throw new CommandException("the run is not valid: %s", outcomes.failures().get(0).text());
      }
    }
    if (context.progress().due()) {
      context
          .progress()
          .show("%,d of %,d sent, %,d acknowledged", sends.done(), records, acks.done());
    }
  }

  private void report(SteadyWindow window, TopicDescription target) {
    Map<String, Object> fields = fields("queue", window, acks.failed());
    fields.put("valueBytes", size);
    fields.put("partitions", target.partitions().size());
    fields.put("replicas", target.replicas());
    fields.put("fsync", Formats.of(target.fsync()));
    fields.put("prefetch", prefetch);
    fields.put("ordered", ordered);
    fields.put("lone", lone);
    context.output().fields(fields);
    requireComplete(window, records);
  }

  private <T> T await(Future<T> call) throws InterruptedException {
    return Calls.await(call, connect.requestTimeout());
  }
}
