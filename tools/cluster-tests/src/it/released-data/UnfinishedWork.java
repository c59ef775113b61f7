import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.serialization.Serdes;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;

/** Writes the state that no command can leave behind, prints "ready", and waits to be killed. */
public class UnfinishedWork {
  private static final Duration WAIT = Duration.ofMinutes(1);

  public static void main(String[] args) throws Exception {
    var properties = new Properties();
    properties.load(Files.newBufferedReader(Path.of(args[0])));
    String suffix = args[1];
    var client = MillraceClient.connect(properties);
    var text = Serdes.string();

    // A group that has processed a record out of order.
    var manual = ConsumerConfig.builder("audit" + suffix, "emails" + suffix).ackMode(AckMode.MANUAL);
    try (var consumer = client.consumer(manual.build(), text, text)) {
      for (int seen = 0; seen < 3; ) {
        for (var record : consumer.poll(WAIT)) {
          if (seen++ != 1) {
            consumer.ack(record);
          }
        }
      }
    }

    // A dead letter and a lease.
    var worker = client.queueConsumer(QueueConsumerConfig.builder("mailer" + suffix).build());
    var jobs = new ArrayList<>(worker.poll(WAIT));
    while (jobs.size() < 2) {
      jobs.addAll(worker.poll(WAIT));
    }
    jobs.get(0).reject("no such address").join();

    // A committed, an aborted and an open transaction.
    String topic = "payments" + suffix;
    var config = ProducerConfig.builder().transactionTimeout(Duration.ofMinutes(15)).build();
    var producer = client.transactionalProducer("open" + suffix, config, text, text);
    try {
      producer.transact(
          tx -> {
            tx.send(ProducerRecord.of(topic, "aborted")).join();
            throw new ArithmeticException();
          });
    } catch (ArithmeticException aborted) {
      producer.transact(tx -> tx.send(ProducerRecord.of(topic, "committed")));
    }
    producer.transact(
        tx -> {
          tx.send(ProducerRecord.of(topic, "open")).join();
          client.producer(text, text).send(ProducerRecord.of(topic, "behind it")).join();
          System.out.println("ready");
          new CompletableFuture<Void>().join();
        });
  }
}
