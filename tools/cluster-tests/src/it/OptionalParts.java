import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.EmbeddedCluster;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Uses the Kafka listener, a queue index, the HTTP port, TLS and SCRAM from the published jars. */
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
    logIn(Path.of(args[0]));
  }

  private static void logIn(Path certificates) throws Exception {
    String password = "p\u00e4ssword"; // Needs the SASLprep service.
    var builder =
        EmbeddedCluster.builder()
            .admin("root", password)
            .setting("tls.certificate", certificates.resolve("server.pem"))
            .setting("tls.key", certificates.resolve("server.key"));
    try (var cluster = builder.brokers(1).start()) {
      var config = ClientConfig.builder(cluster.bootstrap()).tls(certificates.resolve("ca.pem"));
      try (var client = MillraceClient.connect(config.credentials("root", password).build())) {
        var users = client.admin().security().listUsers().get();
        System.out.println("logged in as " + users.get(0).name());
      }
    }
  }
}
