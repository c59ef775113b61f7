import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** kafka-clients as a client for round_trip in scenarios.sh. */
class JavaClient {
  static final String SERVERS = System.getenv("BOOTSTRAP");
  static final String NAME = System.getenv("NAME");

  public static void main(String[] args) throws Exception {
    if (args[0].equals("produce")) {
      produce();
    } else {
      consume(Integer.parseInt(args[1]));
    }
  }

  static void produce() throws Exception {
    Map<String, Object> config = Map.of("bootstrap.servers", SERVERS);
    try (var producer =
        new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      var lines = new String(System.in.readAllBytes()).lines().map(line -> line.split(":"));
      var records = lines.map(pair -> new ProducerRecord<>(NAME, pair[0], pair[1]));
      for (var ack : records.map(producer::send).toList()) {
        ack.get();
      }
    }
  }

  static void consume(int count) {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers", SERVERS,
            "group.id", NAME,
            "group.protocol", System.getenv("PROTOCOL"),
            "auto.offset.reset", "earliest");
    try (var consumer =
        new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(NAME));
      while (count > 0) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          System.out.println(record.key() + ":" + record.value());
          count--;
        }
      }
    }
  }
}
