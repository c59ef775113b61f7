import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Processes each customer's orders in sequence, with 32 workers on 3 partitions. The 1,000 orders
 * take 20 ms each, so a single thread would need 20 seconds.
 */
public class KeyOrdered {

  private static final int CUSTOMERS = 100;
  private static final int ORDERS = 1_000;

  public static void main(String[] args) throws Exception {
    String topic = "orders-" + System.currentTimeMillis();
    String[] brokers = args.length > 0 ? args : new String[] {"127.0.0.1:19801"};
    try (MillraceClient client = MillraceClient.connect(brokers)) {
      client.admin().createTopic(TopicSpec.of(topic, 3, 3)).get();
      try (Producer<String, String> producer = client.producer(Serdes.string(), Serdes.string())) {
        for (int i = 0; i < ORDERS; i++) {
          producer.send(ProducerRecord.of(topic, "customer-" + i % CUSTOMERS, Integer.toString(i)));
        }
      }

      Map<String, Integer> lastOrder = new ConcurrentHashMap<>();
      AtomicInteger outOfOrder = new AtomicInteger();
      CountDownLatch remaining = new CountDownLatch(ORDERS);
      RecordHandler<String, String> handler =
          record -> {
            int order = Integer.parseInt(record.value());
            Integer previous = lastOrder.put(record.key(), order);
            if (previous != null && previous > order) {
              outOfOrder.incrementAndGet();
            }
            Thread.sleep(20);
            remaining.countDown();
          };

      long start = System.nanoTime();
      ConsumerConfig config = ConsumerConfig.builder("key-ordered", topic).workers(32).build();
      try (Subscription subscription =
          client.subscribe(config, Serdes.string(), Serdes.string(), handler)) {
        remaining.await();
        System.out.printf(
            "%d orders handled in %.1f s, %d out of order%n",
            ORDERS, (System.nanoTime() - start) / 1e9, outOfOrder.get());
        System.out.println(subscription.health());
      }
    }
  }
}
