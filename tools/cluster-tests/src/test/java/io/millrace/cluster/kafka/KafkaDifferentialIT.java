package io.millrace.cluster.kafka;

import static io.millrace.cluster.kafka.KafkaMessages.commit;
import static io.millrace.cluster.kafka.KafkaMessages.create;
import static io.millrace.cluster.kafka.KafkaMessages.deleteOffset;
import static io.millrace.cluster.kafka.KafkaMessages.deleteRecords;
import static io.millrace.cluster.kafka.KafkaMessages.fetchOffsets;
import static io.millrace.cluster.kafka.KafkaMessages.grow;
import static io.millrace.cluster.kafka.KafkaMessages.listOffsets;
import static io.millrace.cluster.kafka.KafkaMessages.metadata;
import static io.millrace.cluster.kafka.KafkaMessages.produce;
import static io.millrace.cluster.kafka.KafkaMessages.topic;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.config.HostPort;
import io.millrace.cluster.kafka.KafkaMessages.Row;
import io.millrace.embedded.ClusterFixture;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.apache.kafka.common.message.ApiVersionsRequestData;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestPartition;
import org.apache.kafka.common.protocol.ApiMessage;
import org.assertj.core.api.AutoCloseableSoftAssertions;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Sends the same requests to a node of Apache Kafka and to Millrace. The responses must be equal,
 * apart from the {@link #differences}. Run install.sh in broker-server/kafka/compat first.
 *
 * <p>{@code -Dmillrace.seed=N} repeats a sequence, and {@code -Dmillrace.sequences=N} runs more.
 */
@Tag("compat")
class KafkaDifferentialIT {

  private static final Path PAGE = Path.of("../../docs/guides/kafka.md");
  private static final int REQUESTS = 150;

  private static Process node;
  private static ClusterFixture cluster;
  private static KafkaPeer kafka;
  private static KafkaPeer millrace;
  private static KafkaTransactionScript kafkaTransactions;
  private static KafkaTransactionScript millraceTransactions;

  @BeforeAll
  static void start() throws Exception {
    node =
        new ProcessBuilder("../../broker-server/kafka/compat/run.sh", "serve")
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    cluster = ClusterFixture.builder().brokers(1).kafka().start();
    ApiVersionsResponseData versions;
    try (var socket = new KafkaSocket(cluster, 1)) {
      versions = (ApiVersionsResponseData) socket.call(new ApiVersionsRequestData(), 0).data();
    }
    millrace = new KafkaPeer(cluster.broker(1).kafkaAddress().port(), versions);
    kafka = new KafkaPeer(HostPort.parse(node.inputReader().readLine()).port(), versions);
    kafkaTransactions = new KafkaTransactionScript(kafka);
    millraceTransactions = new KafkaTransactionScript(millrace);
  }

  @AfterAll
  static void stop() throws Exception {
    kafkaTransactions.close();
    millraceTransactions.close();
    node.getOutputStream().close();
    node.waitFor();
    kafka.close();
    millrace.close();
    cluster.close();
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  static LongStream seeds() {
    Long seed = Long.getLong("millrace.seed");
    return seed == null
        ? LongStream.range(0, Long.getLong("millrace.sequences", 30))
        : LongStream.of(seed);
  }

  @ParameterizedTest(name = "seed {0}")
  @MethodSource("seeds")
  void respondsAsKafkaDoes(long seed) throws Exception {
    var script = new KafkaScript(seed);
    List<ApiMessage> requests = new ArrayList<>(script.setUp());
    Stream.generate(script::next).limit(REQUESTS).forEach(requests::add);
    try (var softly = new AutoCloseableSoftAssertions()) {
      for (ApiMessage request : requests) {
        String expected = kafka.respond(request);
        softly
            .assertThat(millrace.respond(request))
            .as("seed %d: %.700s", seed, request)
            .isEqualTo(expected);
      }
    } finally {
      kafka.respond(script.tearDown());
      millrace.respond(script.tearDown());
    }
  }

  @ParameterizedTest(name = "{0}")
  @MethodSource("io.millrace.cluster.kafka.KafkaTransactionScript#cases")
  void transactsAsKafkaDoes(KafkaTransactionScript.Case test) {
    String inKafka = kafkaTransactions.run(test);
    String inMillrace = millraceTransactions.run(test);
    if (test.difference().isPresent()) {
      assertThat(inMillrace).as("%s", test).isNotEqualTo(inKafka);
      assertThat(PAGE).content().contains("| " + test.difference().get() + " |");
    } else {
      assertThat(inMillrace).as("%s", test).isEqualTo(inKafka);
    }
  }

  static Stream<Arguments> groupMatrix() {
    return KafkaGroupMatrix.KINDS.keySet().stream()
        .sorted()
        .flatMap(
            kind ->
                KafkaGroupMatrix.REQUESTS.keySet().stream()
                    .sorted()
                    .map(request -> Arguments.of(request, kind)));
  }

  /** Tools list all groups, and then ask about each, whatever its kind. */
  @ParameterizedTest(name = "{0} of {1}")
  @MethodSource("groupMatrix")
  void answersForEveryKindOfGroupAsKafkaDoes(String request, String kind) throws Exception {
    assertThat(KafkaGroupMatrix.errors(millrace, kind, request))
        .isEqualTo(KafkaGroupMatrix.errors(kafka, kind, request));
  }

  /** Each has its title in the documentation, and requests whose last response shows it. */
  static Stream<Arguments> differences() {
    long now = System.currentTimeMillis();
    return Stream.of(
        difference(
            "Unclean leader election",
            t -> List.of(create(t, "unclean.leader.election.enable", "true"))),
        difference("No cleanup policy", t -> List.of(create(t, "cleanup.policy", ""))),
        difference("Small segments", t -> List.of(create(t, "segment.bytes", "100000"))),
        difference(
            "Many partitions",
            t -> List.of(create(topic(t, 1001, 1, Map.of())).setValidateOnly(true))),
        difference(
            "Similar topic names",
            t ->
                List.of(
                    create(topic(t + ".a", 1, 1, Map.of())),
                    create(topic(t + "_a", 1, 1, Map.of())))),
        difference("Kafka's internal topics", t -> List.of(metadata("__consumer_offsets", false))),
        difference(
            "Growing a compacted topic",
            t ->
                List.of(
                    create(t, "cleanup.policy", "compact"),
                    produce(t, new Row(now, "k", 1)),
                    grow(t, 2, null))),
        difference(
            "Defaults of a topic",
            t ->
                List.of(
                    create(t, "flush.messages", "1"),
                    produce(t, new Row(now + 7_200_000, null, 1)))),
        difference(
            "Large records",
            t ->
                List.of(
                    create(t, "max.message.bytes", "50000000"),
                    produce(t, new Row(now, null, 17 << 20)))),
        difference(
            "Committing -1",
            t ->
                List.of(
                    create(t, "flush.messages", "1"), commit(t, t, 0, -1), fetchOffsets(t, null))),
        difference(
            "Rejected commits",
            t ->
                List.of(
                    create(t, "flush.messages", "1"),
                    commit(
                        t,
                        t,
                        new OffsetCommitRequestPartition().setCommittedMetadata("x".repeat(4097))),
                    deleteOffset(t, t, 0))),
        difference(
            "Largest timestamp",
            t ->
                List.of(
                    create(t, "flush.messages", "1"),
                    produce(t, new Row(now - 600_000, null, 1)),
                    produce(t, new Row(now - 700_000, null, 1)),
                    deleteRecords(t, 0, 1),
                    listOffsets(t, 0, -3))),
        difference(
            "Group ids",
            t -> List.of(create(t, "flush.messages", "1"), commit("x".repeat(513), t, 0, 0))));
  }

  private static Arguments difference(String title, Function<String, List<ApiMessage>> requests) {
    return Arguments.of(title, requests.apply("t" + UUID.randomUUID()));
  }

  @ParameterizedTest(name = "{0}")
  @MethodSource("differences")
  void knownDifferenceExistsAndIsDocumented(String title, List<ApiMessage> requests)
      throws Exception {
    for (ApiMessage request : requests.subList(0, requests.size() - 1)) {
      assertThat(millrace.respond(request)).isEqualTo(kafka.respond(request));
    }
    ApiMessage last = requests.get(requests.size() - 1);
    assertThat(millrace.respond(last)).isNotEqualTo(kafka.respond(last));
    assertThat(PAGE).content().contains("\n| " + title + " |");
  }
}
