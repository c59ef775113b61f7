package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.tools.cli.ExitCodes;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests the commands for queues against a broker process. */
class QueueCommandIT {

  @RegisterExtension private static final RunningCluster cluster = new RunningCluster(1);

  private static String run(String command) {
    return cluster.succeed(command.split(" ")).out();
  }

  private static String fail(String command) {
    return cluster.fail(command.split(" "));
  }

  private static String usageError(String command) {
    TestTerminal.Finished finished = cluster.run(command.split(" "));
    assertThat(finished.exitCode()).as(finished.err()).isEqualTo(ExitCodes.USAGE);
    return finished.err();
  }

  private static void produce(String lines, String arguments) {
    cluster.succeedWith(lines, ("produce " + arguments).split(" "));
  }

  private static void awaitField(String queue, String field, int value) {
    await()
        .untilAsserted(
            () ->
                assertThat(run("queue describe " + queue + " --output plain").lines())
                    .contains(field + "\t" + value));
  }

  private static void failUntil(String topic, String queue, String field) {
    await()
        .until(
            () -> {
              run("consume " + topic + " --queue " + queue + " --fail-rate 100% --timeout 500ms");
              return run("queue describe " + queue + " --output plain")
                  .contains("\n" + field + "\t1\n");
            });
  }

  @Test
  void topicWithUnfinishedRecordsIsDeletedOnlyByForce() {
    run("topic create parcels --partitions 1");
    run("queue create shipping --topic parcels");
    produce("a\nb\n", "parcels");
    awaitField("shipping", "ready", 2);

    assertThat(fail("topic delete parcels"))
        .contains("shipping", "2 unfinished records", "--force");
    assertThat(cluster.succeed("topic", "delete", "parcels", "--force").err())
        .contains("queue shipping deleted");
    assertThat(run("queue list")).doesNotContain("shipping");
  }

  @Test
  void createsConsumesPurgesAndDeletesAQueue() {
    run("topic create jobs --partitions 1");
    assertThat(fail("queue create work --topic jobs --filter a*")).contains("INVALID_FILTER");
    assertThat(usageError("queue create work --topic jobs --lease 0s")).contains("100 ms");
    run("queue create work --topic jobs");
    assertThat(usageError("consume jobs --queue work --from earliest --timeout 1s"))
        .contains("--from");
    produce("later\n", "jobs --delay 1h");
    produce("a\nb\n", "jobs");
    produce("urgent\n", "jobs --priority high");
    produce("stale\n", "jobs --ttl 1ms");
    assertThat(fail("produce jobs --delay 31d")).contains("INVALID_DELAY");
    awaitField("work", "expired", 1);
    assertThat(run("queue list --output plain")).contains("work\tjobs\t3\t0\t1\t");
    assertThat(run("where jobs/0/0")).contains("work", "delayed");

    assertThat(run("consume jobs --queue work --count 1 --prefetch 1")).isEqualTo("urgent\n");
    awaitField("work", "ready", 2);
    assertThat(fail("consume other --queue work")).contains("consumes topic jobs");
    assertThat(fail("consume jobs --group work")).contains("WRONG_GROUP_TYPE");
    assertThat(usageError("queue alter work")).contains("--max-attempts");
    assertThat(fail("queue alter work --max-attempts 0")).contains("1 to 1000000");
    run("queue alter work --max-attempts 10 --no-dead-letter-expired");
    awaitField("work", "maxAttempts", 10);
    assertThat(fail("queue alter work --ttl 1ms")).contains("would discard", "--force");
    assertThat(fail("queue delete work")).contains("3 unfinished records", "--force");
    assertThat(run("queue purge work --output plain")).isEqualTo("purged\t3\n");
    run("queue delete work");
    assertThat(fail("consume jobs --queue work")).contains("UNKNOWN_QUEUE");
  }

  @Test
  void newFilterAppliesOnlyToLaterRecords() {
    run("topic create shop --partitions 1");
    run("queue create picker --topic shop --filter created");
    assertThat(fail("queue alter picker --filter a* --dry-run")).contains("INVALID_FILTER");
    assertThat(run("queue alter picker --filter paid --dry-run")).containsPattern("created +paid");
    produce("created=waiting\npaid=early\n", "shop --key-separator =");

    run("queue alter picker --filter paid");
    produce("created=late\npaid=new\n", "shop --key-separator =");
    run("queue alter picker --no-filters --ordered --dedup-window 1h"); // Rebuilds the index.
    produce("other=once\nother=twice\n", "shop --key-separator = --message-id 7");

    awaitField("picker", "duplicates", 1);
    assertThat(run("consume shop --queue picker --count 3 --timeout 10s --format %v").lines())
        .containsExactlyInAnyOrder("waiting", "new", "once");
  }

  @Test
  void redrivesADeadLetterOnlyToItsQueue() {
    run("topic create mail --partitions 1");
    run("queue create sender --topic mail --max-attempts 1 --dedup-window 1h");
    run("queue create archive --topic mail");
    produce("hello\n", "mail --message-id 7");
    failUntil("mail", "sender", "deadLettered");
    assertThat(run("dlq show mail.sender.dlq")).contains("mail/0/0", "hello", "--fail-rate");
    assertThat(run("where mail/0/0 --queue sender")).contains("dead letter", "mail.sender.dlq/0/0");

    run("dlq redrive mail.sender.dlq --no-wait");
    assertThat(run("consume mail --queue sender --until-end")).isEqualTo("hello\n");
    awaitField("archive", "filtered", 1);
    assertThat(run("where mail/0/1 --queue archive"))
        .contains("finished")
        .doesNotContain("committed");
    assertThat(run("consume mail --queue archive --count 1 --output json"))
        .contains("\"deliveryCount\":1,");
  }

  @Test
  void retriesAndSkipsABlockedKey() {
    run("topic create steps --partitions 1");
    run("queue create flow --topic steps --ordered --block-key --max-attempts 1");
    produce("one\ntwo\n", "steps --key anna");
    failUntil("steps", "flow", "dead");
    assertThat(run("queue describe flow")).contains("anna", "--fail-rate", "queue retry|skip");
    assertThat(run("where steps/0/1")).contains("blocked");
    run("queue retry flow/0 --offset 0");
    awaitField("flow", "ready", 1);
    failUntil("steps", "flow", "dead");
    assertThat(run("queue skip flow/0 --offset 0 --dry-run")).containsPattern("dead.* finished");
    run("queue skip flow/0 --offset 0");
    awaitField("flow", "deadLettered", 1);
    assertThat(run("consume steps --queue flow --count 1")).isEqualTo("two\n");
  }

  @Test
  void cancelsWaitingJobsAndTheDryRunPredictsEveryResult() {
    run("topic create tasks --partitions 1");
    run("queue create chores --topic tasks --ordered --filter a --filter b --lease 1h");
    produce("a=leased\na=blocked\na=kept\nc=filtered\n", "tasks --key-separator =");
    produce("b=delayed\n", "tasks --key-separator = --delay 1h");
    try (var client = MillraceClient.connect("127.0.0.1:" + cluster.basePort());
        var worker = client.queueConsumer(QueueConsumerConfig.builder("chores").build())) {
      var job = await().until(() -> worker.poll(Duration.ofSeconds(1)), got -> !got.isEmpty());
      awaitField("chores", "delayed", 1);
      for (String action : List.of("retry", "skip", "cancel")) {
        assertBothRunsFail(action + " chores/0 --offset 0", "is leased");
        assertBothRunsFail(action + " chores/0 --offset 3", "filtered out");
        assertBothRunsFail(action + " chores/0 --offset 5", "is absent");
      }
      assertBothRunsFail("skip chores/0 --offset 4", "queue cancel");
      assertBothRunsFail("retry chores/0 --offset 1", "queue cancel");
      job.get(0).retry(Duration.ofHours(1)).join();
    }

    assertThat(run("queue retry chores/0 --offset 0 --dry-run")).contains("attempts reset");
    assertCancels(4, "delayed");
    assertCancels(1, "blocked");
    assertCancels(0, "delayed after 1 attempt");
    assertThat(run("consume tasks --queue chores --until-end")).isEqualTo("kept\n");
    assertThat(run("queue describe chores --output plain").lines())
        .contains("purged\t3", "acked\t1", "delayed\t0", "dead\t0", "deadLettered\t0");
  }

  private static void assertCancels(int offset, String state) {
    String command = "cancel chores/0 --output plain --offset " + offset;
    assertThat(run("queue " + command + " --dry-run")).contains("\t" + state + "\tdiscarded");
    assertThat(run("queue " + command)).isEqualTo("cancelledOffset\t" + offset + "\n");
    assertBothRunsFail(command, "is finished");
  }

  private static void assertBothRunsFail(String command, String error) {
    assertThat(fail("queue " + command + " --dry-run")).contains(error);
    assertThat(fail("queue " + command)).contains(error);
  }

  @Test
  void benchmarkCountsEveryRecordAndCleansUp() {
    assertThat(run("bench queue --count 20 --warm-up 0 --output plain").lines())
        .contains("records\t20");
    assertThat(run("topic list")).doesNotContain("bench");
  }

  @Test
  void peekShowsWaitingRecordsAndLeasesNone() {
    run("topic create peeked --partitions 1");
    run("queue create peeker --topic peeked");
    produce("one\ntwo\nthree\nfour\n", "peeked");
    run("consume peeked --queue peeker --count 1 --prefetch 1");
    awaitField("peeker", "ready", 3);
    assertThat(run("queue peek peeker --count 2"))
        .contains("'two'", "'three'")
        .doesNotContain("one", "four");
    awaitField("peeker", "ready", 3);
  }
}
