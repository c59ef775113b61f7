import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.EmbeddedCluster;
import java.net.HttpURLConnection;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Uses the Kafka listener, RocksDB and the HTTP port from the published jars. */
public class OptionalParts {
  public static void main(String[] args) throws Exception {
    try (var cluster = EmbeddedCluster.builder().brokers(1).kafka().http().start();
        var client = MillraceClient.connect(cluster.bootstrapServers())) {
      Map<String, Object> settings = Map.of("bootstrap.servers", cluster.kafkaBootstrapServers());
      try (var kafka =
          new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
        kafka.send(new ProducerRecord<>("orders", "key", "from Kafka")).get();
      }

      client
          .admin()
          .queues()
          .create(QueueSpec.builder("jobs", "orders").ordered(true).build())
          .get();
      var config = QueueConsumerConfig.builder("jobs").build();
      try (var jobs = client.queueConsumer(config, Serdes.string(), Serdes.string())) {
        jobs.poll(Duration.ofSeconds(60))
            .forEach(job -> System.out.println("received " + job.value()));
      }

      var statuses = new StringBuilder("HTTP");
      for (String path :
          List.of("/metrics", "/", "/api/cluster", "/console/uplot.js", "/console/preact.js")) {
        var http =
            (HttpURLConnection)
                URI.create(cluster.httpUrl(1)).resolve(path).toURL().openConnection();
        statuses.append(" ").append(http.getResponseCode());
      }
      System.out.println(statuses);
    }
  }
}
