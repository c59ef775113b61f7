package io.millrace.examples.lessons;

import static io.millrace.client.serialization.Serdes.string;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.TransactionalProducer;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import picocli.CommandLine.Command;

/**
 * A service turns each order into a ledger entry, and sometimes crashes after it has written the
 * entry but before it has acknowledged the order. Its successor gets that order again.
 */
@Command(
    name = "exactly-once",
    description =
        "A crash counts an order twice, unless the write and the ack are one transaction.")
public final class ExactlyOnce implements Example {

  private static final int ORDERS = 20;
  private static final int AMOUNT = 100;
  private static final Set<Long> CRASH_OFFSETS = Set.of(5L, 12L);

  record Result(String variant, int crashes, int expectedRevenue, int revenue) {}

  /** Ends one instance of the service. */
  private static final class Crash extends RuntimeException {
    private static final long serialVersionUID = 1;
  }

  private interface Booking {
    void book(Consumer<String, String> consumer, ConsumerRecord<String, String> order);
  }

  private final Set<Long> crashesLeft = new HashSet<>();

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    String orders = sandbox.createTopic("orders", 1);
    sandbox.produce(ORDERS, i -> ProducerRecord.of(orders, "order-" + i, String.valueOf(AMOUNT)));
    return List.of(writeThenAck(sandbox, orders), inOneTransaction(sandbox, orders));
  }

  private Result writeThenAck(Sandbox sandbox, String orders) throws Exception {
    sandbox.say("Writing each entry, then acknowledging its order");
    String ledger = sandbox.createTopic("ledger", 1);
    try (Producer<String, String> producer = sandbox.client().producer(string(), string())) {
      bookAll(
          sandbox,
          orders,
          (consumer, order) -> {
            producer.send(ProducerRecord.of(ledger, order.key(), order.value())).join();
            maybeCrash(order);
            consumer.ack(order);
          });
    }
    return result("write, then ack", sandbox, ledger);
  }

  private Result inOneTransaction(Sandbox sandbox, String orders) throws Exception {
    sandbox.say("Doing both in one transaction");
    String ledger = sandbox.createTopic("ledger", 1);
    try (TransactionalProducer<String, String> producer =
        sandbox.client().transactionalProducer(sandbox.uniqueName("billing"), string(), string())) {
      bookAll(
          sandbox,
          orders,
          (consumer, order) ->
              producer.transact(
                  tx -> {
                    tx.send(ProducerRecord.of(ledger, order.key(), order.value())).join();
                    maybeCrash(order);
                    tx.ack(consumer, List.of(order));
                  }));
    }
    return result("one transaction", sandbox, ledger);
  }

  private void maybeCrash(ConsumerRecord<String, String> order) {
    if (crashesLeft.remove(order.offset())) {
      throw new Crash();
    }
  }

  /** Starts a new consumer after each crash, until the last order is booked. */
  private void bookAll(Sandbox sandbox, String orders, Booking booking) throws Exception {
    crashesLeft.addAll(CRASH_OFFSETS);
    ConsumerConfig config =
        ConsumerConfig.builder(sandbox.uniqueName("billing"), orders)
            .ackMode(AckMode.MANUAL)
            .build();
    for (int start = 0; start <= CRASH_OFFSETS.size(); start++) {
      try (Consumer<String, String> consumer =
          sandbox.client().consumer(config, string(), string())) {
        sandbox.await("the last order", () -> bookNext(consumer, booking));
      } catch (Crash e) {
        sandbox.say("  crashed before the ack; restarting");
      }
    }
  }

  /** Returns true after the last order. */
  private static boolean bookNext(Consumer<String, String> consumer, Booking booking) {
    List<ConsumerRecord<String, String>> polled = consumer.poll(Duration.ofSeconds(1));
    polled.forEach(order -> booking.book(consumer, order));
    return polled.stream().anyMatch(order -> order.offset() == ORDERS - 1);
  }

  private static Result result(String variant, Sandbox sandbox, String ledger) {
    int revenue =
        sandbox.readAll(ledger).stream().mapToInt(entry -> Integer.parseInt(entry.value())).sum();
    return new Result(variant, CRASH_OFFSETS.size(), ORDERS * AMOUNT, revenue);
  }
}
