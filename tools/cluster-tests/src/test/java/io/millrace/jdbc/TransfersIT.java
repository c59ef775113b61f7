package io.millrace.jdbc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.zaxxer.hikari.HikariDataSource;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.TemporaryPostgres;
import io.millrace.tools.FreePorts;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.nio.file.Path;
import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.FutureTask;
import java.util.stream.IntStream;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIf;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.jdbc.core.JdbcTemplate;

/**
 * Sends 10,000 transfers through the outbox, three brokers and the idempotent handler. Every
 * participant is a process, and one of them gets SIGKILL during each round of 400 transfers.
 */
@Tag("faults")
@EnabledIf(value = TemporaryPostgres.INSTALLED, disabledReason = "PostgreSQL is not installed")
class TransfersIT {

  private static final int ROUNDS = 25;
  private static final int TRANSFERS_PER_ROUND = 400;
  private static final int ENTRIES_PER_ROUND = 2 * TRANSFERS_PER_ROUND;
  private static final List<String> VICTIMS =
      List.of("relay-1", "application", "relay-2", "consumer", "broker");
  private static final ConditionFactory WAIT = await().pollInterval(Duration.ofMillis(20));

  @TempDir private Path home;
  @AutoClose private TemporaryPostgres postgres;
  @AutoClose private MillraceClient client;
  @AutoClose private final HikariDataSource pool = new HikariDataSource();
  private final JdbcTemplate sql = new JdbcTemplate(pool);
  private final Outbox outbox = new Outbox(pool);
  private final Map<String, Process> processes = new HashMap<>();
  private final Random random = new Random(1);
  private final long[] expectedBalances = new long[BankProcess.ACCOUNTS];
  private final int[] expectedEntries = new int[BankProcess.ACCOUNTS];
  private String bootstrap;

  @BeforeEach
  void startEverything() throws Exception {
    int port = FreePorts.find(3);
    millrace(
        "cluster",
        "up",
        "--base-port=" + port,
        "--timeout=3m",
        "--java-option=-XX:TieredStopAtLevel=1");
    bootstrap = "127.0.0.1:%s,127.0.0.1:%s,127.0.0.1:%s".formatted(port, port + 1, port + 2);
    client = MillraceClient.connect(bootstrap);
    client.admin().createTopic(TopicSpec.of(BankProcess.TOPIC, 3, 3)).join();
    postgres = TemporaryPostgres.start();
    pool.setJdbcUrl(postgres.jdbcUrl());
    Schema.create(pool);
    sql.execute(BankProcess.TABLES);
    for (String role : VICTIMS.subList(0, 4)) {
      start(role);
    }
  }

  @AfterEach
  void stopProcesses() {
    processes.values().forEach(process -> process.destroyForcibly().onExit().join());
    millrace("cluster", "down");
  }

  @Test
  void balancesAreExactAndEntriesAreInOrder() throws Exception {
    try (Connection connection = pool.getConnection()) {
      connection.setAutoCommit(false);
      byte[] key = "unsendable".getBytes(UTF_8);
      outbox.add(connection, ProducerRecord.of(BankProcess.TOPIC, key, new byte[2 << 20]));
      outbox.add(connection, ProducerRecord.of(BankProcess.TOPIC, key, new byte[1]));
      connection.commit();
    }

    for (int round = 0; round < ROUNDS; round++) {
      requestTransfers();
      awaitApplied(round * ENTRIES_PER_ROUND + 1 + random.nextInt(50));
      killAndRestart(VICTIMS.get(round % VICTIMS.size()), round);
      awaitApplied((round + 1) * ENTRIES_PER_ROUND);
    }
    WAIT.until(outbox::backlog, backlog -> backlog.rows() == 2);
    WAIT.until(
        () -> client.admin().groups().describe("bank").join().partitions().values(),
        lags -> lags.stream().filter(lag -> lag.lagRecords() == 0).count() == 3);

    assertThat(balances("accounts")).isEqualTo(expectedBalances);
    assertThat(balances("copies")).isEqualTo(expectedBalances);
    String versions = "SELECT version FROM applied WHERE account = ? ORDER BY position";
    for (int account = 0; account < BankProcess.ACCOUNTS; account++) {
      assertThat(sql.queryForList(versions, Integer.class, account))
          .as("entries of account %s", account)
          .isEqualTo(IntStream.rangeClosed(1, expectedEntries[account]).boxed().toList());
    }
    assertThat(outbox.failures(10)).extracting(Outbox.Failure::key).containsExactly("unsendable");
    System.out.printf("%s records for %s entries%n", recordsInTopic(), ROUNDS * ENTRIES_PER_ROUND);
  }

  private void requestTransfers() {
    List<Object[]> requests = new ArrayList<>();
    for (int i = 0; i < TRANSFERS_PER_ROUND; i++) {
      int payer = random.nextInt(BankProcess.ACCOUNTS);
      int payee = (payer + random.nextInt(1, BankProcess.ACCOUNTS)) % BankProcess.ACCOUNTS;
      int amount = random.nextInt(1, 1000);
      expectedBalances[payer] -= amount;
      expectedBalances[payee] += amount;
      expectedEntries[payer]++;
      expectedEntries[payee]++;
      requests.add(new Object[] {payer, payee, amount});
    }
    sql.batchUpdate("INSERT INTO requests (payer, payee, amount) VALUES (?, ?, ?)", requests);
  }

  private void killAndRestart(String victim, int round) throws Exception {
    if (victim.equals("broker")) {
      String id = String.valueOf(1 + round % 3);
      millrace("cluster", "kill", id);
      millrace("cluster", "start", id, "--timeout=3m");
    } else {
      int exitCode = processes.get(victim).destroyForcibly().waitFor();
      assertThat(exitCode).as("%s ran until SIGKILL", victim).isEqualTo(128 + 9);
      start(victim);
    }
  }

  private void start(String role) throws IOException {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    var builder =
        new ProcessBuilder(
            java,
            "-Xmx128m",
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-cp",
            System.getProperty("java.class.path"),
            BankProcess.class.getName(),
            role,
            postgres.jdbcUrl(),
            bootstrap);
    Process process = builder.redirectErrorStream(true).start();
    new Thread(new FutureTask<>(() -> process.getInputStream().transferTo(System.out))).start();
    processes.put(role, process);
  }

  private void millrace(String... arguments) {
    var run = new TestTerminal(home).run(arguments);
    assertThat(run.exitCode()).as(run.err()).isZero();
  }

  private void awaitApplied(int entries) {
    WAIT.until(
        () -> sql.queryForObject("SELECT count(*) FROM applied", Integer.class),
        applied -> applied >= entries);
  }

  private long[] balances(String table) {
    return sql.queryForList("SELECT balance FROM " + table + " ORDER BY id", Long.class).stream()
        .mapToLong(Long::longValue)
        .toArray();
  }

  private long recordsInTopic() {
    try (Reader<byte[], byte[]> reader = client.reader()) {
      reader.assignAll(BankProcess.TOPIC);
      return reader.endOffsets().values().stream().mapToLong(Long::longValue).sum();
    }
  }
}
