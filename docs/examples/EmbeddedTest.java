import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.TypedHandler;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serde;
import io.millrace.embedded.EmbeddedCluster;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * What a test of an application does: three brokers in this JVM, a fault in the middle of the work,
 * and a check of what came out. Ends with an AssertionError if anything is missing.
 */
public class EmbeddedTest {

  private static final String TOPIC = "orders";
  private static final int ORDERS = 1_000;

  public static void main(String[] args) throws Exception {
    try (EmbeddedCluster cluster = EmbeddedCluster.start(EmbeddedCluster.Options.of(3));
        MillraceClient client = MillraceClient.connect(new ClientConfig(cluster.bootstrap()))) {
      client.admin().createTopic(TopicSpec.of(TOPIC, 1, 3)).get();

      Set<String> handled = ConcurrentHashMap.newKeySet();
      Consumer consumer =
          client.consumer(
              ConsumerConfig.of("billing", TOPIC),
              TypedHandler.of(
                  Serde.string(), Serde.string(), (customer, order, record) -> handled.add(order)));

      sendAndKillTheLeader(client, cluster);

      cluster.await("all orders handled", 30_000, () -> handled.size() == ORDERS);
      System.out.println(handled.size() + " orders handled; " + consumer.stats());
      consumer.close();
      if (!cluster.fatalErrors().isEmpty()) {
        throw new AssertionError("a broker gave up: " + cluster.fatalErrors());
      }
    }
  }

  private static void sendAndKillTheLeader(MillraceClient client, EmbeddedCluster cluster)
      throws Exception {
    List<CompletableFuture<Receipt>> receipts = new ArrayList<>();
    int killed = 0;
    try (Producer producer = client.producer(new ProducerConfig())) {
      for (int i = 0; i < ORDERS; i++) {
        if (i == ORDERS / 2) {
          killed = cluster.leaderOf(TOPIC, 0);
          cluster.kill(killed);
        }
        receipts.add(
            producer.send(
                ProducerRecord.of(
                    TOPIC, Serde.string(), "customer-" + i % 10, Serde.string(), "order-" + i)));
      }
      for (CompletableFuture<Receipt> receipt : receipts) {
        receipt.get(30, TimeUnit.SECONDS);
      }
    }
    System.out.println("broker " + killed + " was killed; every order has its receipt");
    cluster.start(killed);
  }
}
