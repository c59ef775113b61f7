package io.millrace.examples.database;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.examples.harness.Sandbox;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import picocli.CommandLine.Command;

/** Keeps a copy of a table whose application sends no events: by polling, then with Debezium. */
@Command(
    name = "cdc",
    description = "Polling a table misses changes; Debezium captures all of them.")
public final class ChangeDataCapture extends DatabaseExample {

  private static final ObjectMapper JSON = new ObjectMapper();

  /** The copy compared with the table. */
  public record Result(String variant, int changes, int changesSeen, long wrongRows) {}

  /** The prices by product id. */
  private static final class Copy {
    private final Map<String, String> prices = new HashMap<>();
    private int changesSeen;

    void put(JsonNode row) {
      prices.put(row.get("id").asText(), row.get("price").asText());
      changesSeen++;
    }

    void remove(JsonNode row) {
      prices.remove(row.get("id").asText());
      changesSeen++;
    }

    Result compare(String variant, int changes, Copy table) {
      long wrong =
          Stream.concat(prices.keySet().stream(), table.prices.keySet().stream())
              .distinct()
              .filter(id -> !Objects.equals(prices.get(id), table.prices.get(id)))
              .count();
      return new Result(variant, changes, changesSeen, wrong);
    }
  }

  @Override
  List<Result> run(Sandbox sandbox, Database database) throws Exception {
    database.execute("CREATE TABLE products (id int PRIMARY KEY, price int, revision serial)");
    try (Debezium debezium = new Debezium(sandbox, database)) {
      String topic = debezium.capture("products");

      sandbox.say("Inserting 20 products, updating them twice and deleting 5");
      Copy polled = new Copy();
      int changes = change(database, "INSERT INTO products SELECT generate_series(1, 20), 100");
      int revision = poll(database, 0, polled);
      changes += change(database, "UPDATE products SET price = 80, revision = DEFAULT");
      changes += change(database, "UPDATE products SET price = 120, revision = DEFAULT");
      changes += change(database, "DELETE FROM products WHERE id <= 5");
      poll(database, revision, polled);

      Copy table = new Copy();
      poll(database, 0, table);
      return List.of(
          polled.compare("poll a revision column", changes, table),
          replay(sandbox, topic, changes).compare("Debezium", changes, table));
    }
  }

  private static int change(Database database, String sql) throws SQLException {
    return database.execute(sql + " RETURNING id").size();
  }

  /** Copies the rows that changed after a revision, and returns the latest revision. */
  private static int poll(Database database, int revision, Copy copy) throws Exception {
    int latest = revision;
    for (String json :
        database.execute("SELECT to_json(products) FROM products WHERE revision > ?", revision)) {
      JsonNode row = JSON.readTree(json);
      copy.put(row);
      latest = Math.max(latest, row.get("revision").asInt());
    }
    return latest;
  }

  /** Applies Debezium's change events, which the native client reads like any other records. */
  private static Copy replay(Sandbox sandbox, String topic, int changes) throws Exception {
    sandbox.await("the change events", () -> sandbox.readAll(topic).size() >= changes);
    Copy copy = new Copy();
    for (ConsumerRecord<String, String> record : sandbox.readAll(topic)) {
      JsonNode event = JSON.readTree(record.value()).get("payload");
      if (event.get("op").asText().equals("d")) {
        copy.remove(event.get("before"));
      } else {
        copy.put(event.get("after"));
      }
    }
    return copy;
  }
}
