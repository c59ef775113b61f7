import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.RetryableFailureException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Processes three payments. One succeeds immediately, one succeeds on its second attempt, and one
 * can never succeed and becomes a dead letter.
 */
public class RetryAndDeadLetters {

  private static final String GROUP = "ledger";
  private static final Serde<String> TEXT = Serdes.string();
  private static final CountDownLatch PAID = new CountDownLatch(2);
  private static final AtomicBoolean BANK_DOWN = new AtomicBoolean(true);

  public static void main(String[] args) throws Exception {
    String topic = "payments-" + System.currentTimeMillis();
    String deadLetters = ConsumerConfig.deadLetterTopic(topic, GROUP);
    String[] brokers = args.length > 0 ? args : new String[] {"127.0.0.1:19801"};
    try (MillraceClient client = MillraceClient.connect(brokers)) {
      client.admin().createTopic(TopicSpec.of(topic, 3, 3)).get();
      try (Producer<String, String> producer = client.producer(TEXT, TEXT)) {
        for (String payment : List.of("fine", "bank is down", "no such account")) {
          producer.send(ProducerRecord.of(topic, payment, payment));
        }
      }

      FailurePolicy policy =
          FailurePolicy.builder()
              .maxAttempts(2)
              .backoff(Duration.ofSeconds(1), Duration.ofSeconds(5))
              .build();
      ConsumerConfig config = ConsumerConfig.builder(GROUP, topic).failurePolicy(policy).build();
      try (Subscription subscription =
          client.subscribe(config, TEXT, TEXT, RetryAndDeadLetters::pay)) {
        PAID.await();
        System.out.println(subscription.stats());
      }

      ConsumerConfig audit = ConsumerConfig.builder("audit", deadLetters).build();
      try (Consumer<String, String> consumer = client.consumer(audit, TEXT, TEXT)) {
        for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofSeconds(30))) {
          FailureHeaders failure = FailureHeaders.of(record);
          System.out.printf("dead letter: '%s': %s%n", record.value(), failure.reason());
        }
      }
      System.out.println("To retry it: bin/millrace dlq redrive " + deadLetters);
    }
  }

  private static void pay(ConsumerRecord<String, String> record) {
    if (record.value().equals("no such account")) {
      throw new PermanentFailureException("account 4711 does not exist");
    }
    if (record.value().equals("bank is down") && BANK_DOWN.getAndSet(false)) {
      throw new RetryableFailureException("the bank is not responding");
    }
    System.out.println("paid: " + record.value());
    PAID.countDown();
  }
}
