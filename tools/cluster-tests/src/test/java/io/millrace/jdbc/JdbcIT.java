package io.millrace.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.zaxxer.hikari.HikariDataSource;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.Reader;
import io.millrace.client.errors.DeliveryTimeoutException;
import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.Header;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.EmbeddedCluster;
import io.millrace.embedded.EmbeddedMillrace;
import io.millrace.embedded.TemporaryPostgres;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIf;
import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Tests the library against a real PostgreSQL and broker. Spring manages the transactions. */
@EnabledIf(value = TemporaryPostgres.INSTALLED, disabledReason = "PostgreSQL is not installed")
@EmbeddedMillrace(brokers = 1)
class JdbcIT {

  private static final Serde<String> TEXT = Serdes.string();
  private static final ConditionFactory WAIT = await();

  /** A slow machine cannot cause duplicates, because leases end only when a test says so. */
  private static final OutboxRelay.Config LONG_LEASE =
      new OutboxRelay.Config(Duration.ofMillis(20), Duration.ofHours(1));

  private static final PGSimpleDataSource database = new PGSimpleDataSource();
  @AutoClose private static TemporaryPostgres postgres;
  @AutoClose private static MillraceClient client;

  @AutoClose("shutdownNow")
  private final ExecutorService threads = Executors.newCachedThreadPool();

  @AutoClose private final HikariDataSource pool = new HikariDataSource();
  private final JdbcTemplate sql = new JdbcTemplate(pool);
  private final String topic = "topic-" + UUID.randomUUID();
  private final Outbox outbox = new Outbox(pool);
  private final IdempotentHandler once = new IdempotentHandler("test", Duration.ofDays(1));
  private final MeterRegistry meters = new SimpleMeterRegistry();

  @BeforeAll
  static void start(EmbeddedCluster cluster) throws Exception {
    postgres = TemporaryPostgres.start();
    database.setUrl(postgres.jdbcUrl());
    Schema.create(database);
    client = MillraceClient.connect(cluster.bootstrapServers());
  }

  @AfterAll
  static void closingStopsAndDeletesTheServer() throws IOException {
    Path data =
        Path.of(new JdbcTemplate(database).queryForObject("SHOW data_directory", String.class));
    postgres.close();
    assertThat(data.getParent()).doesNotExist();
    assertThatThrownBy(database::getConnection).isInstanceOf(SQLException.class);
  }

  @BeforeEach
  void reset() {
    pool.setDataSource(database);
    pool.setMinimumIdle(0);
    sql.execute("TRUNCATE millrace_outbox, millrace_processed, millrace_versions");
    client
        .admin()
        .createTopic(TopicSpec.builder(topic).partitions(1).maxRecordBytes(1024).build())
        .join();
    new JdbcMetrics(meters).monitor(outbox, "test");
    new JdbcMetrics(meters).monitor(once);
  }

  @Test
  void publishesCommittedRecordsUnchanged() throws Exception {
    List<Header> headers =
        List.of(new Header("ключ", new byte[] {0, -1}), new Header("ключ", null));
    var record = new ProducerRecord<String, String>(topic, 0, null, null, headers, 42L);
    String id = commit(connection -> outbox.add(connection, record, TEXT, TEXT));
    assertThatThrownBy(
            () ->
                commit(
                    connection -> {
                      add(connection, "a", "rolled back");
                      throw new ArithmeticException();
                    }))
        .isInstanceOf(ArithmeticException.class);

    drain();

    assertThat(published())
        .containsExactly(
            new ConsumerRecord<>(topic, 0, 0, 42, null, null, record.withMessageId(id).headers()));
  }

  @Test
  void rejectsMisuseWithoutWriting() throws Exception {
    try (Connection connection = pool.getConnection()) {
      assertThatThrownBy(() -> add(connection, "a", "1")).hasMessageContaining("auto-commit");
      assertThatThrownBy(() -> once.markProcessed(connection, "1"))
          .hasMessageContaining("auto-commit");
      assertThatThrownBy(() -> new VersionGuard("test").advance(connection, "a", 1))
          .hasMessageContaining("auto-commit");
    }
    assertThatThrownBy(() -> add("a", "x".repeat(16 << 20)))
        .isInstanceOf(RecordTooLargeException.class);
    assertThat(outbox.backlog()).isEqualTo(new Outbox.Backlog(0, 0, Duration.ZERO));
  }

  @Test
  void sendsARowThatCommitsAfterAHigherId() throws Exception {
    try (OutboxRelay relay = relay();
        Connection slow = begin()) {
      add(slow, "a", "lower id");
      add("b", "higher id");
      awaitBacklog(0);
      slow.commit();
      awaitBacklog(0);
    }
    assertThat(values()).containsExactly("higher id", "lower id");
  }

  @Test
  void transactionsOnOneKeyArePublishedInCommitOrder() throws Exception {
    try (Connection first = begin()) {
      add(first, "a", "1");
      Future<?> second = threads.submit(() -> add("a", "3"));
      awaitLockWaiter();
      add(first, "a", "2");
      first.commit();
      second.get();
    }
    drain();
    assertThat(values()).containsExactly("1", "2", "3");
  }

  @Test
  void severalRelaysSendEachRowOnceAndInKeyOrder() throws Exception {
    Map<String, List<String>> expected = new HashMap<>();
    try (OutboxRelay one = relay();
        OutboxRelay two = relay();
        Connection connection = begin()) {
      for (int i = 0; i < 2000; i++) {
        String key = "key-" + (i % 2 == 0 ? i % 20 : i); // Busy keys, and more keys than one scan.
        add(connection, key, "v" + i);
        expected.computeIfAbsent(key, k -> new ArrayList<>()).add("v" + i);
      }
      connection.commit();
      awaitBacklog(0);
    }
    Map<String, List<String>> actual = new HashMap<>();
    published()
        .forEach(
            record ->
                actual.computeIfAbsent(record.key(), k -> new ArrayList<>()).add(record.value()));
    assertThat(actual).isEqualTo(expected);
  }

  @Test
  void pausedRelayIsReplacedAndAddsOnlyADuplicate() throws Exception {
    add("a", "1", "2", "3");
    var paused = new CountDownLatch(1);
    var resumed = new CompletableFuture<Void>();
    try (OutboxRelay relay =
            relay(
                (producer, record) -> {
                  paused.countDown();
                  resumed.join();
                  return producer.send(record);
                });
        AutoCloseable resume = () -> resumed.complete(null)) {
      paused.await();
      sql.update("UPDATE millrace_outbox SET next_attempt_at = now()"); // The lease expires.
      drain();
    }
    assertThat(values()).containsExactly("1", "2", "3", "1");
    assertThat(deduplicatedValues()).containsExactly("1", "2", "3");
    assertThat(metric("duplicates")).isEqualTo(1);
  }

  @Test
  void unknownOutcomeIsRetriedBeforeTheKeyContinues() throws Exception {
    add("a", "1", "2");
    var loseAck = new AtomicBoolean(true);
    try (OutboxRelay relay =
        relay(
            (producer, record) -> {
              CompletableFuture<RecordMetadata> ack = producer.send(record);
              return loseAck.getAndSet(false)
                  ? CompletableFuture.failedFuture(new DeliveryTimeoutException(true, "no ack"))
                  : ack;
            })) {
      awaitBacklog(0);
    }
    assertThat(values()).containsExactly("1", "1", "2");
    assertThat(deduplicatedValues()).containsExactly("1", "2");
  }

  @Test
  void unsendableRowIsReportedAndBlocksOnlyItsKey() throws Exception {
    add("a", "x".repeat(5000), "waiting");
    String columns = "key_hash, size_bytes, topic, header_keys, header_values, timestamp_millis";
    sql.update(
        """
        INSERT INTO millrace_outbox (%s)
        SELECT %<s FROM millrace_outbox, generate_series(1, 50000) WHERE value = 'waiting'
        """
            .formatted(columns));
    try (OutboxRelay relay = relay()) {
      Outbox.Failure failure = awaitFailures(1).get(0);
      assertThat(failure.key()).isEqualTo("a");
      assertThat(failure.error()).contains("RECORD_TOO_LARGE");
      add("b", "1", "2");
      awaitBacklog(50_002);
      assertThat(values()).containsExactly("1", "2");
      assertThat(metric("outbox.backlog.rows")).isEqualTo(50_002);
      assertThat(metric("outbox.failed.rows")).isEqualTo(1);
      assertThat(metric("outbox.age.seconds")).isPositive();

      sql.update("DELETE FROM millrace_outbox WHERE value IS NULL");
      assertThat(outbox.discard(failure.id() + 1)).as("discarded a healthy row").isFalse();
      assertThat(outbox.discard(failure.id())).isTrue();
      awaitBacklog(0);
    }
    assertThat(values()).containsExactly("1", "2", "waiting");
  }

  @Test
  void operatorRetriesARowAfterCreatingItsTopic() throws Exception {
    client.admin().deleteTopic(topic).join();
    add("a", "1", "2");
    commit(connection -> outbox.add(connection, ProducerRecord.of("bad name", new byte[0])));
    try (OutboxRelay relay = relay()) {
      awaitFailures(2);
    }
    List<Outbox.Failure> failures = outbox.failures(10);
    assertThat(failures.get(0).error()).contains("UNKNOWN_TOPIC");
    assertThat(failures.get(1).error()).contains("bad name");
    sql.update("UPDATE millrace_outbox SET next_attempt_at = 'infinity' WHERE attempts > 0");

    client.admin().createTopic(TopicSpec.of(topic, 1, 1)).join();
    assertThat(outbox.retry(failures.get(0).id())).isTrue();
    outbox.discard(failures.get(1).id());
    drain();
    assertThat(values()).containsExactly("1", "2");
  }

  @Test
  void relayReconnectsToTheDatabase() throws Exception {
    String disconnect =
        """
        SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE query LIKE '%RECURSIVE%' AND pid <> pg_backend_pid()
        """;
    try (OutboxRelay relay = relay()) {
      WAIT.until(() -> !sql.queryForList(disconnect).isEmpty());
      add("a", "1");
      awaitBacklog(0);
    }
    assertThat(values()).containsExactly("1");
  }

  @Test
  void concurrentDuplicateIsAppliedOnlyIfTheFirstRollsBack() throws Exception {
    for (String end : List.of("COMMIT", "ROLLBACK")) {
      try (Connection first = begin()) {
        assertThat(once.markProcessed(first, end)).isTrue();
        Future<Boolean> second = threads.submit(() -> mark(once, end));
        awaitLockWaiter();
        Sql.execute(first, end);
        assertThat(second.get()).isEqualTo(end.equals("ROLLBACK"));
      }
    }
  }

  @Test
  void failedEffectLeavesTheRecordUnprocessed() throws Exception {
    assertThatThrownBy(
            () ->
                handle(
                    (connection, record) ->
                        Sql.execute(connection, "SELECT pg_terminate_backend(pg_backend_pid())")))
        .matches(e -> FailureKind.of(e) == FailureKind.UNAVAILABLE);
    IdempotentHandler.Effect<String, String> swallowsError =
        (connection, record) -> {
          add(connection, "a", "rolled back");
          assertThatThrownBy(() -> Sql.execute(connection, "SELECT 1 / 0"));
        };
    assertThatThrownBy(() -> handle(swallowsError)).hasMessageContaining("aborted");

    handle((connection, record) -> add(connection, "a", "applied"));
    handle((connection, record) -> add(connection, "a", "repeated"));
    drain();
    assertThat(values()).containsExactly("applied");
  }

  @Test
  void idsArePerNameAndExpire() {
    var brief = new IdempotentHandler("brief", Duration.ofMillis(1));
    assertThat(mark(once, "1")).isTrue();
    assertThat(mark(brief, "1")).isTrue();
    WAIT.until(() -> mark(brief, "1"));

    WAIT.until(
        () -> {
          IntStream.range(0, 100).forEach(i -> assertThat(mark(once, "1")).isFalse());
          return sql.queryForList("SELECT name FROM millrace_processed", String.class);
        },
        List.of("test")::equals);
  }

  @Test
  void versionGuardAcceptsOnlyVersionsAboveTheCommittedOne() throws Exception {
    var guard = new VersionGuard("test");
    new JdbcMetrics(meters).monitor(guard);
    Map<String, Integer> model = new HashMap<>();
    var random = new Random(1);
    int stale = 0;
    try (Connection connection = begin()) {
      for (int i = 0; i < 300; i++) {
        String entity = "entity-" + random.nextInt(20);
        int version = random.nextInt(10);
        boolean newer = version > model.getOrDefault(entity, -1);
        assertThat(guard.advance(connection, entity, version)).isEqualTo(newer);
        stale += newer ? 0 : 1;
        if (random.nextBoolean()) {
          connection.commit();
          model.merge(entity, version, Math::max);
        } else {
          connection.rollback();
        }
      }
    }
    assertThat(metric("stale.updates")).isEqualTo(stale);
  }

  private <T> T commit(ConnectionCallback<T> work) {
    return new TransactionTemplate(new DataSourceTransactionManager(pool))
        .execute(status -> sql.execute(work));
  }

  private Connection begin() throws SQLException {
    Connection connection = pool.getConnection();
    connection.setAutoCommit(false);
    return connection;
  }

  private void add(String key, String... values) {
    for (String value : values) {
      commit(connection -> add(connection, key, value));
    }
  }

  private String add(Connection connection, String key, String value) throws SQLException {
    return outbox.add(connection, ProducerRecord.of(topic, key, value), TEXT, TEXT);
  }

  private boolean mark(IdempotentHandler handler, String id) {
    return commit(connection -> handler.markProcessed(connection, id));
  }

  /** Delivers the same record each time. It has no message id. */
  private void handle(IdempotentHandler.Effect<String, String> effect) throws Exception {
    once.handler(pool, effect).handle(new ConsumerRecord<>(topic, 0, 0, 0, "a", "1", List.of()));
  }

  private OutboxRelay relay() throws SQLException {
    return OutboxRelay.start(pool, client, LONG_LEASE);
  }

  private interface SendInterceptor {
    CompletableFuture<RecordMetadata> send(
        Producer<byte[], byte[]> producer, ProducerRecord<byte[], byte[]> record);
  }

  @SuppressWarnings("unchecked")
  private OutboxRelay relay(SendInterceptor interceptor) {
    Producer<byte[], byte[]> real = client.producer();
    Object proxy =
        Proxy.newProxyInstance(
            getClass().getClassLoader(),
            new Class<?>[] {Producer.class},
            (self, method, arguments) ->
                method.getName().equals("send")
                    ? interceptor.send(real, (ProducerRecord<byte[], byte[]>) arguments[0])
                    : method.invoke(real, arguments));
    return new OutboxRelay(pool, (Producer<byte[], byte[]>) proxy, LONG_LEASE);
  }

  private void drain() throws SQLException {
    try (OutboxRelay relay = relay()) {
      awaitBacklog(0);
    }
  }

  private void awaitBacklog(long rows) {
    WAIT.until(outbox::backlog, backlog -> backlog.rows() == rows);
  }

  private List<Outbox.Failure> awaitFailures(int count) {
    return WAIT.until(() -> outbox.failures(10), failures -> failures.size() == count);
  }

  private void awaitLockWaiter() {
    WAIT.until(() -> !sql.queryForList("SELECT pid FROM pg_locks WHERE NOT granted").isEmpty());
  }

  private double metric(String name) {
    return meters.get("millrace.jdbc." + name).meter().measure().iterator().next().getValue();
  }

  private List<ConsumerRecord<String, String>> published() {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    try (Reader<String, String> reader = client.reader(TEXT, TEXT)) {
      TopicPartition partition = reader.assignAll(topic).get(0);
      long end = reader.endOffsets().get(partition);
      while (reader.position(partition) < end) {
        records.addAll(reader.poll(Duration.ofSeconds(1)));
      }
    }
    return records;
  }

  private List<String> values() {
    return published().stream().map(ConsumerRecord::value).toList();
  }

  private List<String> deduplicatedValues() {
    return published().stream()
        .filter(record -> commit(connection -> once.markProcessed(connection, record)))
        .map(ConsumerRecord::value)
        .toList();
  }
}
