package io.millrace.examples.lessons;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import picocli.CommandLine.Command;

/**
 * Billing and shipping run two instances each, and each service must process every order once. The
 * members of one consumer group compete for records, whereas every group receives all records.
 */
@Command(name = "fan-out", description = "Competing consumers against fan-out.")
public final class FanOut implements Example {

  private static final int ORDERS = 100;
  private static final int PARTITIONS = 4;

  record Result(String groups, int orders, long billed, long shipped, List<Long> perInstance) {}

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    return List.of(
        deliver(sandbox, "one for all", List.of("shop", "shop", "shop", "shop")),
        deliver(sandbox, "one per instance", List.of("bill-1", "bill-2", "ship-1", "ship-2")),
        deliver(sandbox, "one per service", List.of("bill", "bill", "ship", "ship")));
  }

  /** Starts an instance for each group name: two of billing, followed by two of shipping. */
  private Result deliver(Sandbox sandbox, String variant, List<String> groups) throws Exception {
    String topic = sandbox.createTopic("orders", PARTITIONS);
    sandbox.say("Starting four instances in the consumer groups %s", groups);
    List<Subscription> instances = new ArrayList<>();
    for (String group : groups) {
      ConsumerConfig config = ConsumerConfig.builder(topic + "-" + group, topic).build();
      instances.add(sandbox.client().subscribe(config, order -> {}));
    }
    List<Integer> shares =
        groups.stream().map(group -> PARTITIONS / Collections.frequency(groups, group)).toList();
    sandbox.await(
        "each group to divide the partitions",
        () -> instances.stream().map(each -> each.assignment().size()).toList().equals(shares));

    sandbox.produce(ORDERS, i -> ProducerRecord.of(topic, "customer-" + i, "order-" + i));
    long deliveries = ORDERS * groups.stream().distinct().count();
    sandbox.await("all orders", () -> handled(instances) >= deliveries);
    instances.forEach(Subscription::close);

    return new Result(
        variant,
        ORDERS,
        handled(instances.subList(0, 2)),
        handled(instances.subList(2, 4)),
        instances.stream().map(each -> each.stats().handled()).toList());
  }

  private static long handled(List<Subscription> instances) {
    return instances.stream().mapToLong(each -> each.stats().handled()).sum();
  }
}
