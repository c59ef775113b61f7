package io.millrace.jdbc;

import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Header;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;

/** The relay's SQL. Each statement commits on its own, so a paused relay holds no row locks. */
final class RelayQueries {

  /**
   * Settings for one statement. The table is usually empty when PostgreSQL caches a plan, and a
   * sequential scan per key would stall the relay after a burst. Commits need no fsync, because
   * losing one only repeats a send.
   */
  private static final String SETTINGS =
      """
      SELECT set_config('enable_seqscan', 'off', true),
             set_config('synchronous_commit', 'off', true);
      """;

  /** Finds the head of the first key after a hash, with one index lookup. */
  private static final String HEAD_AFTER =
      """
      (SELECT id, key_hash, size_bytes, next_attempt_at <= now() FROM millrace_outbox
       WHERE key_hash > %s ORDER BY key_hash, id LIMIT 1)
      """;

  /** The oldest row of a key. It is due unless it is leased or backing off. */
  record Head(long id, long keyHash, int sizeBytes, boolean due) {}

  /** A leased row. */
  record Row(long id, int sizeBytes, int attempts, ProducerRecord<byte[], byte[]> record) {}

  private final Connection connection;

  RelayQueries(Connection connection) {
    this.connection = connection;
  }

  /**
   * Returns the heads of the next keys in hash order. This "loose index scan" jumps from key to
   * key, so the rows that wait after a head cost nothing.
   */
  List<Head> scan(long afterHash, int limit) throws SQLException {
    String sql =
        """
        WITH RECURSIVE heads AS (%s UNION ALL SELECT head.* FROM heads, LATERAL %s head)
        SELECT * FROM heads LIMIT ?
        """
            .formatted(HEAD_AFTER.formatted("?"), HEAD_AFTER.formatted("heads.key_hash"));
    return Sql.query(connection, SETTINGS + sql, RelayQueries::head, afterHash, limit);
  }

  /** Returns the heads of those keys that have rows. */
  List<Head> heads(List<Long> keyHashes) throws SQLException {
    String sql = "SELECT head.* FROM unnest(?) wanted, LATERAL %s head WHERE key_hash = wanted";
    return query(sql.formatted(HEAD_AFTER.formatted("wanted - 1")), RelayQueries::head, keyHashes);
  }

  /** Leases and returns those rows that no other relay has leased in the meantime. */
  List<Row> lease(List<Long> ids, Duration lease) throws SQLException {
    String sql =
        """
        UPDATE millrace_outbox
        SET attempts = attempts + 1, next_attempt_at = now() + interval '%s ms'
        WHERE id = ANY (ARRAY(SELECT id FROM millrace_outbox
                              WHERE id = ANY (?) AND next_attempt_at <= now()
                              FOR UPDATE SKIP LOCKED))
        RETURNING id
        """;
    List<Long> leased = query(sql.formatted(lease.toMillis()), row -> row.getLong(1), ids);
    // Read separately: an update with a large result stays uncommitted until the client reads it.
    return query(
        "SELECT * FROM millrace_outbox WHERE id = ANY (?) ORDER BY id", RelayQueries::row, leased);
  }

  /** Deletes rows and returns their key hashes. */
  List<Long> delete(List<Long> ids) throws SQLException {
    String sql = "DELETE FROM millrace_outbox WHERE id = ANY (?) RETURNING key_hash";
    return query(sql, row -> row.getLong(1), ids);
  }

  /** Records a failure, unless a later attempt has begun. The backoff doubles from 1 to 64 s. */
  void fail(Row row, String error) throws SQLException {
    String sql =
        """
        UPDATE millrace_outbox
        SET last_error = ?, next_attempt_at = now() + 2 ^ least(attempts - 1, 6) * interval '1 s'
        WHERE id = ? AND attempts = ?
        """;
    Sql.execute(connection, SETTINGS + sql, error, row.id(), row.attempts());
  }

  private <T> List<T> query(String sql, Sql.RowMapper<T> mapper, List<Long> values)
      throws SQLException {
    long[] array = values.stream().mapToLong(Long::longValue).toArray();
    return values.isEmpty() ? List.of() : Sql.query(connection, SETTINGS + sql, mapper, array);
  }

  private static Head head(ResultSet row) throws SQLException {
    return new Head(row.getLong(1), row.getLong(2), row.getInt(3), row.getBoolean(4));
  }

  private static Row row(ResultSet row) throws SQLException {
    String[] keys = (String[]) row.getArray("header_keys").getArray();
    byte[][] values = (byte[][]) row.getArray("header_values").getArray();
    return new Row(
        row.getLong("id"),
        row.getInt("size_bytes"),
        row.getInt("attempts"),
        new ProducerRecord<>(
            row.getString("topic"),
            row.getObject("partition", Integer.class),
            row.getBytes("key"),
            row.getBytes("value"),
            IntStream.range(0, keys.length).mapToObj(i -> new Header(keys[i], values[i])).toList(),
            row.getLong("timestamp_millis")));
  }
}
