package io.millrace.examples.database;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.examples.harness.Sandbox;
import io.millrace.jdbc.IdempotentHandler;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import picocli.CommandLine.Command;

/** A consumer credits a payment and acknowledges it, and sometimes crashes between the two. */
@Command(
    name = "delivery-guarantees",
    description = "A crash loses or repeats a payment; deduplication fixes the balance.")
public final class DeliveryGuarantees extends DatabaseExample {

  private static final int PAYMENTS = 20;
  private static final int AMOUNT = 100;
  private static final Set<Long> CRASH_OFFSETS = Set.of(5L, 12L);

  /** The account after all payments. */
  public record Result(String variant, int crashes, int expectedBalance, int balance) {}

  private interface Step {
    void run(GroupMember consumer, ConsumerRecord<String, String> payment) throws Exception;
  }

  private record Variant(String name, Step first, Step second) {}

  @Override
  List<Result> run(Sandbox sandbox, Database database) throws Exception {
    database.execute("CREATE TABLE account AS SELECT 0 AS balance");
    String topic = sandbox.createTopic("payments", 1);
    sandbox.produce(
        PAYMENTS,
        i ->
            ProducerRecord.of(topic, "anna", String.valueOf(AMOUNT)).withMessageId("payment-" + i));

    Step ack =
        (consumer, payment) -> {
          consumer.ack(payment);
          consumer.commit(Duration.ofMinutes(1));
        };
    Step credit =
        (consumer, payment) -> {
          try (Connection connection = database.begin()) {
            credit(connection, payment);
            connection.commit();
          }
        };
    RecordHandler<String, String> idempotent =
        new IdempotentHandler("payments", Duration.ofDays(7))
            .handler(database.pool(), DeliveryGuarantees::credit);
    Step creditOnce = (consumer, payment) -> idempotent.handle(payment);

    List<Result> results = new ArrayList<>();
    for (Variant variant :
        List.of(
            new Variant("at most once: ack, then credit", ack, credit),
            new Variant("at least once: credit, then ack", credit, ack),
            new Variant("idempotent: credit once, then ack", creditOnce, ack))) {
      sandbox.say("Running %s", variant.name());
      database.execute("UPDATE account SET balance = 0");
      consumeWithCrashes(sandbox, topic, variant);
      int balance = Integer.parseInt(database.execute("SELECT balance FROM account").get(0));
      results.add(new Result(variant.name(), CRASH_OFFSETS.size(), PAYMENTS * AMOUNT, balance));
    }
    return results;
  }

  private static void credit(Connection connection, ConsumerRecord<String, String> payment)
      throws SQLException {
    Database.execute(connection, "UPDATE account SET balance = balance + ?::int", payment.value());
  }

  private static void consumeWithCrashes(Sandbox sandbox, String topic, Variant variant)
      throws Exception {
    ConsumerConfig config =
        ConsumerConfig.builder(sandbox.uniqueName("billing"), topic)
            .ackMode(AckMode.MANUAL)
            .build();
    Set<Long> crashes = new HashSet<>(CRASH_OFFSETS);
    for (int start = 0; start <= CRASH_OFFSETS.size(); start++) {
      Consumer<String, String> consumer = sandbox.client().consumer(config, TEXT, TEXT);
      sandbox.await("a crash or the last payment", () -> poll(consumer, variant, crashes));
      consumer.close(Duration.ofMillis(200)); // Abandons the unacknowledged payments.
    }
  }

  /** Returns true after a crash or the last payment. */
  private static boolean poll(Consumer<String, String> consumer, Variant variant, Set<Long> crashes)
      throws Exception {
    for (ConsumerRecord<String, String> payment : consumer.poll(Duration.ofSeconds(1))) {
      variant.first().run(consumer, payment);
      if (crashes.remove(payment.offset())) {
        return true;
      }
      variant.second().run(consumer, payment);
      if (payment.offset() == PAYMENTS - 1) {
        return true;
      }
    }
    return false;
  }
}
