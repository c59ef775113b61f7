package io.millrace.jdbc;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.producer.MessageIds;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.StandardHeaders;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.Header;
import java.nio.ByteBuffer;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;

/**
 * A table of records that are published if, and only if, the transaction that added them commits.
 * An {@link OutboxRelay} sends them. This class is thread-safe.
 *
 * <pre>{@code
 * connection.setAutoCommit(false);
 * insertOrder(connection, order);
 * outbox.add(connection, ProducerRecord.of("orders", order.id(), order), Serdes.string(), json);
 * connection.commit();
 * }</pre>
 *
 * <p><b>Ordering.</b> Records with the same topic and key are published in commit order. To that
 * end, {@code add} locks the key until the transaction ends, as an update locks a row. Add several
 * keys in a consistent order to avoid deadlocks. Records without a key are unordered.
 */
public final class Outbox {

  /** No topic can accept a larger record. */
  static final int MAX_RECORD_BYTES = 16 << 20;

  /**
   * A summary of the unsent rows.
   *
   * @param rows all rows, including the failed ones
   * @param failedRows the rows whose last attempt failed
   * @param age the age of the oldest row, or zero
   */
  public record Backlog(long rows, long failedRows, Duration age) {}

  /**
   * A row whose last attempt failed. Later rows with the same topic and key wait for it.
   *
   * @param key the key decoded as UTF-8, or null
   */
  public record Failure(long id, String topic, @Nullable String key, int attempts, String error) {}

  private final DataSource dataSource;

  /** Creates an outbox. All methods except {@code add} use connections from the data source. */
  public Outbox(DataSource dataSource) {
    this.dataSource = Objects.requireNonNull(dataSource, "dataSource");
  }

  /** Serializes a record and calls {@link #add(Connection, ProducerRecord)}. */
  @SuppressWarnings("unchecked") // The key is a K or null; see ProducerRecord.
  public <K, V> String add(
      Connection connection,
      ProducerRecord<? super K, V> record,
      Serde<K> keySerde,
      Serde<V> valueSerde)
      throws SQLException {
    return add(connection, Serdes.serialize((ProducerRecord<K, V>) record, keySerde, valueSerde));
  }

  /**
   * Adds a record in the caller's transaction, without contacting a broker. The timestamp defaults
   * to the time of this call.
   *
   * @return the record's message id, which is generated if it has none
   * @throws IllegalStateException if the connection is in auto-commit mode
   * @throws RecordTooLargeException if the record exceeds 16 MiB
   */
  public String add(Connection connection, ProducerRecord<? super byte[], byte[]> record)
      throws SQLException {
    Sql.requireTransaction(connection);
    String messageId = StandardHeaders.of(record.headers()).messageId();
    if (messageId == null || messageId.isEmpty()) {
      return add(connection, record.withMessageId(MessageIds.next().toString()));
    }
    int size = checkedSize(record);
    long keyHash = keyHash(record);
    if (record.key() != null) {
      // Lock before the insert draws an id, so that the ids of a key are in commit order.
      Sql.lock(connection, keyHash);
    }
    Sql.execute(
        connection,
        """
        INSERT INTO millrace_outbox (key_hash, size_bytes, topic, partition, key, value,
                                     header_keys, header_values, timestamp_millis)
        VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)
        """,
        keyHash,
        size,
        record.topic(),
        record.partition(),
        record.key(),
        record.value(),
        record.headers().stream().map(Header::key).toArray(String[]::new),
        record.headers().stream().map(Header::value).toArray(byte[][]::new),
        Objects.requireNonNullElse(record.timestampMillis(), System.currentTimeMillis()));
    return messageId;
  }

  /** Returns 63 bits. A collision only makes two keys wait for each other. */
  private static long keyHash(ProducerRecord<?, byte[]> record) {
    if (record.key() == null) {
      return ThreadLocalRandom.current().nextLong(Long.MAX_VALUE);
    }
    byte[] key = (byte[]) record.key();
    byte[] topic = (record.topic() + "/").getBytes(UTF_8);
    ByteBuffer name = ByteBuffer.allocate(topic.length + key.length);
    UUID digest = UUID.nameUUIDFromBytes(name.put(topic).put(key).array());
    return (digest.getMostSignificantBits() ^ digest.getLeastSignificantBits()) >>> 1;
  }

  private static int checkedSize(ProducerRecord<?, byte[]> record) {
    long size = length((byte[]) record.key()) + length(record.value());
    for (Header header : record.headers()) {
      size += header.key().length() + length(header.value());
    }
    if (size > MAX_RECORD_BYTES) {
      throw new RecordTooLargeException(
          "the record is %s bytes but the limit is %s; send a smaller record"
              .formatted(size, MAX_RECORD_BYTES));
    }
    return (int) size;
  }

  private static long length(byte @Nullable [] bytes) {
    return bytes == null ? 0 : bytes.length;
  }

  /** Counts the unsent rows, which scans the table. */
  public Backlog backlog() throws SQLException {
    String sql =
        """
        SELECT count(*), count(last_error),
               (extract(epoch FROM clock_timestamp() - min(created_at)) * 1000)::bigint
        FROM millrace_outbox
        """;
    return query(
            sql,
            row -> new Backlog(row.getLong(1), row.getLong(2), Duration.ofMillis(row.getLong(3))))
        .get(0);
  }

  /** Returns up to {@code limit} failed rows, oldest first. */
  public List<Failure> failures(int limit) throws SQLException {
    String sql =
        """
        SELECT id, topic, key, attempts, last_error FROM millrace_outbox
        WHERE last_error IS NOT NULL ORDER BY id LIMIT ?
        """;
    return query(sql, Outbox::failure, limit);
  }

  private static Failure failure(ResultSet row) throws SQLException {
    byte[] key = row.getBytes("key");
    return new Failure(
        row.getLong("id"),
        row.getString("topic"),
        key == null ? null : new String(key, UTF_8),
        row.getInt("attempts"),
        row.getString("last_error"));
  }

  /**
   * Ends the backoff of a failed row, so that a relay retries it now.
   *
   * @return false if there is no failed row with this id
   */
  public boolean retry(long id) throws SQLException {
    return changeFailedRow("UPDATE millrace_outbox SET next_attempt_at = now()", id);
  }

  /**
   * Deletes a failed row, which unblocks its key. The record can still appear in the topic if an
   * attempt is in flight or had an unknown outcome.
   *
   * @return false if there is no failed row with this id
   */
  public boolean discard(long id) throws SQLException {
    return changeFailedRow("DELETE FROM millrace_outbox", id);
  }

  private boolean changeFailedRow(String change, long id) throws SQLException {
    try (Connection connection = Sql.connect(dataSource)) {
      return Sql.execute(connection, change + " WHERE id = ? AND last_error IS NOT NULL", id) == 1;
    }
  }

  private <T> List<T> query(String sql, Sql.RowMapper<T> mapper, Object... parameters)
      throws SQLException {
    try (Connection connection = dataSource.getConnection()) {
      return Sql.query(connection, sql, mapper, parameters);
    }
  }
}
