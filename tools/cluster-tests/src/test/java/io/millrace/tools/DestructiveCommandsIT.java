package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.BrokerInternals;
import io.millrace.client.admin.Acl;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import io.millrace.inspect.DeadLetterTopics;
import io.millrace.inspect.Offsets;
import io.millrace.protocol.message.Gauge;
import io.millrace.tools.TestTerminal.Finished;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Previews and undoes changes. {@link DryRunIT} has the commands that need broker processes. */
class DestructiveCommandsIT {
  private static final List<TopicPartition> ORDERS = List.of(orders(0), orders(1), orders(2));

  @TempDir private static Path directory;
  private static ClusterFixture cluster;
  private static Admin admin;
  private static Path credentials;
  private static int plans;

  private static TopicPartition orders(int partition) {
    return new TopicPartition("orders", partition);
  }

  @BeforeAll
  static void start() throws IOException {
    cluster = ClusterFixture.builder().brokers(1).secure(directory).start();
    admin = cluster.client().admin();
    credentials =
        Files.writeString(
            Files.createTempFile(directory, "login", ""),
            "tls.trust=%s\nauth.user=admin\nauth.password=%s"
                .formatted(cluster.caFile(), ClusterFixture.passwordOf("admin")));
    cluster.addUser("ann", Acl.topic("ann", Acl.Operation.READ, "orders"));
    succeed("topic create orders --partitions 3");
    succeed("topic create prices --partitions 1 --cleanup-policy compact --retention-time 1h");
    succeed("queue create mailer --topic orders --backoff 1h --max-backoff 1h");
    try (var producer = cluster.client().producer(Serdes.string(), Serdes.string())) {
      for (int i = 0; i < 30; i++) {
        long time = System.currentTimeMillis() - (i < 12 ? Duration.ofDays(2).toMillis() : 0);
        producer.send(ProducerRecord.of("orders", i % 3, "k", "v").withTimestamp(time));
        producer.send(ProducerRecord.of("orders.mailer.dlq", "k" + i % 3, "v"));
      }
    }
    admin.markProcessed("billing", orders(0), 7, List.of()).join();
    var worker =
        cluster
            .client()
            .subscribeQueue(QueueConsumerConfig.builder("mailer").build(), job -> job.retry());
    try (worker) {
      await()
          .until(
              () ->
                  admin.queues().where("mailer", 0, 0).join().state()
                      == QueueAdmin.RecordState.DELAYED);
    }
  }

  @AfterAll
  static void stop() throws IOException {
    cluster.close();
  }

  private static Finished run(String line) {
    String options =
        " --output=plain --bootstrap=%s --credentials=%s"
            .formatted(cluster.bootstrapServers(), credentials);
    return new TestTerminal(directory).run((line + options).split(" "));
  }

  private static Finished succeed(String line) {
    Finished finished = run(line);
    assertThat(finished.exitCode()).as(finished.err()).isZero();
    return finished;
  }

  /** With logins, each administrative request is an event. Only commits and records are not. */
  private static List<Object> state() {
    var letters = List.of(new TopicPartition("orders.mailer.dlq", 0));
    return List.of(
        BrokerInternals.events(cluster.broker(1)).stream()
            .filter(event -> event.message().contains(" requested "))
            .toList(),
        admin.committedOffsets(DeadLetterTopics.PROGRESS_GROUP, letters).join(),
        Offsets.list(cluster.client(), ORDERS, OffsetSpec.latest()));
  }

  @Test
  void prefixDeletesADeadLetterTopicOnlyWithItsQueue() {
    succeed("topic create jobs --partitions 1");
    succeed("queue create runner --topic jobs");
    cluster.client().producer().send(ProducerRecord.of("jobs", new byte[1])).join();

    Finished rejected = run("topic delete --prefix job");
    assertThat(admin.listTopics().join()).contains("jobs", "jobs.runner.dlq");
    assertThat(rejected.err()).contains("2 deletions failed");

    succeed("topic delete --prefix job --force");
    await().until(() -> admin.listTopics().join(), all -> !all.contains("jobs.runner.dlq"));
  }

  @ParameterizedTest
  @CsvSource({
    "topic delete orders --force, orders|records|30|-",
    "topic delete --prefix ord, mailer|unfinished records of the queue|30|needs --force",
    "topic delete-records orders/1 --before 4, orders/1|records|10|6",
    "topic alter orders --retention-time 1d, orders|records|30|30",
    "topic alter orders --retention-bytes 1m, retention-bytes|0 (unlimited)|1m",
    "topic alter orders --cleanup-policy compact, records of each key|all|the latest",
    "topic alter prices --reset cleanup-policy, retention-time|-|1h",
    "topic expire-producers orders --idle 0, remembered|forgotten",
    "group reset billing --topic orders --to-latest, billing|orders|0|7|10|3|0",
    "group reset billing --topic orders --to-earliest, billing|orders|0|7|0|0|7",
    "group delete billing, billing|offset in orders/0|7|-",
    "group delete --idle 0, billing|partitions|3|-",
    "queue purge mailer, queue|30|0",
    "queue skip mailer/0 --offset 0, delayed after 1 attempt|finished",
    "queue cancel mailer/0 --offset 0, delayed after 1 attempt|discarded without a dead letter",
    "queue retry mailer/0 --offset 0, 'delayed after 1 attempt|due, with its attempts reset'",
    "queue delete mailer --force, queue|30|-",
    "dlq purge orders.mailer.dlq, records|30|0",
    "dlq purge orders.mailer.dlq --key k0, open dead letters|30|20",
    "dlq redrive orders.mailer.dlq --to orders, wouldRedrive|30",
    "replica rebuild orders/0 --broker 1, B|a new copy",
    "user delete ann, ann|read topic orders|granted|-",
    "acl revoke ann read --topic orders, ann|read topic orders|granted|-"
  })
  void dryRunShowsBothStatesAndChangesNothing(String line, String row) {
    List<Object> before = state();
    Finished finished = succeed(line + " --dry-run");
    assertThat(state()).isEqualTo(before);
    assertThat(finished.out().replace('\t', '|')).contains(row + "\n");
    assertThat(finished.err()).contains("nothing was changed");
  }

  @ParameterizedTest
  @CsvSource({
    "topic delete order, did you mean orders",
    "topic delete-records orders/0 --before 11, OFFSET_OUT_OF_RANGE",
    "group reset billing --topic orders/0 --to-offset 11, OFFSET_OUT_OF_RANGE",
    "group reset billing --topic orders --to-position CggyAhgH, incomplete",
    "queue purge mail, UNKNOWN_QUEUE",
    "queue skip mailer/0 --offset 99, is absent",
    "queue retry mailer/0 --offset 99, is absent",
    "queue cancel mailer/0 --offset 99, is absent",
    "replica rebuild orders/3 --broker 1, has no replica",
    "transaction abort none, no open transaction",
    "user delete anne, is unknown",
    "acl revoke ann write --topic orders, no such ACL"
  })
  void dryRunRejectsWhatDoesNotExist(String line, String error) {
    Finished finished = run(line + " --dry-run");
    assertThat(finished.exitCode()).isNotZero();
    assertThat(finished.err()).contains(error);
  }

  /**
   * Applies a plan to a topic, a group, a queue and a user that are all named {@code @}. The last
   * two columns are a command that shows the result, and what it must print.
   */
  @ParameterizedTest
  @CsvSource(
      delimiter = ';',
      value = {
        "topic alter @ --retention-bytes 1m; @|records|30|9; consume @ --format %o --delimiter ,; ^21,(\\d+,){8}$",
        "topic alter @ --retention-bytes 1m; returns now|-|0 B; topic sizes @; \\|3\\d{6}\\|21\\|30\\|",
        "topic alter @ --max-partition-bytes 1m; reject writes|-|1; topic sizes @; \\|3\\d{6}\\|0\\|30\\|",
        "topic alter @ --retention-time 1h; @|records|30|30; topic sizes @; \\|0\\|30\\|",
        "topic delete-records @/0 --before 4; records|30|26; topic sizes @; \\|4\\|30\\|",
        "topic delete @ --force; @|records|30|-; topic describe @; UNKNOWN_TOPIC|does not exist",
        "group reset @ --topic @ --to-latest; @|@|0|7|30|23|0; group describe @; @\\|0\\|30\\|",
        "group delete @; offset in @/0|7|-; group describe @; does not exist",
        "group delete @ --topic @; offset in @/0|7|-; group list; @\\|empty\\|0\\|0\\|0\\|",
        "queue alter @q --max-attempts 2; |7|2; queue describe @q; maxAttempts\\|2",
        "queue purge @q; queue|30|0; queue describe @q; ready\\|0",
        "queue delete @q --force; queue|30|-; queue describe @q; UNKNOWN_QUEUE",
        "dlq purge @.@q.dlq -n 2; open dead letters|3|1; dlq redrive @.@q.dlq --to @ --dry-run; wouldRedrive\\|1",
        "dlq redrive @.@q.dlq --to @; to @|3; topic sizes @; \\|0\\|33\\|",
        "user delete @; @|read topic @|granted|-; user delete @; no user @",
        "acl revoke @ read --topic @; granted|-; acl revoke @ read --topic @ --dry-run; no such ACL"
      })
  void planComesTrueForOlderData(String line, String row, String probe, String result) {
    String name = "plan" + ++plans;
    succeed("topic create " + name);
    try (var producer = cluster.client().producer()) {
      for (int i = 0; i < 33; i++) {
        String topic = i < 30 ? name : name + "." + name + "q.dlq";
        if (i == 30) {
          succeed("queue create " + name + "q --topic " + name);
        }
        // The timestamps are older than any limit, but retention goes by the time of the append.
        producer.send(ProducerRecord.of(topic, new byte[100_000]).withTimestamp(1)).join();
      }
    }
    admin.markProcessed(name, new TopicPartition(name, 0), 7, List.of()).join();
    if (line.startsWith("topic alter")) {
      succeed("queue delete " + name + "q --force"); // It would keep its records.
    } else if (line.matches("(user|acl) .*")) {
      cluster.addUser(name, Acl.topic(name, Acl.Operation.READ, name));
    }

    String plan = succeed(line.replace("@", name) + " --dry-run").out();
    if (plan.contains("records\t30\t9\n")) {
      assertThat(run(line.replace("@", name)).err()).contains("deletes 21 records", "--force");
      line += " --force";
    }
    succeed(line.replace("@", name));

    assertThat(plan.replace('\t', '|')).contains(row.replace("@", name) + "\n");
    await()
        .untilAsserted(
            () -> {
              Finished shown = run(probe.replace("@", name));
              assertThat((shown.exitCode() == 0 ? shown.out() : shown.err()).replace('\t', '|'))
                  .containsPattern(result.replace("@", name));
            });
  }

  @Test
  void expiredProducersAreForgottenAsPlanned() {
    succeed("topic create senders");
    try (var producer = cluster.client().producer()) {
      producer.send(ProducerRecord.of("senders", new byte[1])).join();
    }
    succeed("topic alter senders --segment-bytes 1m");
    long before = producerBytes();

    assertThat(succeed("topic expire-producers senders --idle 0 --dry-run").out())
        .contains("forgotten");
    assertThat(producerBytes()).isEqualTo(before);

    succeed("topic expire-producers senders --idle 0");
    await().until(() -> producerBytes() < before);
  }

  private static long producerBytes() {
    return ClusterOperations.of(admin).brokerStatus(1).join().getGaugesList().stream()
        .filter(gauge -> gauge.getName().equals("millrace.budget.used.bytes,budget=producers"))
        .mapToLong(Gauge::getUsed)
        .sum();
  }

  @Test
  void realRunShowsItsPlanBesideTheResult() {
    Finished finished = succeed("topic delete-records prices --all");
    assertThat(finished.err()).containsPattern("prices/0 +log start offset +0 +0");
    assertThat(finished.out()).isEqualTo("prices\t0\t0\n");
  }

  @Test
  void printedCommandRestoresOffsetsRangesAndTheirAbsence() throws IOException {
    String group = "ann's$group";
    admin.markProcessed(group, orders(0), 2, List.of(new ProcessedRange(4, 6))).join();
    admin.markProcessed(group, orders(2), 9, List.of()).join();
    var before = admin.committedOffsets(group, ORDERS).join();

    String hint = succeed("group reset " + group + " --topic orders --to-latest --quiet").err();
    assertThat(admin.committedOffsets(group, ORDERS).join().values())
        .map(CommittedOffset::offset)
        .containsExactly(10L, 10L, 10L);

    // A real shell splits the line, and the new terminal knows neither the brokers nor the login.
    String script = hint.replace("to go back: bin/millrace", "printf '%s\\n'");
    try (var words = new ProcessBuilder("sh", "-c", script).start().inputReader()) {
      Finished undone = new TestTerminal(directory).run(words.lines().toArray(String[]::new));
      assertThat(undone.exitCode()).as(undone.err()).isZero();
    }
    assertThat(admin.committedOffsets(group, ORDERS).join()).isEqualTo(before);
  }
}
