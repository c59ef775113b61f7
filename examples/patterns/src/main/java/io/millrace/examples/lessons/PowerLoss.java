package io.millrace.examples.lessons;

import static io.millrace.client.serialization.Serdes.string;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.EmbeddedCluster;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.time.Duration;
import java.util.List;
import java.util.LongSummaryStatistics;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Writes the same payments under each fsync policy, and then cuts the power of all three brokers.
 * Without an fsync, an ack means only that the record is in the memory of a majority.
 */
@Command(name = "power-loss", description = "Acknowledged records lost under each fsync policy.")
public final class PowerLoss implements Example {

  private static final Duration WRITE_TIME = Duration.ofMillis(2_500);

  @Option(
      names = "--fsync-interval-ms",
      paramLabel = "MILLIS",
      description = "The interval of the INTERVAL policy. Default: ${DEFAULT-VALUE}.")
  int fsyncIntervalMillis = 1_000;

  record Result(
      FsyncPolicy fsync, long acknowledged, long survived, long lost, double meanAckMillis) {}

  private record Ledger(FsyncPolicy fsync, String topic, LongSummaryStatistics ackNanos) {}

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    EmbeddedCluster cluster = sandbox.cluster();
    Ledger os = createLedger(sandbox, FsyncPolicy.OS);
    Ledger interval = createLedger(sandbox, FsyncPolicy.INTERVAL);
    Ledger always = createLedger(sandbox, FsyncPolicy.ALWAYS);

    sandbox.say("Writing payments one at a time, and waiting for each ack");
    ProducerConfig config = ProducerConfig.builder().linger(Duration.ZERO).build();
    try (var producer = sandbox.client().producer(config, string(), string())) {
      long start = System.nanoTime();
      do {
        List.of(always, interval, os).forEach(ledger -> pay(producer, ledger));
      } while (System.nanoTime() - start < WRITE_TIME.toNanos());
      cluster.powerLoss();
    }

    sandbox.say("All brokers have lost power; restarting them");
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    // Embedded brokers restart on new ports.
    try (MillraceClient client = MillraceClient.connect(cluster.bootstrapServers())) {
      return List.of(audit(client, os), audit(client, interval), audit(client, always));
    }
  }

  private Ledger createLedger(Sandbox sandbox, FsyncPolicy fsync) {
    String topic = sandbox.uniqueName("ledger");
    TopicSpec.Builder spec = TopicSpec.builder(topic).partitions(1).replicas(3).fsync(fsync);
    if (fsync == FsyncPolicy.INTERVAL) {
      spec.fsyncInterval(Duration.ofMillis(fsyncIntervalMillis));
    }
    sandbox.client().admin().createTopic(spec.build()).join();
    return new Ledger(fsync, topic, new LongSummaryStatistics());
  }

  private static void pay(Producer<String, String> producer, Ledger ledger) {
    long start = System.nanoTime();
    producer.send(ProducerRecord.of(ledger.topic(), "payment")).join();
    ledger.ackNanos().accept(System.nanoTime() - start);
  }

  private static Result audit(MillraceClient client, Ledger ledger) {
    try (Reader<byte[], byte[]> reader = client.reader()) {
      TopicPartition partition = reader.assignAll(ledger.topic()).get(0);
      long survived = reader.endOffsets().get(partition);
      long acknowledged = ledger.ackNanos().getCount();
      double millis = ledger.ackNanos().getAverage() / 1e6;
      return new Result(ledger.fsync(), acknowledged, survived, acknowledged - survived, millis);
    }
  }
}
