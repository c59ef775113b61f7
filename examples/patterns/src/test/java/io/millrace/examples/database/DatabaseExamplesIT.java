package io.millrace.examples.database;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.millrace.embedded.TemporaryPostgres;
import io.millrace.examples.harness.Sandbox;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIf;

/** Each naive variant must show its fault, and each right one must not. */
@EnabledIf(value = TemporaryPostgres.INSTALLED, disabledReason = "PostgreSQL is not installed")
class DatabaseExamplesIT {

  @AutoClose private static final Sandbox sandbox = Sandbox.embedded();
  @AutoClose private static TemporaryPostgres postgres;
  @AutoClose private static Connection owner;

  private Database database;

  @BeforeAll
  static void startPostgres() throws Exception {
    postgres = TemporaryPostgres.start();
    owner = DriverManager.getConnection(postgres.jdbcUrl());
    Database.execute(owner, "CREATE TABLE orders AS SELECT 4711 AS id");
  }

  @BeforeEach
  void createSchema() throws SQLException {
    database = new Database(postgres.jdbcUrl() + "&currentSchema=public");
  }

  @AfterEach
  void databaseIsLeftUnchanged() throws SQLException {
    database.close();
    String objects =
        """
        SELECT relname FROM pg_stat_user_tables
        UNION ALL SELECT slot_name FROM pg_replication_slots
        UNION ALL SELECT pubname FROM pg_publication
        """;
    assertThat(Database.execute(owner, objects)).containsExactly("orders");
    assertThat(Database.execute(owner, "SELECT id FROM orders")).containsExactly("4711");
  }

  @Test
  void onlyDeduplicationKeepsTheBalanceExact() throws Exception {
    assertThat(new DeliveryGuarantees().run(sandbox, database))
        .extracting(result -> result.balance() - result.expectedBalance())
        .containsExactly(-200, 200, 0);
  }

  @Test
  void onlyTheOutboxKeepsOrdersAndEventsConsistent() throws Exception {
    assertThat(new DualWrite().run(sandbox, database))
        .containsExactly(
            new DualWrite.Result("commit, then send", 95, 5, 0),
            new DualWrite.Result("send, then commit", 95, 0, 5),
            new DualWrite.Result("outbox", 95, 0, 0));
  }

  @Test
  void debeziumCapturesTheChangesThatPollingMisses() throws Exception {
    assertThat(new ChangeDataCapture().run(sandbox, database))
        .containsExactly(
            new ChangeDataCapture.Result("poll a revision column", 65, 35, 5),
            new ChangeDataCapture.Result("Debezium", 65, 65, 0));
  }

  @Test
  void onlyTheTableWithoutLocksRepeatsJobs() throws Exception {
    assertThat(new TableQueue().run(sandbox, database))
        .extracting(TableQueue.Result::jobs, result -> result.repeated() > 0)
        .containsExactly(tuple(1000, true), tuple(1000, false), tuple(1000, false));
  }
}
