import java.util.Map;
import java.util.concurrent.Semaphore;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ShareKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultShareConsumerFactory;

/** Spring Kafka's share listener with two consumers. It prints as many records as its argument. */
@EnableKafka
public class SpringWorker {
  static final Semaphore RECEIVED = new Semaphore(0);

  public static void main(String[] args) throws Exception {
    try (var context = new AnnotationConfigApplicationContext(SpringWorker.class)) {
      RECEIVED.acquire(Integer.parseInt(args[0]));
    }
  }

  @Bean
  static ShareKafkaListenerContainerFactory<String, String> shareFactory() {
    Map<String, Object> config = Map.of("bootstrap.servers", System.getenv("BOOTSTRAP"));
    return new ShareKafkaListenerContainerFactory<>(
        new DefaultShareConsumerFactory<>(config, StringDeserializer::new, StringDeserializer::new));
  }

  // Unless the factory is named, Spring builds an ordinary listener, and rejects every record.
  @KafkaListener(
      topics = "${NAME}", groupId = "${NAME}", concurrency = "2", containerFactory = "shareFactory")
  public void receive(ConsumerRecord<String, String> record) {
    System.out.println(record.key() + ":" + record.value());
    RECEIVED.release();
  }
}
