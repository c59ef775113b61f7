import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.util.backoff.FixedBackOff;

/**
 * Copies a topic with a transactional Spring listener, for exactly_once in scenarios.sh. The
 * listener has two group members, and sometimes throws after its copy is stored.
 */
@EnableKafka
public class SpringCopier {
  static final String NAME = System.getenv("NAME");
  static final DefaultKafkaProducerFactory<String, String> PRODUCERS =
      new DefaultKafkaProducerFactory<>(
          Map.of(
              "bootstrap.servers",
              SpringClient.SERVERS,
              "transactional.id",
              NAME + "-",
              "transaction.timeout.ms",
              20_000,
              "linger.ms",
              0),
          StringSerializer::new,
          StringSerializer::new);

  final KafkaTemplate<String, String> template = new KafkaTemplate<>(PRODUCERS);
  final AtomicInteger calls = new AtomicInteger();

  public static void main(String[] args) {
    new AnnotationConfigApplicationContext(SpringCopier.class);
  }

  @Bean
  static ConcurrentKafkaListenerContainerFactory<String, String> kafkaListenerContainerFactory() {
    Map<String, Object> config = new HashMap<>(Map.of("isolation.level", "read_committed"));
    if (System.getenv("PROTOCOL").equals("classic")) {
      config.put("session.timeout.ms", 10_000); // Otherwise, it is a config of the group.
    }
    var factory = SpringClient.listeners(config);
    factory
        .getContainerProperties()
        .setKafkaAwareTransactionManager(new KafkaTransactionManager<>(PRODUCERS));
    // By default, Spring skips a record after ten failures.
    factory.setAfterRollbackProcessor(
        new DefaultAfterRollbackProcessor<>(new FixedBackOff(0, FixedBackOff.UNLIMITED_ATTEMPTS)));
    return factory;
  }

  @KafkaListener(topics = "${NAME}", groupId = "${NAME}", concurrency = "2")
  public void copy(ConsumerRecord<String, String> record) {
    template.send(NAME + "-out", record.key(), record.value()).join();
    if (Crash.isRequested()) {
      Crash.now();
    }
    if (calls.incrementAndGet() % 50 == 0) {
      throw new IllegalStateException("Planned failure at " + record.value());
    }
  }
}
