package io.millrace.examples.database;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.examples.harness.Sandbox;
import io.millrace.jdbc.Outbox;
import io.millrace.jdbc.OutboxRelay;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;

/**
 * A shop stores each order and announces it. Some requests crash just before or after the commit.
 */
@Command(name = "outbox", description = "A dual write loses or invents events; an outbox does not.")
public final class DualWrite extends DatabaseExample {

  private static final int REQUESTS = 100;

  /** The table compared with the topic. */
  public record Result(
      String variant, int orders, long ordersWithoutEvent, long eventsWithoutOrder) {}

  private interface Step {
    void run(Connection transaction, ProducerRecord<String, String> event) throws SQLException;
  }

  private record Variant(String name, Step beforeCommit, Step afterCommit) {}

  @Override
  List<Result> run(Sandbox sandbox, Database database) throws Exception {
    database.execute("CREATE TABLE orders (id int PRIMARY KEY)");
    Outbox outbox = new Outbox(database.pool());
    try (Producer<String, String> producer = sandbox.client().producer(TEXT, TEXT);
        OutboxRelay relay = OutboxRelay.start(database.pool(), sandbox.client())) {
      Step nothing = (transaction, event) -> {};
      Step send = (transaction, event) -> producer.send(event).join();
      Step addToOutbox = (transaction, event) -> outbox.add(transaction, event, TEXT, TEXT);

      List<Result> results = new ArrayList<>();
      for (Variant variant :
          List.of(
              new Variant("commit, then send", nothing, send),
              new Variant("send, then commit", send, nothing),
              new Variant("outbox", addToOutbox, nothing))) {
        sandbox.say("Placing %d orders: %s", REQUESTS, variant.name());
        String topic = sandbox.createTopic("orders", 1);
        for (int id = 0; id < REQUESTS; id++) {
          placeOrder(database, variant, topic, id);
        }
        sandbox.await("an empty outbox", () -> outbox.backlog().rows() == 0);
        List<String> orders = database.execute("DELETE FROM orders RETURNING id");
        List<String> events = sandbox.readAll(topic).stream().map(ConsumerRecord::key).toList();
        results.add(
            new Result(
                variant.name(), orders.size(), missing(orders, events), missing(events, orders)));
      }
      return results;
    }
  }

  private static void placeOrder(Database database, Variant variant, String topic, int id)
      throws SQLException {
    var event = ProducerRecord.of(topic, String.valueOf(id), "placed");
    try (Connection transaction = database.begin()) {
      Database.execute(transaction, "INSERT INTO orders VALUES (?)", id);
      variant.beforeCommit().run(transaction, event);
      if (id % 20 == 5) {
        return; // A crash. The transaction rolls back.
      }
      transaction.commit();
      if (id % 20 == 15) {
        return; // A crash. The order is stored.
      }
      variant.afterCommit().run(transaction, event);
    }
  }

  private static long missing(List<String> expected, List<String> actual) {
    return expected.stream().filter(id -> !actual.contains(id)).count();
  }
}
