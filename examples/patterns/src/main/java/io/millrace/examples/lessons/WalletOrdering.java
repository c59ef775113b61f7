package io.millrace.examples.lessons;

import static io.millrace.client.serialization.Serdes.string;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.Ordering;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;

/**
 * Every withdrawal follows the deposit that pays for it. The log keeps that order, but parallel
 * workers break it unless they take the events of each wallet one at a time.
 */
@Command(name = "wallet-ordering", description = "One worker, eight unordered, and eight by key.")
public final class WalletOrdering implements Example {

  static final int EVENTS = 480;
  private static final int WALLETS = 16;

  record Result(String workers, int events, int inversions, int declined, long eventsPerSecond) {}

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    String topic = sandbox.createTopic("wallets", 1);
    sandbox.produce(
        EVENTS,
        i -> ProducerRecord.of(topic, "wallet-" + i / 2 % WALLETS, i % 2 == 0 ? "+10" : "-10"));
    return List.of(
        consume(sandbox, topic, "one", 1, Ordering.PARTITION),
        consume(sandbox, topic, "eight, unordered", 8, Ordering.NONE),
        consume(sandbox, topic, "eight, by key", 8, Ordering.KEY));
  }

  private Result consume(
      Sandbox sandbox, String topic, String variant, int workers, Ordering ordering)
      throws Exception {
    sandbox.say("Workers: %s", variant);
    Ledger ledger = new Ledger();
    RecordHandler<String, String> handler =
        event -> {
          int amount = Integer.parseInt(event.value());
          Thread.sleep(amount > 0 ? 8 : 1); // A deposit needs a call to the bank.
          ledger.apply(event.key(), event.offset(), amount);
        };
    ConsumerConfig config =
        ConsumerConfig.builder(sandbox.uniqueName("ledger"), topic)
            .workers(workers)
            .ordering(ordering)
            .build();

    try (Subscription subscription =
        sandbox.client().subscribe(config, string(), string(), handler)) {
      sandbox.await("the partition", () -> !subscription.assignment().isEmpty());
      long start = System.nanoTime();
      sandbox.await("all events", () -> subscription.stats().handled() >= EVENTS);
      return ledger.result(variant, System.nanoTime() - start);
    }
  }

  /** The lock prevents lost updates, but it cannot restore the order. */
  private static final class Ledger {
    private final Map<String, Integer> balances = new HashMap<>();
    private final Map<String, Long> highestOffsets = new HashMap<>();
    private int events;
    private int inversions;
    private int declined;

    synchronized void apply(String wallet, long offset, int amount) {
      events++;
      if (offset < highestOffsets.merge(wallet, offset, Math::max)) {
        inversions++;
      }
      int balance = balances.getOrDefault(wallet, 0) + amount;
      if (balance < 0) {
        declined++;
      } else {
        balances.put(wallet, balance);
      }
    }

    synchronized Result result(String variant, long nanos) {
      return new Result(variant, events, inversions, declined, Math.round(events * 1e9 / nanos));
    }
  }
}
