package io.millrace.jdbc;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.sql.Connection;
import java.sql.SQLException;
import javax.sql.DataSource;

/** The library's tables. They are found through the connection's {@code search_path}. */
public final class Schema {

  /** "millrace" in ASCII. */
  private static final long LOCK = 0x6d696c6c72616365L;

  private Schema() {}

  /** Returns the statements that create the tables, for use with a migration tool. */
  public static String sql() {
    try (InputStream script = Schema.class.getResourceAsStream("schema.sql")) {
      return new String(script.readAllBytes(), UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Creates the tables unless they exist. Several processes may call this concurrently. */
  public static void create(DataSource dataSource) throws SQLException {
    try (Connection connection = Sql.connect(dataSource)) {
      // CREATE INDEX IF NOT EXISTS would block a running application's writes.
      String exists = "SELECT to_regclass('millrace_outbox') IS NOT NULL";
      if (!Sql.query(connection, exists, row -> row.getBoolean(1)).get(0)) {
        connection.setAutoCommit(false);
        Sql.lock(connection, LOCK);
        Sql.execute(connection, sql());
        connection.commit();
      }
    }
  }
}
