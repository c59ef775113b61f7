import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;

/** Spring Kafka as a client for round_trip in scenarios.sh. The listener has two group members. */
@EnableKafka
public class SpringClient {
  static final String SERVERS = System.getenv("BOOTSTRAP");
  static final Semaphore RECEIVED = new Semaphore(0);

  public static void main(String[] args) throws Exception {
    if (args[0].equals("produce")) {
      produce();
      return;
    }
    try (var context = new AnnotationConfigApplicationContext(SpringClient.class)) {
      RECEIVED.acquire(Integer.parseInt(args[1]));
    }
  }

  static void produce() throws Exception {
    Map<String, Object> config = Map.of("bootstrap.servers", SERVERS);
    var factory =
        new DefaultKafkaProducerFactory<>(config, new StringSerializer(), new StringSerializer());
    var template = new KafkaTemplate<>(factory);
    var lines = new String(System.in.readAllBytes()).lines().map(line -> line.split(":"));
    var acks = lines.map(pair -> template.send(System.getenv("NAME"), pair[0], pair[1])).toList();
    acks.forEach(CompletableFuture::join);
    factory.destroy();
  }

  @Bean
  static ConcurrentKafkaListenerContainerFactory<String, String> kafkaListenerContainerFactory() {
    return listeners(Map.of());
  }

  static ConcurrentKafkaListenerContainerFactory<String, String> listeners(Map<String, ?> more) {
    Map<String, Object> config = new HashMap<>(more);
    config.putAll(Map.of("bootstrap.servers", SERVERS, "auto.offset.reset", "earliest"));
    config.put("group.protocol", System.getenv("PROTOCOL"));
    var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
    factory.setConsumerFactory(
        new DefaultKafkaConsumerFactory<>(
            config, StringDeserializer::new, StringDeserializer::new));
    return factory;
  }

  @KafkaListener(topics = "${NAME}", groupId = "${NAME}", concurrency = "2")
  public void receive(ConsumerRecord<String, String> record) {
    System.out.println(record.key() + ":" + record.value());
    RECEIVED.release();
  }
}
