package io.millrace.jdbc;

import com.zaxxer.hikari.HikariDataSource;
import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;

/** The programs that {@link TransfersIT} kills. Arguments: role, JDBC URL, bootstrap servers. */
final class BankProcess {

  static final String TOPIC = "entries";
  static final int ACCOUNTS = 100;

  /** The application owns the first two tables, and the consumer the other two. */
  static final String TABLES =
      """
      CREATE TABLE requests (id serial PRIMARY KEY, payer int, payee int, amount int);
      CREATE TABLE accounts (id int PRIMARY KEY, balance bigint DEFAULT 0, version int DEFAULT 0);
      CREATE TABLE copies (id int PRIMARY KEY, balance bigint DEFAULT 0);
      CREATE TABLE applied (position serial, account int, version int);
      INSERT INTO accounts SELECT generate_series(0, %s - 1);
      INSERT INTO copies SELECT id FROM accounts;
      """
          .formatted(ACCOUNTS);

  private static final Serde<String> TEXT = Serdes.string();
  private static final int THREADS = 4;

  private final HikariDataSource pool = new HikariDataSource();
  private final Outbox outbox = new Outbox(pool);

  record Transfer(int payer, int payee, int amount) {}

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler(
        (thread, error) -> {
          error.printStackTrace();
          System.exit(1);
        });
    var bank = new BankProcess();
    bank.pool.setJdbcUrl(args[1]);
    bank.pool.setMinimumIdle(0);
    switch (args[0]) {
      case "application" ->
          IntStream.range(0, THREADS).forEach(i -> new Thread(bank::serve).start());
      case "consumer" -> bank.consume(MillraceClient.connect(args[2]));
      default ->
          OutboxRelay.start(
              bank.pool,
              MillraceClient.connect(args[2]),
              new OutboxRelay.Config(Duration.ofMillis(20), Duration.ofSeconds(3)));
    }
    System.in.read(); // Ends with the test's JVM.
    System.exit(0);
  }

  private void serve() {
    String take =
        """
        DELETE FROM requests
        WHERE id = (SELECT id FROM requests ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)
        RETURNING payer, payee, amount
        """;
    try (Connection connection = pool.getConnection()) {
      connection.setAutoCommit(false);
      while (true) {
        List<Transfer> taken =
            Sql.query(
                connection, take, row -> new Transfer(row.getInt(1), row.getInt(2), row.getInt(3)));
        if (taken.isEmpty()) {
          Thread.sleep(20);
        } else {
          execute(connection, taken.get(0));
        }
        connection.commit();
      }
    } catch (SQLException | InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  private void execute(Connection connection, Transfer transfer) throws SQLException {
    String update =
        "UPDATE accounts SET balance = balance + ?, version = version + 1 WHERE id = ? RETURNING version";
    for (int account : IntStream.of(transfer.payer(), transfer.payee()).sorted().toArray()) {
      int change = account == transfer.payer() ? -transfer.amount() : transfer.amount();
      int version = Sql.query(connection, update, row -> row.getInt(1), change, account).get(0);
      outbox.add(
          connection,
          ProducerRecord.of(TOPIC, String.valueOf(account), version + " " + change),
          TEXT,
          TEXT);
    }
  }

  private void consume(MillraceClient client) {
    var config = ConsumerConfig.builder("bank", TOPIC).instanceId("only").workers(THREADS).build();
    var once = new IdempotentHandler("bank", Duration.ofDays(1));
    client.subscribe(config, TEXT, TEXT, once.handler(pool, BankProcess::apply));
  }

  private static void apply(Connection connection, ConsumerRecord<String, String> entry)
      throws SQLException {
    int account = Integer.parseInt(entry.key());
    String[] fields = entry.value().split(" ");
    Sql.execute(
        connection,
        "UPDATE copies SET balance = balance + ?::int WHERE id = ?",
        fields[1],
        account);
    Sql.execute(
        connection,
        "INSERT INTO applied (account, version) VALUES (?, ?::int)",
        account,
        fields[0]);
  }
}
