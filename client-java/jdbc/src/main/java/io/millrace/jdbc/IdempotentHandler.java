package io.millrace.jdbc;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.producer.StandardHeaders;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import javax.sql.DataSource;

/**
 * Applies each message to the database once, however often it is delivered. The message id is
 * stored in the same transaction as the effect. This class is thread-safe.
 *
 * <pre>{@code
 * IdempotentHandler once = new IdempotentHandler("billing", Duration.ofDays(7));
 * client.subscribe(config, once.handler(dataSource, this::bill));
 * }</pre>
 *
 * <p>If a framework manages the transaction, call {@link #markProcessed(Connection,
 * ConsumerRecord)} inside it instead. Effects outside the transaction, such as an email, can still
 * be repeated.
 */
public final class IdempotentHandler {

  /** Every hundredth call deletes up to 1,000 expired ids, so cleanup outpaces insertion. */
  private static final int CALLS_PER_CLEANUP = 100;

  private static final String DELETE_EXPIRED =
      """
      DELETE FROM millrace_processed
      WHERE ctid = ANY (ARRAY(SELECT ctid FROM millrace_processed WHERE expires_at <= now()
                              ORDER BY expires_at LIMIT 1000 FOR UPDATE SKIP LOCKED))
      """;

  private static final String INSERT =
      """
      INSERT INTO millrace_processed AS stored VALUES (?, ?, now() + ? * interval '1 ms')
      ON CONFLICT (name, message_id)
      DO UPDATE SET expires_at = excluded.expires_at WHERE stored.expires_at <= now()
      """;

  /** The database changes for one record. */
  @FunctionalInterface
  public interface Effect<K, V> {
    /** Applies a record without committing. An exception rolls the transaction back. */
    void apply(Connection connection, ConsumerRecord<K, V> record) throws Exception;
  }

  private final String name;
  private final Duration retention;
  private final AtomicLong calls = new AtomicLong();
  private final AtomicLong duplicates = new AtomicLong();

  /**
   * Creates a handler.
   *
   * @param name handlers with the same name share their ids; usually the consumer group's name
   * @param retention how long an id is remembered, up to 100 years. A duplicate or a replay that
   *     arrives later is processed again.
   */
  public IdempotentHandler(String name, Duration retention) {
    this.name = Sql.requireText("name", name);
    this.retention =
        Sql.requireBetween("retention", retention, Duration.ofMillis(1), Duration.ofDays(36_525));
  }

  /**
   * Returns a handler that applies each new record in a transaction of its own. The default
   * classifier uses no attempt while the database is unreachable, so an outage creates no dead
   * letters. For a queue, call it with {@code job.record()}.
   */
  public <K, V> RecordHandler<K, V> handler(DataSource dataSource, Effect<K, V> effect) {
    Objects.requireNonNull(dataSource, "dataSource");
    Objects.requireNonNull(effect, "effect");
    return record -> {
      try (Connection connection = dataSource.getConnection()) {
        applyOnce(connection, record, effect);
      }
    };
  }

  private <K, V> void applyOnce(
      Connection connection, ConsumerRecord<K, V> record, Effect<K, V> effect) throws Exception {
    connection.setAutoCommit(false);
    try (AutoCloseable rollbackUnlessCommitted = connection::rollback) {
      if (markProcessed(connection, record)) {
        effect.apply(connection, record);
        // Fails if the effect swallowed an SQL error, after which COMMIT silently rolls back.
        Sql.execute(connection, "SELECT 1");
      }
      connection.commit();
    }
  }

  /**
   * Calls {@link #markProcessed(Connection, String)} with the record's {@code message-id} header. A
   * record without one is identified by its position, which detects a redelivery but not a record
   * that was sent twice.
   */
  public boolean markProcessed(Connection connection, ConsumerRecord<?, ?> record)
      throws SQLException {
    String id = StandardHeaders.of(record.headers()).messageId();
    if (id == null || id.isEmpty()) {
      // The timestamp distinguishes the records of a topic that was deleted and created again.
      id =
          "%s/%s/%s/%s"
              .formatted(
                  record.topic(), record.partition(), record.offset(), record.timestampMillis());
    }
    return markProcessed(connection, id);
  }

  /**
   * Stores an id in the caller's transaction. If another transaction is storing the same id, waits
   * until it ends.
   *
   * @param messageId a message id or a business key, of up to about 2,000 bytes
   * @return true if the caller must apply the message, or false if it is a duplicate
   * @throws IllegalStateException if the connection is in auto-commit mode
   */
  public boolean markProcessed(Connection connection, String messageId) throws SQLException {
    Sql.requireText("messageId", messageId);
    Sql.requireTransaction(connection);
    boolean first = Sql.execute(connection, INSERT, name, messageId, retention.toMillis()) == 1;
    if (!first) {
      duplicates.incrementAndGet();
    }
    if (calls.getAndIncrement() % CALLS_PER_CLEANUP == 0) {
      Sql.execute(connection, DELETE_EXPIRED);
    }
    return first;
  }

  /** Returns the number of duplicates that this instance has detected. */
  public long duplicates() {
    return duplicates.get();
  }

  String name() {
    return name;
  }
}
