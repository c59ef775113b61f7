package io.millrace.examples.database;

import com.zaxxer.hikari.HikariDataSource;
import io.millrace.jdbc.Schema;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import javax.sql.DataSource;
import org.postgresql.Driver;
import org.postgresql.ds.PGSimpleDataSource;

/**
 * A temporary schema with the tables of {@code millrace-jdbc}. It is the only schema on the search
 * path, so an example cannot touch existing tables.
 */
final class Database implements AutoCloseable {

  private final String name = "millrace_example_" + UUID.randomUUID().toString().substring(0, 8);
  private final PGSimpleDataSource server = new PGSimpleDataSource();
  private final HikariDataSource pool = new HikariDataSource();

  Database(String jdbcUrl) throws SQLException {
    if (!new Driver().acceptsURL(jdbcUrl)) { // The driver's own error would print the password.
      throw new IllegalArgumentException(
          "--jdbc-url must have the form jdbc:postgresql://HOST/DATABASE?user=NAME&password=SECRET");
    }
    server.setUrl(jdbcUrl);
    server.setCurrentSchema(name);
    try (Connection connection = server.getConnection()) {
      execute(connection, "CREATE SCHEMA " + name);
    }
    pool.setDataSource(server);
    // The pool keeps its default, fixed size. Growing on demand, it can miss one of several
    // simultaneous requests, which then waits until another thread returns a connection.
    Schema.create(pool);
  }

  /** Returns the name of the schema. A replication slot and a publication may use it too. */
  String name() {
    return name;
  }

  /** Returns the server's address and credentials. */
  PGSimpleDataSource server() {
    return server;
  }

  DataSource pool() {
    return pool;
  }

  /** Starts a transaction. Closing the connection without a commit rolls it back. */
  Connection begin() throws SQLException {
    Connection connection = pool.getConnection();
    connection.setAutoCommit(false);
    return connection;
  }

  /** Runs a statement in a transaction of its own. */
  List<String> execute(String sql, Object... parameters) throws SQLException {
    try (Connection connection = pool.getConnection()) {
      return execute(connection, sql, parameters);
    }
  }

  /** Runs a statement, and returns the first column of its result if it has one. */
  static List<String> execute(Connection connection, String sql, Object... parameters)
      throws SQLException {
    try (PreparedStatement statement = connection.prepareStatement(sql)) {
      for (int i = 0; i < parameters.length; i++) {
        statement.setObject(i + 1, parameters[i]);
      }
      List<String> column = new ArrayList<>();
      if (statement.execute()) {
        ResultSet rows = statement.getResultSet();
        while (rows.next()) {
          column.add(rows.getString(1));
        }
      }
      return column;
    }
  }

  /** Drops everything that has this {@link #name}. */
  @Override
  public synchronized void close() {
    if (pool.isClosed()) {
      return;
    }
    pool.close();
    try (Connection connection = server.getConnection()) {
      execute(connection, "DROP SCHEMA " + name + " CASCADE; DROP PUBLICATION IF EXISTS " + name);
      // An abandoned slot would make the server keep its write-ahead log forever.
      String slot = " FROM pg_replication_slots WHERE slot_name = ?";
      if (!execute(connection, "SELECT 1" + slot, name).isEmpty()) {
        execute(connection, "SELECT pg_terminate_backend(active_pid, 30000)" + slot, name);
        execute(connection, "SELECT pg_drop_replication_slot(slot_name)" + slot, name);
      }
    } catch (SQLException e) {
      throw new IllegalStateException("cannot drop " + name + ": " + e.getMessage(), e);
    }
  }
}
