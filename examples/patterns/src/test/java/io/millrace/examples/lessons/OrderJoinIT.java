package io.millrace.examples.lessons;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.examples.harness.Sandbox;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The order service of the example, also in processes that are killed. */
class OrderJoinIT {

  private static final int ORDERS = 30_000;
  private static final int PARTS = 30;

  private final Sandbox sandbox = Sandbox.embedded();
  private final List<Process> instances = new ArrayList<>();

  /** Runs one instance. The arguments are the brokers and the three topics. */
  public static void main(String[] args) throws InterruptedException {
    var service = new OrderJoin.Service(MillraceClient.connect(args[0]), args[1], args[2], args[3]);
    service.subscription.awaitTermination();
  }

  @AfterEach
  void stop() throws IOException {
    instances.forEach(Process::destroyForcibly);
    sandbox.close();
  }

  @Test
  void exampleDecidesEveryOrderOnce() throws Exception {
    assertThat(new OrderJoin().run(sandbox))
        .extracting("deadLetters", "decisions", "confirmed", "rejected")
        .containsExactly(tuple(1L, 1000, 700L, 300L));
  }

  @Test
  void joinStaysExactWhenAnInstanceAndABrokerAreKilled() throws Exception {
    String payments = sandbox.createTopic("payments", 4);
    String stock = sandbox.createTopic("stock", 4);
    String orders = sandbox.createTopic("orders", 4);
    List<ProducerRecord<String, String>> replies = new ArrayList<>();
    for (int i = 0; i < ORDERS; i++) {
      replies.add(ProducerRecord.of(payments, "order-" + i, i % 10 == 0 ? "NO" : "YES"));
      replies.add(ProducerRecord.of(stock, "order-" + i, i % 4 == 0 ? "NO" : "YES"));
    }
    Collections.shuffle(replies, new Random(1));
    sandbox.produce(1, i -> ProducerRecord.of(stock, "order-7", "maybe"));
    Process first = startInstance(payments, stock, orders);
    startInstance(payments, stock, orders);
    sandbox.await("two members", () -> members(orders) == 2);

    int size = replies.size() / PARTS;
    for (int part = 0; part < PARTS; part++) {
      sandbox.produce(size, replies.subList(part * size, (part + 1) * size)::get);
      if (part == PARTS / 3) {
        sandbox.await("a decision", () -> !sandbox.readAll(orders).isEmpty());
        first.destroyForcibly();
        startInstance(payments, stock, orders);
      } else if (part == 2 * PARTS / 3) {
        sandbox.cluster().kill(sandbox.cluster().leaderOf(orders, 0));
      }
    }
    sandbox.await("all decisions", () -> sandbox.readAll(orders).size() >= ORDERS);

    List<String> expected =
        IntStream.range(0, ORDERS)
            .mapToObj(i -> "order-" + i + (i % 10 != 0 && i % 4 != 0 ? " confirmed" : " rejected"))
            .sorted()
            .toList();
    assertThat(
            sandbox.readAll(orders).stream()
                .map(each -> each.key() + " " + each.value())
                .sorted()
                .toList())
        .isEqualTo(expected);
    assertThat(sandbox.readAll(ConsumerConfig.deadLetterTopic(stock, orders)))
        .extracting(ConsumerRecord::value)
        .containsOnly("maybe");
  }

  private int members(String group) {
    var groups = sandbox.client().admin().groups();
    return groups
        .describe(group)
        .thenApply(each -> each.members().size())
        .exceptionally(notYet -> 0)
        .join();
  }

  private Process startInstance(String... topics) throws IOException {
    List<String> command = new ArrayList<>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    command.addAll(List.of("-cp", System.getProperty("java.class.path"), getClass().getName()));
    command.add(sandbox.bootstrapServers());
    command.addAll(List.of(topics));
    var builder = new ProcessBuilder(command).redirectErrorStream(true);
    instances.add(builder.redirectOutput(ProcessBuilder.Redirect.DISCARD).start());
    return instances.get(instances.size() - 1);
  }
}
