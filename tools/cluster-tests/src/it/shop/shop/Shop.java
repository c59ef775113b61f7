package shop;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.JsonSerde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.Compression;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/** An application on the module path. Arguments: a broker's address, and the CA certificate. */
public class Shop {
  public record Order(String item, int count) {}

  public static void main(String[] args) {
    var config = ClientConfig.builder(List.of(args[0])).tls(Path.of(args[1]));
    var json = JsonSerde.of(Order.class);
    var lz4 = ProducerConfig.builder().compression(Compression.LZ4).build();
    try (var client = MillraceClient.connect(config.credentials("root", "p\u00e4ssword").build());
        var producer = client.producer(lz4, Serdes.string(), json);
        var reader = client.reader(Serdes.string(), json)) {
      client.admin().createTopic(TopicSpec.of("orders", 1, 1)).join();
      producer.send(ProducerRecord.of("orders", new Order("salt", 2))).join();
      reader.assignAll("orders");
      reader.poll(Duration.ofSeconds(60)).forEach(record -> System.out.println(record.value()));
    }
  }
}
