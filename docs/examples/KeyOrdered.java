import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.TypedHandler;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serde;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Many workers, each customer's orders in their order: 3 partitions, 32 workers, 1,000 orders of
 * 100 customers, each of which takes 20 ms. One after the other that would be 20 seconds.
 */
public class KeyOrdered {

  private static final String TOPIC = "key-ordered-orders";
  private static final int CUSTOMERS = 100;
  private static final int ORDERS = 1_000;

  public static void main(String[] args) throws Exception {
    String[] brokers = args.length > 0 ? args : new String[] {"127.0.0.1:19801"};
    try (MillraceClient client = MillraceClient.connect(brokers)) {
      client.awaitConnected(30_000);
      makeTopic(client.admin());
      String run = Long.toString(System.currentTimeMillis());
      send(client, run);

      Map<String, Integer> last = new ConcurrentHashMap<>();
      AtomicInteger outOfOrder = new AtomicInteger();
      CountDownLatch handled = new CountDownLatch(ORDERS);
      long start = System.nanoTime();
      Consumer consumer =
          client.consumer(
              ConsumerConfig.of("key-ordered-" + run, TOPIC).withWorkers(32),
              TypedHandler.of(
                  Serde.string(),
                  Serde.string(),
                  (customer, order, record) -> {
                    if (!order.startsWith(run)) {
                      return; // of an earlier run of this program
                    }
                    int number = Integer.parseInt(order.substring(order.indexOf(' ') + 1));
                    Integer before = last.put(customer, number);
                    if (before != null && before > number) {
                      outOfOrder.incrementAndGet();
                    }
                    Thread.sleep(20);
                    handled.countDown();
                  }));
      handled.await();
      System.out.printf(
          "%d orders handled in %.1f s, %d out of order%n",
          ORDERS, (System.nanoTime() - start) / 1e9, outOfOrder.get());
      System.out.println(consumer.health());
      consumer.close();
    }
  }

  private static void makeTopic(Admin admin) throws Exception {
    if (!admin.listTopics().get().contains(TOPIC)) {
      admin.createTopic(TopicSpec.of(TOPIC, 3, 3)).get();
    }
  }

  private static void send(MillraceClient client, String run) {
    try (Producer producer = client.producer(new ProducerConfig())) {
      for (int i = 0; i < ORDERS; i++) {
        producer.send(
            ProducerRecord.of(
                TOPIC, Serde.string(), "customer-" + i % CUSTOMERS, Serde.string(), run + " " + i));
      }
    }
  }
}
