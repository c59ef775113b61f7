package io.millrace.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.ClientSettings;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.Compression;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/** Invalid settings are rejected with a message that gives the value and the limit. */
class ConfigTest {

  private static String[] names(int count) {
    return IntStream.range(0, count).mapToObj(i -> "t" + i).toArray(String[]::new);
  }

  private static Arguments rejected(ThrowingCallable call, String... texts) {
    return Arguments.of(call, List.of(texts));
  }

  static Stream<Arguments> badSettings() {
    return Stream.of(
        rejected(() -> ClientConfig.of(List.of()), "bootstrap", "host:port"),
        rejected(() -> ClientConfig.builder("localhost:1").clientId(" ").build(), "clientId"),
        rejected(
            () -> ClientConfig.builder("localhost:1").requestTimeout(Duration.ZERO).build(),
            "requestTimeout is 0",
            "1 to 2147483647 ms"),
        rejected(
            () ->
                ClientConfig.builder("localhost:1")
                    .reconnectBackoffMax(Duration.ofMillis(10))
                    .build(),
            "reconnectBackoffMax is 10"),
        rejected(
            () -> ClientConfig.builder("localhost:1").maxFrameBytes(5).build(),
            "maxFrameBytes is 5"),
        rejected(
            () -> ProducerConfig.builder().maxInFlightPerPartition(6).build(), "is 6", "1 to 5"),
        rejected(() -> ProducerConfig.builder().batchBytes(10).build(), "batchBytes is 10", "256"),
        rejected(
            () -> ProducerConfig.builder().bufferBytes(100).build(),
            "bufferBytes is 100",
            "131072"),
        rejected(
            () -> ProducerConfig.builder().linger(Duration.ofMillis(-1)).build(), "linger is -1"),
        rejected(() -> ProducerConfig.builder().compression(null).build(), "compression is null"),
        rejected(
            () -> ProducerConfig.builder().deliveryTimeout(Duration.ZERO).build(),
            "deliveryTimeout is 0"),
        rejected(
            () -> ProducerConfig.builder().deliveryTimeout(Duration.ofSeconds(86400)).build(),
            "deliveryTimeout is 86400000",
            "1 to 43200000"),
        rejected(() -> ConsumerConfig.builder("g", "t").workers(0).build(), "workers is 0"),
        rejected(
            () -> ConsumerConfig.builder("g", "t").commitInterval(Duration.ofHours(1)).build(),
            "commitInterval is 3600000 ms",
            "0 to 60000"),
        rejected(() -> FailurePolicy.builder().maxAttempts(0).build(), "maxAttempts is 0"),
        rejected(() -> new ReaderConfig(null, null, null, 1, 1, null, 1, false), "start is null"),
        rejected(() -> Prefetch.of(0), "prefetch records is 0"),
        rejected(
            () -> Prefetch.of(1_000).withMaxPollRecords(2_000),
            "maxPollRecords is 2000",
            "1 to 1000"),
        rejected(() -> ReaderConfig.builder().minBytes(1 << 30).build(), "minBytes"),
        rejected(
            () -> ReaderConfig.builder().dataLossPolicy(null).build(), "dataLossPolicy is null"),
        rejected(() -> ConsumerConfig.builder("g").build(), "number of topics and patterns is 0"),
        rejected(() -> ConsumerConfig.builder("g", names(1000)).build(), "1000", "999", "pattern"),
        rejected(
            () -> ConsumerConfig.builder("g", "x".repeat(244)).build(), "too long together", "244"),
        rejected(() -> TopicSpec.of("a/b", 1, 1), "a/b", "'/'"),
        rejected(() -> new TopicPartition("a", -1), "partition is -1"),
        rejected(() -> TopicSpec.of("x".repeat(250), 1, 1), "250", "249"),
        rejected(() -> TopicSpec.of("..", 1, 1), "reserved"));
  }

  @Test
  void defaultCommitIntervalGrowsWithTheAssignment() {
    ConsumerConfig scaled = ConsumerConfig.builder("g", "t").build();
    ConsumerConfig fixed = ConsumerConfig.builder("g", "t").commitInterval(Duration.ZERO).build();

    assertThat(Stream.of(0, 10, 11, 300, 500, 4096))
        .map(partitions -> scaled.commitInterval(partitions).toMillis())
        .containsExactly(100L, 100L, 110L, 3000L, 5000L, 5000L);
    assertThat(fixed.commitInterval(300)).isZero();
  }

  @Test
  void readsKafkaStyleProperties() {
    Properties defaults = new Properties();
    defaults.setProperty("client.id", "billing");
    Properties properties = new Properties(defaults);
    properties.put("bootstrap.servers", List.of("a:1, b:2", "c:3"));
    properties.put("request.timeout.ms", " 1500 ");
    properties.put("linger.ms", 20);
    properties.put("compression.type", "gzip");

    ClientSettings client = ClientConfig.from(properties).settings();
    assertThat(client.bootstrap()).hasToString("[a:1, b:2, c:3]");
    assertThat(client.clientId()).isEqualTo("billing");
    assertThat(client.requestTimeoutMillis()).isEqualTo(1_500);
    ProducerConfig producer = ProducerConfig.from(properties);
    assertThat(producer.linger()).hasMillis(20);
    assertThat(producer.compression()).isEqualTo(Compression.GZIP);
    assertThat(producer.batchBytes()).isEqualTo(128 << 10);
  }

  @Test
  void settingsPrintNoPassword() {
    ClientConfig config = ClientConfig.builder("a:1").credentials("anna", "secret").build();
    assertThat(config.settings().toString()).contains("anna").doesNotContain("secret");
  }

  @Test
  void propertyErrorsNameTheKey() {
    Properties properties = new Properties();
    properties.put("compression.type", "zip");
    assertThatThrownBy(() -> ClientConfig.from(properties))
        .hasMessageContaining("bootstrap.servers is missing");
    assertThatThrownBy(() -> ProducerConfig.from(properties))
        .hasMessageContainingAll("compression.type is 'zip'", "gzip");
  }

  @ParameterizedTest
  @MethodSource("badSettings")
  void namesValueAndLimit(ThrowingCallable call, List<String> texts) {
    assertThatThrownBy(call)
        .isInstanceOf(IllegalArgumentException.class)
        .satisfies(e -> texts.forEach(text -> assertThat(e.getMessage()).contains(text)));
  }

  @Test
  void fewerPrefetchedRecordsLowerThoseOfAPoll() {
    assertThat(Prefetch.of(10).maxPollRecords()).isEqualTo(10);
    assertThat(Prefetch.of(10_000).maxPollRecords()).isEqualTo(500);
  }

  @ParameterizedTest
  @CsvSource({
    "localhost:19801, localhost, 19801",
    "10.0.0.1:1, 10.0.0.1, 1",
    "[::1]:65535, ::1, 65535"
  })
  void addressesAreParsed(String text, String host, int port) {
    assertThat(BrokerAddress.parse(text)).isEqualTo(new BrokerAddress(host, port));
    assertThat(BrokerAddress.parse(text)).hasToString(text);
  }

  @ParameterizedTest
  @CsvSource({
    "localhost",
    "localhost:",
    "localhost:x",
    "localhost:0",
    ":19801",
    "::1:19801",
    "a:70000"
  })
  void rejectsInvalidAddress(String text) {
    assertThatThrownBy(() -> ClientConfig.of(text))
        .isInstanceOf(IllegalArgumentException.class)
        .hasMessageContaining(text);
  }

  @ParameterizedTest
  @CsvSource({"localhost", ":19801"})
  void addressErrorGivesExample(String text) {
    assertThatThrownBy(() -> ClientConfig.of(text)).hasMessageEndingWith("such as localhost:19801");
  }

  @Test
  void backoffKeysLeaveTheOtherDefaultsAlone() {
    Properties properties = new Properties();
    properties.put("failure.backoff.ms", 9_000);
    Duration nine = Duration.ofSeconds(9);
    assertThat(FailurePolicy.builder(properties).build())
        .isEqualTo(FailurePolicy.builder().backoff(nine, nine).build());
    properties.put("failure.backoff.max.ms", 10);
    assertThatThrownBy(FailurePolicy.builder(properties)::build)
        .hasMessageContaining("max backoff");
    properties.remove("failure.backoff.ms");
    assertThat(FailurePolicy.builder(properties).build().initialBackoff()).hasMillis(10);
  }
}
