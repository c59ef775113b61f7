package io.millrace.jdbc;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Drops updates that are not newer than the last one applied to an entity. Versions may be skipped,
 * so each record must carry the entity's whole state rather than a difference. Thread-safe.
 *
 * <pre>{@code
 * long version = StandardHeaders.of(record.headers()).entityVersion();
 * if (guard.advance(connection, record.key(), version)) {
 *   saveProfile(connection, record.value());
 * }
 * connection.commit();
 * }</pre>
 *
 * <p>Versions never expire, so a late update cannot bring back a deleted entity.
 */
public final class VersionGuard {

  private static final String ADVANCE =
      """
      INSERT INTO millrace_versions AS stored VALUES (?, ?, ?)
      ON CONFLICT (name, entity)
      DO UPDATE SET version = excluded.version WHERE stored.version < excluded.version
      """;

  private final String name;
  private final AtomicLong staleUpdates = new AtomicLong();

  /** Creates a guard. Guards with the same name share their versions. */
  public VersionGuard(String name) {
    this.name = Sql.requireText("name", name);
  }

  /**
   * Raises an entity's version in the caller's transaction, and locks it until that ends.
   *
   * @return true if the caller must apply the update, or false if the stored version is equal or
   *     higher
   * @throws IllegalStateException if the connection is in auto-commit mode
   */
  public boolean advance(Connection connection, String entity, long version) throws SQLException {
    Sql.requireText("entity", entity);
    Sql.requireTransaction(connection);
    boolean newer = Sql.execute(connection, ADVANCE, name, entity, version) == 1;
    if (!newer) {
      staleUpdates.incrementAndGet();
    }
    return newer;
  }

  /** Returns the number of updates that this instance has rejected. */
  public long staleUpdates() {
    return staleUpdates.get();
  }

  String name() {
    return name;
  }
}
