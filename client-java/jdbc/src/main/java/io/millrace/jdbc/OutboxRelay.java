package io.millrace.jdbc;

import io.millrace.client.MillraceClient;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.jdbc.RelayQueries.Head;
import io.millrace.jdbc.RelayQueries.Row;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import javax.sql.DataSource;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends the rows of the {@link Outbox} at least once, and deletes them. Any number of relays can
 * share the table. Each uses one thread, one producer and one database connection until it is
 * closed.
 *
 * <p><b>Ordering.</b> A relay sends only the oldest row of a key, its <em>head</em>, and deletes it
 * only after the ack. The first copies of a key's records are therefore in order, whichever relay
 * crashes or pauses. A duplicate has the same message id and can arrive at any later time. The
 * relay keeps no position in the id sequence, so it cannot skip a row that commits late.
 *
 * <p><b>Leases.</b> A relay leases a head before sending it, and another relay takes over when the
 * lease expires. Leases only avoid duplicates; the order does not depend on them.
 *
 * <p><b>Errors.</b> A failed row is logged, listed by {@link Outbox#failures}, and retried with
 * backoff until it is sent or discarded. Other keys continue. After a database error, the relay
 * reconnects.
 */
public final class OutboxRelay implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(OutboxRelay.class);

  private static final int KEYS_PER_SCAN = 500;
  private static final int MAX_IN_FLIGHT_BYTES = 16 << 20;
  private static final int ROW_OVERHEAD_BYTES = 1024;
  private static final int DATABASE_TIMEOUT_MILLIS = 60_000;
  private static final long BEFORE_FIRST_KEY = -1;

  /**
   * The settings of a relay. A value out of range throws {@link IllegalArgumentException}.
   *
   * @param pollInterval the pause between scans for new rows, from 1 ms to 1 minute
   * @param lease how long the rows of a crashed relay wait, from 1 second to 1 hour. A send times
   *     out after half of it.
   */
  public record Config(Duration pollInterval, Duration lease) {

    /** Polls every 50 ms, with a lease of 15 seconds. */
    public static final Config DEFAULT = new Config(Duration.ofMillis(50), Duration.ofSeconds(15));

    public Config {
      Sql.requireBetween("pollInterval", pollInterval, Duration.ofMillis(1), Duration.ofMinutes(1));
      Sql.requireBetween("lease", lease, Duration.ofSeconds(1), Duration.ofHours(1));
    }
  }

  /** A completed send. The error is null after an ack. */
  private record Result(Row row, Throwable error) {}

  private final DataSource dataSource;
  private final Producer<byte[], byte[]> producer;
  private final Config config;
  private final Thread thread = new Thread(this::run, "millrace-outbox-relay");
  private final Semaphore wakeups = new Semaphore(0);
  private final BlockingQueue<Result> results = new LinkedBlockingQueue<>();
  private volatile boolean running = true;

  // Used only by the relay's thread. The bytes in flight also bound the queue of results.
  private long inFlightBytes;
  private long scanPosition = BEFORE_FIRST_KEY;
  private long nextScanNanos = System.nanoTime();

  /** Starts a relay that owns the producer. */
  OutboxRelay(DataSource dataSource, Producer<byte[], byte[]> producer, Config config) {
    this.dataSource = dataSource;
    this.producer = producer;
    this.config = config;
    thread.setDaemon(false);
    thread.start();
  }

  /** Starts a relay with {@link Config#DEFAULT}. */
  public static OutboxRelay start(DataSource dataSource, MillraceClient client)
      throws SQLException {
    return start(dataSource, client, Config.DEFAULT);
  }

  /**
   * Starts a relay, which keeps the JVM alive. Close it before the client and the data source.
   *
   * @throws SQLException if the database is unreachable or lacks the {@link Schema}
   */
  public static OutboxRelay start(DataSource dataSource, MillraceClient client, Config config)
      throws SQLException {
    try (Connection connection = dataSource.getConnection()) {
      Sql.execute(connection, "SELECT FROM millrace_outbox LIMIT 0");
    }
    Duration timeout = config.lease().dividedBy(2);
    ProducerConfig producerConfig =
        ProducerConfig.builder()
            .linger(Duration.ZERO)
            .maxBlock(Duration.ZERO) // The table is where rows wait for space or a topic.
            .bufferBytes(2L * (MAX_IN_FLIGHT_BYTES + Outbox.MAX_RECORD_BYTES))
            .requestTimeout(timeout)
            .deliveryTimeout(timeout)
            .build();
    return new OutboxRelay(dataSource, client.producer(producerConfig), config);
  }

  private void run() {
    try (producer) {
      while (running) {
        try (Connection connection = Sql.connect(dataSource)) {
          connection.setNetworkTimeout(Runnable::run, DATABASE_TIMEOUT_MILLIS);
          relay(new RelayQueries(connection));
        } catch (SQLException | RuntimeException e) {
          LOG.warn("Cannot relay the outbox; reconnecting in a second: {}", e.toString());
          TimeUnit.SECONDS.sleep(1);
        }
      }
    } catch (InterruptedException e) {
      LOG.error("The outbox relay was interrupted and has stopped", e);
    }
  }

  private void relay(RelayQueries table) throws SQLException, InterruptedException {
    while (running) {
      // A key continues as soon as its head is acknowledged, without waiting for the next scan.
      List<Head> heads = new ArrayList<>(table.heads(settle(table)));
      if (nanosUntilScan() <= 0) {
        heads.addAll(scan(table));
      }
      table.lease(select(heads), config.lease()).forEach(this::send);
      if (wakeups.tryAcquire(nanosUntilScan(), TimeUnit.NANOSECONDS)) {
        wakeups.drainPermits();
      }
    }
    producer.flush();
    settle(table);
  }

  private long nanosUntilScan() {
    return inFlightBytes < MAX_IN_FLIGHT_BYTES
        ? nextScanNanos - System.nanoTime()
        : config.pollInterval().toNanos();
  }

  /** Visits the keys round-robin, and pauses after the last one. */
  private List<Head> scan(RelayQueries table) throws SQLException {
    List<Head> heads = table.scan(scanPosition, KEYS_PER_SCAN);
    if (heads.size() == KEYS_PER_SCAN) {
      scanPosition = heads.get(KEYS_PER_SCAN - 1).keyHash();
    } else {
      scanPosition = BEFORE_FIRST_KEY;
      nextScanNanos = System.nanoTime() + config.pollInterval().toNanos();
    }
    return heads;
  }

  /** Returns the ids of the oldest due heads, until the memory limit is reached. */
  private List<Long> select(List<Head> heads) {
    heads.sort(Comparator.comparingLong(Head::id));
    List<Long> ids = new ArrayList<>();
    long bytes = inFlightBytes;
    for (Head head : heads) {
      if (head.due() && bytes < MAX_IN_FLIGHT_BYTES) {
        ids.add(head.id());
        bytes += head.sizeBytes() + ROW_OVERHEAD_BYTES;
      }
    }
    return ids;
  }

  private void send(Row row) {
    inFlightBytes += row.sizeBytes() + ROW_OVERHEAD_BYTES;
    try {
      producer.send(row.record()).whenComplete((ack, error) -> complete(row, error));
    } catch (RuntimeException invalidRecord) {
      complete(row, invalidRecord);
    }
  }

  private void complete(Row row, Throwable error) {
    results.add(new Result(row, error));
    wakeups.release();
  }

  /**
   * Records the results of completed sends, and returns the hashes of the keys that advanced. If
   * this fails, the rows are sent again when their leases expire.
   */
  private List<Long> settle(RelayQueries table) throws SQLException {
    List<Result> completed = new ArrayList<>();
    results.drainTo(completed);
    List<Long> acknowledged = new ArrayList<>();
    List<Result> failed = new ArrayList<>();
    for (Result result : completed) {
      inFlightBytes -= result.row().sizeBytes() + ROW_OVERHEAD_BYTES;
      if (result.error() == null) {
        acknowledged.add(result.row().id());
      } else {
        failed.add(result);
      }
    }
    if (!failed.isEmpty()) {
      report(table, failed);
    }
    return table.delete(acknowledged);
  }

  private void report(RelayQueries table, List<Result> failed) throws SQLException {
    Result first = failed.get(0);
    LOG.warn(
        "Cannot send {} outbox row(s), whose keys wait for a retry. Row {} for topic '{}': {}",
        failed.size(),
        first.row().id(),
        first.row().record().topic(),
        first.error().toString());
    if (first.error() instanceof ClientClosedException) {
      LOG.error("Stopping the outbox relay because its client is closed");
      running = false;
    }
    for (Result result : failed) {
      table.fail(result.row(), result.error().toString());
    }
  }

  /**
   * Waits for the sends in flight and stops. The remaining rows stay in the table. An interrupt
   * ends the wait and leaves the interrupt flag set.
   */
  @Override
  public void close() {
    running = false;
    wakeups.release();
    try {
      thread.join();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
