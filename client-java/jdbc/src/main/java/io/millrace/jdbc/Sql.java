package io.millrace.jdbc;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;

/** JDBC boilerplate and argument checks. */
final class Sql {

  interface RowMapper<T> {
    T map(ResultSet row) throws SQLException;
  }

  private Sql() {}

  /** Borrows a connection in auto-commit mode, whatever the pool's default is. */
  static Connection connect(DataSource dataSource) throws SQLException {
    Connection connection = dataSource.getConnection();
    try {
      connection.setAutoCommit(true);
      return connection;
    } catch (SQLException e) {
      connection.close();
      throw e;
    }
  }

  /** Runs a statement and returns its update count. */
  static int execute(Connection connection, String sql, @Nullable Object... parameters)
      throws SQLException {
    try (PreparedStatement statement = connection.prepareStatement(sql)) {
      run(statement, parameters);
      return statement.getUpdateCount();
    }
  }

  /** Runs one or more queries and returns the rows of the last one. */
  static <T> List<T> query(
      Connection connection, String sql, RowMapper<T> mapper, @Nullable Object... parameters)
      throws SQLException {
    try (PreparedStatement statement = connection.prepareStatement(sql)) {
      run(statement, parameters);
      ResultSet rows = statement.getResultSet();
      while (statement.getMoreResults(Statement.KEEP_CURRENT_RESULT)) {
        rows = statement.getResultSet();
      }
      List<T> result = new ArrayList<>();
      while (rows.next()) {
        result.add(mapper.map(rows));
      }
      return result;
    }
  }

  private static void run(PreparedStatement statement, Object[] parameters) throws SQLException {
    for (int i = 0; i < parameters.length; i++) {
      statement.setObject(i + 1, parameters[i]);
    }
    statement.execute();
  }

  /** Waits for an advisory lock, which is released when the transaction ends. */
  static void lock(Connection connection, long key) throws SQLException {
    execute(connection, "SELECT pg_advisory_xact_lock(?)", key);
  }

  static void requireTransaction(Connection connection) throws SQLException {
    if (connection.getAutoCommit()) {
      throw new IllegalStateException(
          "the connection is in auto-commit mode, so this write would not be atomic with yours;"
              + " call setAutoCommit(false) or use a @Transactional method");
    }
  }

  static String requireText(String name, String value) {
    if (value == null || value.isEmpty()) {
      throw new IllegalArgumentException(name + " must not be null or empty");
    }
    return value;
  }

  static Duration requireBetween(String name, Duration value, Duration min, Duration max) {
    if (value == null || value.compareTo(min) < 0 || value.compareTo(max) > 0) {
      throw new IllegalArgumentException(
          "%s must be from %s to %s, but is %s".formatted(name, min, max, value));
    }
    return value;
  }
}
