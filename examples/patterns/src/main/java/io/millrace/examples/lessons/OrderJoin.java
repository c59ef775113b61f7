package io.millrace.examples.lessons;

import static io.millrace.client.serialization.Serdes.string;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.HandlerTransaction;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.client.view.TableView;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;

/**
 * An order service joins the replies of a payment and a stock service by order id, and answers
 * queries from a view of its decisions.
 */
@Command(name = "join", description = "Two topics are joined exactly once, and a view answers.")
public final class OrderJoin implements Example {

  static final int ORDERS = 1_000;

  enum Reply {
    YES,
    NO
  }

  record Result(int replies, long deadLetters, int decisions, long confirmed, long rejected) {}

  /** One instance of the order service. */
  static final class Service {

    private final String orders;
    private final TableView<String, String> view;

    /** The first reply of each order. It has no ack, so the next owner gets it after a crash. */
    private final Map<String, ConsumerRecord<String, Reply>> waiting = new HashMap<>();

    final Subscription subscription;

    Service(MillraceClient client, String payments, String stock, String orders) {
      this.orders = orders;
      view = client.tableView(orders, string(), string());

      var config = ConsumerConfig.builder(orders, payments, stock).ackMode(AckMode.MANUAL).build();
      Serde<Reply> reply = Serdes.scalar(Reply.class);
      subscription =
          client.subscribeTransactional(config, string(), reply, string(), string(), this::join);
    }

    private void join(ConsumerRecord<String, Reply> reply, HandlerTransaction<String, String> tx) {
      var earlier = waiting.put(reply.key(), reply);
      // A repeated reply acknowledges the earlier one too, and waits in its place.
      if (earlier != null && tx.ack(earlier) && !earlier.topic().equals(reply.topic())) {
        boolean confirmed = reply.value() == Reply.YES && earlier.value() == Reply.YES;
        tx.send(ProducerRecord.of(orders, reply.key(), confirmed ? "confirmed" : "rejected"));
        tx.ack(reply);
        waiting.remove(reply.key());
      }
    }

    /** Includes every decision that any instance has committed before this call. */
    String status(String order) {
      view.awaitCaughtUp(Duration.ofSeconds(30));
      String decision = view.get(order);
      return decision == null ? "pending" : decision;
    }
  }

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    String payments = sandbox.createTopic("payments", 4);
    String stock = sandbox.createTopic("stock", 4);
    String orders = sandbox.createTopic("orders", 4);
    var first = new Service(sandbox.client(), payments, stock, orders);
    var second = new Service(sandbox.client(), payments, stock, orders);

    sandbox.say("Sending the payments' replies, and one that is malformed");
    sandbox.produce(1, i -> ProducerRecord.of(payments, "order-7", "maybe"));
    sandbox.produce(
        ORDERS, i -> ProducerRecord.of(payments, "order-" + i, i % 10 == 0 ? "NO" : "YES"));
    sandbox.await("the dead letter", () -> deadLetters(first) + deadLetters(second) > 0);
    sandbox.say("Stopping one instance, which forgets the replies that it holds");
    first.subscription.close();
    sandbox.produce(ORDERS, i -> ProducerRecord.of(stock, "order-" + i, i % 4 == 0 ? "NO" : "YES"));
    sandbox.await("all decisions", () -> sandbox.readAll(orders).size() >= ORDERS);
    second.subscription.close();

    List<String> answers =
        IntStream.range(0, ORDERS).mapToObj(i -> second.status("order-" + i)).toList();
    return List.of(
        new Result(
            2 * ORDERS + 1,
            deadLetters(first) + deadLetters(second),
            sandbox.readAll(orders).size(),
            answers.stream().filter("confirmed"::equals).count(),
            answers.stream().filter("rejected"::equals).count()));
  }

  private static long deadLetters(Service service) {
    return service.subscription.stats().deadLetters();
  }
}
