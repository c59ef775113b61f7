package io.millrace.examples.lessons;

import static io.millrace.client.serialization.Serdes.string;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Ordering;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.QueueHeaders;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.math.BigDecimal;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import picocli.CommandLine.Command;

/**
 * The tenth invoice has an amount that the handler cannot parse. Retrying it forever blocks the
 * partition. A dead-letter topic sets it aside until the handler has been fixed.
 */
@Command(
    name = "poison-message",
    description = "Endless retries against backoff, dead letters and redrive.")
public final class PoisonMessage implements Example {

  private static final int INVOICES = 100;

  record Result(
      String strategy, int booked, int unbooked, long failedAttempts, long deadLettered) {}

  private final Map<String, BigDecimal> books = new ConcurrentHashMap<>();

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    String topic = sandbox.createTopic("invoices", 1);
    sandbox.produce(
        INVOICES, i -> ProducerRecord.of(topic, "invoice-" + i, i == 9 ? "12,50" : "12.50"));

    Result blocked = retryForever(sandbox, topic);
    books.clear();
    String group = sandbox.uniqueName("billing");
    return List.of(blocked, deadLetter(sandbox, topic, group), redrive(sandbox, topic, group));
  }

  private void book(ConsumerRecord<String, String> invoice) {
    books.put(invoice.key(), new BigDecimal(invoice.value()));
  }

  private void bookAfterFix(ConsumerRecord<String, String> invoice) {
    books.put(invoice.key(), new BigDecimal(invoice.value().replace(',', '.')));
  }

  private Result retryForever(Sandbox sandbox, String topic) throws Exception {
    sandbox.say("Retrying immediately and without a limit");
    FailurePolicy policy =
        FailurePolicy.builder()
            .maxAttempts(Integer.MAX_VALUE)
            .backoff(Duration.ZERO, Duration.ZERO)
            .build();
    ConsumerConfig config = inPartitionOrder(sandbox.uniqueName("billing"), topic, policy);
    try (Subscription billing =
        sandbox.client().subscribe(config, string(), string(), this::book)) {
      sandbox.await("100 failed attempts", () -> billing.stats().failed() >= 100);
      return result("retry forever", billing.stats());
    }
  }

  private Result deadLetter(Sandbox sandbox, String topic, String group) throws Exception {
    sandbox.say("Trying three times with backoff, then writing a dead letter");
    FailurePolicy policy =
        FailurePolicy.builder()
            .maxAttempts(3)
            .backoff(Duration.ofMillis(100), Duration.ofSeconds(1))
            .finalAction(FailurePolicy.Action.DEAD_LETTER)
            .build();
    ConsumerConfig config = inPartitionOrder(group, topic, policy);
    try (Subscription billing =
        sandbox.client().subscribe(config, string(), string(), this::book)) {
      sandbox.await("all invoices", () -> books.size() + billing.stats().deadLetters() == INVOICES);
      return result("backoff, dead letter", billing.stats());
    }
  }

  /** Copies the dead letters back, as {@code bin/millrace dlq redrive} does. */
  private Result redrive(Sandbox sandbox, String topic, String group) throws Exception {
    try (Producer<String, String> producer = sandbox.client().producer(string(), string())) {
      for (var letter : sandbox.readAll(ConsumerConfig.deadLetterTopic(topic, group))) {
        FailureHeaders failure = FailureHeaders.of(letter);
        sandbox.say("Redriving %s, which failed with %s", letter.key(), failure.reason());
        var copy = ProducerRecord.of(failure.originTopic(), letter.key(), letter.value());
        // Other consumer groups have seen the original, and this header makes them skip the copy.
        copy = copy.withHeader(FailureHeaders.REDRIVE_GROUP, group);
        String scope =
            QueueHeaders.redriveScope(
                topic, string().serialize(copy.key()), string().serialize(copy.value()));
        producer.send(copy.withHeader(QueueHeaders.REDRIVE_SCOPE, scope)).join();
      }
    }
    ConsumerConfig config = ConsumerConfig.builder(group, topic).build();
    try (Subscription billing =
        sandbox.client().subscribe(config, string(), string(), this::bookAfterFix)) {
      sandbox.await("the redriven invoice", () -> books.size() == INVOICES);
      return result("then fix and redrive", billing.stats());
    }
  }

  private static ConsumerConfig inPartitionOrder(String group, String topic, FailurePolicy policy) {
    return ConsumerConfig.builder(group, topic)
        .ordering(Ordering.PARTITION)
        .failurePolicy(policy)
        .build();
  }

  private Result result(String strategy, ConsumerStats stats) {
    return new Result(
        strategy, books.size(), INVOICES - books.size(), stats.failed(), stats.deadLetters());
  }
}
