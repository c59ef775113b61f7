package io.millrace.examples.lessons;

import static io.millrace.client.serialization.Serdes.string;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import picocli.CommandLine.Command;

/**
 * An application creates events faster than the brokers acknowledge them, so the producer's buffer
 * fills up. One event in twenty is a payment, and the others are clicks.
 */
@Command(
    name = "back-pressure",
    description = "A full producer buffer: ignore, block, reject or shed.")
public final class BackPressure implements Example {

  static final int EVENTS = 2_000;
  static final int PAYMENTS = EVENTS / 20;
  private static final String PAYLOAD = "x".repeat(1_000);

  /** The buffer holds about 60 events. */
  private static final ProducerConfig SMALL_BUFFER =
      ProducerConfig.builder().bufferBytes(64 << 10).batchBytes(8 << 10).build();

  private static final int SHED_THRESHOLD = 30;

  record Result(
      String strategy,
      int stored,
      int turnedAway,
      int silentlyLost,
      long paymentsStored,
      long senderMillis) {}

  private interface Strategy {
    /** Returns false to tell the caller that the event was not accepted. */
    boolean offer(Producer<String, String> producer, ProducerRecord<String, String> event);
  }

  private final AtomicInteger inFlight = new AtomicInteger();

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    return List.of(
        flood(sandbox, "ignore", this::ignore),
        flood(sandbox, "block", this::block),
        flood(sandbox, "reject", this::reject),
        flood(sandbox, "shed", this::shed));
  }

  /** The bug: {@code trySend} reports a full buffer through its future, which nobody reads. */
  private boolean ignore(Producer<String, String> producer, ProducerRecord<String, String> event) {
    producer.trySend(event);
    return true;
  }

  /** Slows the caller down to the speed of the brokers. */
  private boolean block(Producer<String, String> producer, ProducerRecord<String, String> event) {
    return !producer.send(event).isCompletedExceptionally();
  }

  /** Fails fast, so that the caller can try again later. */
  private boolean reject(Producer<String, String> producer, ProducerRecord<String, String> event) {
    return !producer.trySend(event).isCompletedExceptionally();
  }

  /** Drops clicks once the buffer is half full, which leaves the capacity to the payments. */
  private boolean shed(Producer<String, String> producer, ProducerRecord<String, String> event) {
    if (event.key().equals("click") && inFlight.get() >= SHED_THRESHOLD) {
      return false;
    }
    inFlight.incrementAndGet();
    CompletableFuture<RecordMetadata> ack = producer.send(event);
    ack.whenComplete((metadata, error) -> inFlight.decrementAndGet());
    return !ack.isCompletedExceptionally();
  }

  private Result flood(Sandbox sandbox, String name, Strategy strategy) throws Exception {
    String topic = sandbox.createTopic("events", 1);
    sandbox.say("Offering %,d events, including %d payments: %s", EVENTS, PAYMENTS, name);
    int accepted = 0;
    long millis;
    try (var producer = sandbox.client().producer(SMALL_BUFFER, string(), string())) {
      long start = System.nanoTime();
      for (int i = 0; i < EVENTS; i++) {
        String type = i % 20 == 0 ? "payment" : "click";
        if (strategy.offer(producer, ProducerRecord.of(topic, type, PAYLOAD))) {
          accepted++;
        }
      }
      millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start);
    }
    List<ConsumerRecord<String, String>> stored = sandbox.readAll(topic);
    long payments = stored.stream().filter(event -> event.key().equals("payment")).count();
    return new Result(
        name, stored.size(), EVENTS - accepted, accepted - stored.size(), payments, millis);
  }
}
