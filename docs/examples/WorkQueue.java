import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueHandler;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;

/**
 * Runs two queues over one topic. A handler mails every order, with one retry and one delayed
 * reminder. A poll loop audits only the new orders.
 */
public class WorkQueue {

  private static final Serde<String> TEXT = Serdes.string();

  public static void main(String[] args) throws Exception {
    String topic = "orders-" + System.currentTimeMillis();
    String[] brokers = args.length > 0 ? args : new String[] {"127.0.0.1:19801"};
    try (MillraceClient client = MillraceClient.connect(brokers)) {
      client.admin().createTopic(TopicSpec.builder(topic).partitions(1).build()).get();
      QueueAdmin queues = client.admin().queues();
      queues.create(QueueSpec.of("mail-" + topic, topic)).get();
      queues
          .create(QueueSpec.builder("audit-" + topic, topic).filterKey("order.*.created").build())
          .get();

      try (Producer<String, String> producer = client.producer(TEXT, TEXT)) {
        producer.send(ProducerRecord.of(topic, "order.7.created", "confirmation"));
        producer.send(
            ProducerRecord.of(topic, "order.7.unpaid", "reminder")
                .withDelay(Duration.ofSeconds(2)));
      }
      mail(client, "mail-" + topic);
      audit(client, "audit-" + topic);
    }
  }

  private static void mail(MillraceClient client, String queue) throws InterruptedException {
    CountDownLatch sent = new CountDownLatch(2);
    QueueHandler<String, String> handler =
        job -> {
          if (job.value().equals("confirmation") && job.deliveryCount() == 1) {
            throw new IOException("the mail server is busy");
          }
          System.out.println("sent the " + job.value() + " on attempt " + job.deliveryCount());
          sent.countDown();
        };
    QueueConsumerConfig config = QueueConsumerConfig.builder(queue).workers(4).build();
    try (QueueSubscription subscription = client.subscribeQueue(config, TEXT, TEXT, handler)) {
      sent.await();
    }
  }

  private static void audit(MillraceClient client, String queue) {
    QueueConsumerConfig config = QueueConsumerConfig.builder(queue).prefetch(100).build();
    try (QueueConsumer<String, String> consumer = client.queueConsumer(config, TEXT, TEXT)) {
      for (QueueRecord<String, String> job : consumer.poll(Duration.ofSeconds(30))) {
        job.ack().join(); // The record is now certain not to be delivered again.
        System.out.println("audited " + job.key());
      }
    }
  }
}
