package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.gson.JsonObject;
import io.millrace.client.MillraceClient;
import io.millrace.client.errors.TransactionAbortedException;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests the transaction commands, and how the others treat open and aborted transactions. */
class TransactionCommandIT {

  @RegisterExtension private static final RunningCluster cluster = new RunningCluster(1);

  private static String run(String commandLine) {
    return cluster.succeed(commandLine.split(" ")).out();
  }

  private static JsonObject json(String commandLine) {
    return cluster.json((commandLine + " --output json").split(" ")).getAsJsonObject();
  }

  /** Writes a record in a transaction, runs the checks, and aborts it with the command. */
  private static void abortOne(String topic, Runnable whileOpen) {
    try (var client = MillraceClient.connect("127.0.0.1:" + cluster.basePort());
        var producer = client.transactionalProducer("stuck", Serdes.string(), Serdes.string())) {
      assertThrows(
          TransactionAbortedException.class,
          () ->
              producer.transact(
                  tx -> {
                    tx.send(ProducerRecord.of(topic, "aborted")).join();
                    whileOpen.run();
                    assertThat(json("transaction abort stuck").get("aborted").getAsString())
                        .isEqualTo("stuck");
                  }));
    }
  }

  @Test
  void anOperatorFindsAndAbortsAStuckTransaction() {
    run("topic create orders --partitions 1");
    abortOne("orders", () -> {});
    cluster.succeedWith("a\n", "produce", "orders");
    assertThat(run("consume orders --group billing --count 1")).isEqualTo("a\n");

    abortOne(
        "orders",
        () -> {
          cluster.succeedWith("b\n", "produce", "orders");
          assertThat(run("consume orders")).isEqualTo("a\n");
          assertThat(run("transaction abort stuck --dry-run"))
              .containsPattern("orders/0 +open +aborted");
          assertThat(run("transaction list --output plain"))
              .startsWith("stuck\topen\t")
              .endsWith("\torders/0\n");
          assertThat(run("group why billing")).contains("stuck", "transaction list");
          assertThat(cluster.fail("where", "orders/0/3")).contains("open transaction");
        });
    abortOne("orders", () -> {});

    assertThat(run("consume orders")).isEqualTo("a\nb\n");
    assertThat(json("where orders/0/2").getAsJsonArray("groups").toString())
        .contains("\"state\":\"aborted\"");
    assertThat(json("where orders/0/4").get("aborted").getAsBoolean()).isTrue();
    assertThat(json("where orders/0/3").get("aborted").getAsBoolean()).isFalse();
    await().until(() -> run("transaction list --output plain").isEmpty());
    assertThat(run("transaction list --all --output json")).contains("\"id\": \"stuck\"");
    assertThat(cluster.fail("transaction", "abort", "stuck")).contains("INVALID_TRANSACTION_STATE");
    assertThat(cluster.fail("transaction", "abort", "none")).contains("UNKNOWN_TRANSACTIONAL_ID");
    run("partition verify orders");
  }

  @Test
  void aRedriveLeavesNoAbortedDeadLetterOpen() {
    String letters = "bills.billing.dlq";
    run("topic create bills --partitions 1");
    run("topic create " + letters + " --partitions 1");
    abortOne(letters, () -> {});
    cluster.succeedWith("a\n", "produce", letters);
    abortOne(letters, () -> {});
    cluster.succeedWith("b\n", "produce", letters);
    abortOne(letters, () -> {});

    JsonObject result = json("dlq redrive --to bills " + letters);

    assertThat(result.get("redriven").getAsLong()).isEqualTo(2);
    assertThat(result.get("open").getAsLong()).isZero();
  }
}
