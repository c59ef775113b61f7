import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.consumer.RetryInPlace;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.RetryableFailureException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.StandardHeaders;
import java.util.List;
import java.util.concurrent.CountDownLatch;

/**
 * A payment that fails for a while and then succeeds from a retry topic, and one that can never
 * succeed and becomes a dead letter with its history.
 */
public class RetryAndDeadLetters {

  public static void main(String[] args) throws Exception {
    String topic = "payments-" + System.currentTimeMillis();
    String group = "ledger";
    String[] brokers = args.length > 0 ? args : new String[] {"127.0.0.1:19801"};
    try (MillraceClient client = MillraceClient.connect(brokers)) {
      client.awaitConnected(30_000);
      client.admin().createTopic(TopicSpec.of(topic, 3, 3)).get();
      try (Producer producer = client.producer(new ProducerConfig())) {
        for (String payment : List.of("fine", "bank is down", "no such account")) {
          producer.send(
              ProducerRecord.of(topic, payment.getBytes(UTF_8), payment.getBytes(UTF_8))
                  .withHeaders(StandardHeaders.first("PaymentMade").toHeaders()));
        }
      }

      CountDownLatch paid = new CountDownLatch(2);
      FailurePolicy policy =
          new FailurePolicy()
              .withInPlace(new RetryInPlace().withTries(2).withDelays(100, 1_000))
              .withRetryDelaysMillis(List.of(2_000L, 5_000L));
      Consumer consumer =
          client.consumer(
              ConsumerConfig.of(group, topic).withWorkers(4).withFailurePolicy(policy),
              record -> {
                String payment = new String(record.value(), UTF_8);
                if (payment.equals("no such account")) {
                  throw new PermanentFailureException("account 4711 does not exist");
                }
                if (payment.equals("bank is down") && record.topic().equals(topic)) {
                  // It is up again when the first retry topic brings the record.
                  throw new RetryableFailureException("the bank does not answer");
                }
                System.out.println("paid: " + payment + ", from " + record.topic());
                paid.countDown();
              });
      paid.await();
      while (consumer.stats().deadLetters() < 1) {
        Thread.sleep(100);
      }
      try (Reader reader = client.reader(new ReaderConfig())) {
        reader.assignAll(ConsumerConfig.deadLetterTopic(topic, group));
        for (ReceivedRecord dead : reader.poll(5_000)) {
          FailureHeaders what = FailureHeaders.of(dead);
          System.out.printf(
              "dead letter: '%s' of %s/%d/%d, %s after %d call(s): %s%n",
              new String(dead.value(), UTF_8),
              what.originTopic(),
              what.originPartition(),
              what.originOffset(),
              what.kind(),
              what.attempts(),
              what.reason());
        }
      }
      System.out.println(consumer.stats());
      System.out.println(
          "try it again with: bin/millrace dlq redrive "
              + ConsumerConfig.deadLetterTopic(topic, group));
      consumer.close();
    }
  }
}
