package io.millrace.cluster.upgrade;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import io.millrace.broker.credentials.TestTls;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.metrics.ClientMetrics;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.jdbc.IdempotentHandler;
import io.millrace.jdbc.JdbcMetrics;
import io.millrace.jdbc.Outbox;
import io.millrace.jdbc.VersionGuard;
import io.millrace.tools.CommandTree;
import io.millrace.tools.FreePorts;
import io.millrace.tools.RunningCluster;
import io.millrace.tools.TestTerminal;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.ConnectOptions;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.postgresql.ds.PGSimpleDataSource;

/** The names that scripts and dashboards read from a running cluster. See {@link Listing}. */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class ReleasedOutputIT {
  private static final Path SCRIPT = Path.of("src/test/resources/every-command.txt");

  /** The commands that print no JSON, so that the script need not run them. */
  private static final String SILENT =
      "completion|example|replica rebuild|broker (start|decommission)"
          + "|cluster (start|stop|pause|resume|remove|isolate|split|one-way|slow|heal)";

  /** The slow commands, whose own tests call {@link JsonFields#checkReleased}. */
  private static final String SLOW = "quickstart|torture";

  private static final Duration HOUR = Duration.ofHours(1);

  @RegisterExtension
  private static final RunningCluster cluster =
      new RunningCluster(3, "--secure", "--cluster-id=test");

  private static final PrometheusMeterRegistry application =
      new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
  private static final CompletableFuture<Void> finished = new CompletableFuture<>();
  private static ClusterHome home;
  private static Properties credentials;
  private static MillraceClient client;

  /** Gives every list an element: a member, lag, leases, dead letters and an open transaction. */
  @BeforeAll
  static void startApplications() throws Exception {
    home = new ClusterHome(cluster.home());
    credentials = ConnectOptions.readCredentials(home.adminCredentials());
    client = MillraceClient.connect(credentials);
    var metrics = new ClientMetrics(application, "shop");
    var admin = client.admin();
    admin.createTopic(TopicSpec.builder("orders").retention(Duration.ofDays(1)).build()).get();
    admin.createTopic(TopicSpec.builder("invoices").build()).get();
    var producer = metrics.producer(client.producer(Serdes.string(), Serdes.string()));
    for (String key : List.of("a", "b", "c")) {
      producer.send(ProducerRecord.of("orders", key, "handled")).get();
    }

    var config = ConsumerConfig.builder("billing", "orders").observer(metrics).build();
    var subscription = client.subscribe(config, record -> {});
    metrics.monitor(subscription);
    await().until(() -> subscription.stats().handled() == 3 && subscription.stats().commits() > 0);
    subscription.pause();
    producer.send(ProducerRecord.of("orders", "d", "lag").withDelay(HOUR)).get();

    var blocking = QueueSpec.builder("mailer", "orders").ordered(true).blockKeyOnFailure(true);
    List<QueueRecord<byte[], byte[]>> jobs = leaseThree(blocking);
    jobs.get(0).retry().get();
    jobs.get(1).retry().get();
    for (var job : leaseThree(QueueSpec.builder("letters", "orders"))) {
      job.reject("invalid").get();
    }
    await().until(() -> admin.queues().describe("letters").get().counts().deadLettered() == 3);

    var limit = ProducerConfig.builder().transactionTimeout(Duration.ofMinutes(15)).build();
    var writer = client.transactionalProducer("open", limit, Serdes.string(), Serdes.string());
    var stored = new CompletableFuture<Void>();
    writer.transact(tx -> tx.send(ProducerRecord.of("invoices", "committed")));
    CompletableFuture.runAsync(
        () ->
            writer.transact(
                tx -> {
                  tx.send(ProducerRecord.of("invoices", "open")).join();
                  stored.complete(null);
                  finished.join();
                }),
        task -> new Thread(task).start());
    stored.get();
  }

  private static List<QueueRecord<byte[], byte[]>> leaseThree(QueueSpec.Builder builder) {
    QueueSpec queue = builder.lease(HOUR).maxAttempts(1).build();
    client.admin().declareQueue(queue).join();
    var worker = client.queueConsumer(QueueConsumerConfig.builder(queue.name()).build());
    List<QueueRecord<byte[], byte[]>> jobs = new ArrayList<>();
    while (jobs.size() < 3) {
      jobs.addAll(worker.poll(HOUR));
    }
    return jobs;
  }

  @AfterAll
  static void stopApplications() {
    finished.complete(null);
    client.close(Duration.ZERO);
  }

  @Test
  @Order(1)
  void metrics() throws Exception {
    var jdbc = new JdbcMetrics(application);
    var unreachable = new PGSimpleDataSource();
    unreachable.setUrl("jdbc:postgresql://127.0.0.1:" + FreePorts.find(1) + "/none");
    var once = new IdempotentHandler("once", HOUR);
    var guard = new VersionGuard("guard");
    jdbc.monitor(new Outbox(unreachable), "outbox");
    jdbc.monitor(once);
    jdbc.monitor(guard);
    try (var socket = new Socket("127.0.0.1", cluster.basePort())) {
      socket.getOutputStream().write("The broker closes this connection.".getBytes(UTF_8));
      socket.getInputStream().readAllBytes();
    }

    // The brokers sample their gauges, so those of the group and the queues appear a little later.
    await()
        .pollInterval(Duration.ofSeconds(1))
        .untilAsserted(
            () -> {
              List<Feature> features = MetricNames.in(application.scrape() + scrapeBrokers());
              Listing.check("metrics", features);
              assertThat(MetricNames.documented())
                  .as("this test must make every documented metric appear")
                  .allMatch(name -> features.stream().map(Feature::name).anyMatch(name::equals));
            });
  }

  private static String scrapeBrokers() throws Exception {
    var tls = TestTls.context(Path.of(credentials.getProperty("tls.trust")), null);
    var http = HttpClient.newBuilder().sslContext(tls).build();
    String login = credentials.get("auth.user") + ":" + credentials.get("auth.password");
    String basic = "Basic " + Base64.getEncoder().encodeToString(login.getBytes(UTF_8));
    var text = new StringBuilder();
    for (int port = cluster.basePort() + 100; port < cluster.basePort() + 103; port++) {
      var request = HttpRequest.newBuilder(URI.create("https://127.0.0.1:" + port + "/metrics"));
      request.header("Authorization", basic);
      text.append(http.send(request.build(), HttpResponse.BodyHandlers.ofString()).body());
    }
    return text.toString();
  }

  /** Runs last, because the script stops the cluster. */
  @Test
  @Order(2)
  void jsonFields() throws Exception {
    Set<String> missing = new TreeSet<>();
    CommandTree.COMMANDS.stream()
        .filter(command -> command.subcommands().isEmpty())
        .forEach(command -> missing.add(CommandTree.nameOf(command)));
    List<String> commands = List.copyOf(missing);
    missing.removeIf(command -> command.matches(SILENT) || command.matches(SLOW));
    List<Feature> fields = new ArrayList<>();
    for (String line : Files.readAllLines(SCRIPT)) {
      if (!line.startsWith("#")) {
        String typed = line.replaceFirst("^! ", "");
        TestTerminal.Finished result = run(typed);
        assertThat(result.exitCode())
            .as("%s%n%s", line, result)
            .isEqualTo(line.startsWith("!") ? 1 : 0);
        String command =
            commands.stream()
                .filter(name -> (typed + " ").startsWith(name + " "))
                .findAny()
                .orElseThrow();
        missing.remove(command);
        fields.addAll(JsonFields.of(command, result.out()));
      }
    }
    assertThat(missing).as("the commands that %s must run too", SCRIPT).isEmpty();
    // These show the entries of the log as they are stored.
    fields.removeIf(field -> field.name().startsWith("log dump .content."));
    Listing.check("json", fields);
  }

  private static TestTerminal.Finished run(String line) throws IOException {
    String[] commandAndInput = (line + " < ").split(" < ", -1);
    List<String> arguments = new ArrayList<>(List.of("--output", "json"));
    for (String word : commandAndInput[0].split(" ")) {
      switch (word) {
        case "{port}" -> arguments.add(String.valueOf(FreePorts.find(3)));
        case "{kafka}" -> arguments.addAll(kafkaOptions());
        default -> arguments.add(word.replace("{home}", cluster.home().toString()));
      }
    }
    return cluster.terminal().runWith(commandAndInput[1] + "\n", arguments.toArray(String[]::new));
  }

  /** Lets the cluster's own Kafka listener stand in for Kafka. */
  private static List<String> kafkaOptions() throws IOException {
    return Files.readAllLines(home.securityDirectory().resolve(ClusterHome.KAFKA_FILE)).stream()
        .map(line -> ("--kafka-property=" + line).replace("-property=bootstrap.servers", ""))
        .toList();
  }
}
