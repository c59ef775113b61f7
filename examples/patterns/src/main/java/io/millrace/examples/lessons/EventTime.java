package io.millrace.examples.lessons;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.TopicPartition;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.processor.TimestampExtractor;
import picocli.CommandLine.Command;

/**
 * Counts clicks per minute with Kafka Streams, which starts after an outage and has five minutes to
 * catch up on. There was one click per second, but some phones uploaded theirs late.
 */
@Command(
    name = "event-time",
    description = "Processing time against event time in Kafka Streams, and a replay.")
public final class EventTime implements Example {

  private static final int MINUTES = 5;
  private static final int CLICKS = MINUTES * 60;
  private static final Duration WINDOW = Duration.ofMinutes(1);

  /** The start of the first of the five minutes. */
  private final Instant start =
      Instant.now().truncatedTo(ChronoUnit.MINUTES).minus(WINDOW.multipliedBy(2 * MINUTES));

  private final Instant end = start.plus(WINDOW.multipliedBy(MINUTES));

  record Result(String countedBy, List<Long> clicksPerMinute, long inOtherMinutes, long dropped) {}

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    String brokers = sandbox.cluster().kafkaBootstrapServers();
    String topic = sandbox.createTopic("clicks", 1);
    List<Long> timestamps =
        IntStream.range(0, CLICKS)
            .boxed()
            .sorted(Comparator.comparing(second -> second + uploadDelaySeconds(second)))
            .map(second -> start.plusSeconds(second).toEpochMilli())
            .toList();
    sandbox.produce(
        CLICKS, i -> ProducerRecord.of(topic, "home", "click").withTimestamp(timestamps.get(i)));

    TimestampExtractor processingTime = (click, partitionTime) -> System.currentTimeMillis();
    TimestampExtractor eventTime = (click, partitionTime) -> click.timestamp();
    sandbox.say("Counting %d clicks with three Kafka Streams jobs and one batch job", CLICKS);
    var job = new StreamingJob(sandbox, brokers, topic);
    return List.of(
        result("processing time", job.count(processingTime, Duration.ZERO)),
        result("event time, no grace", job.count(eventTime, Duration.ZERO)),
        result("event time, 2 min grace", job.count(eventTime, Duration.ofMinutes(2))),
        result("batch replay", replay(sandbox.client(), topic)));
  }

  private static int uploadDelaySeconds(int second) {
    return second % 10 == 0 ? 90 : 0;
  }

  private record StreamingJob(Sandbox sandbox, String brokers, String topic) {

    /** Returns the counts by window start. A window accepts late clicks for the grace period. */
    Map<Instant, Long> count(TimestampExtractor clock, Duration grace) throws Exception {
      Map<Instant, Long> counts = new ConcurrentHashMap<>();
      AtomicInteger consumed = new AtomicInteger();
      StreamsBuilder topology = new StreamsBuilder();
      topology.stream(
              topic, Consumed.with(Serdes.String(), Serdes.String()).withTimestampExtractor(clock))
          .peek((page, click) -> consumed.incrementAndGet())
          .groupByKey()
          .windowedBy(TimeWindows.ofSizeAndGrace(WINDOW, grace))
          .count(Materialized.as(Materialized.StoreType.IN_MEMORY))
          .toStream()
          .foreach((page, count) -> counts.put(page.window().startTime(), count));

      Properties config = new Properties();
      config.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, brokers);
      config.put(StreamsConfig.APPLICATION_ID_CONFIG, sandbox.uniqueName("counter"));
      config.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0); // Emit every update.
      try (KafkaStreams streams = new KafkaStreams(topology.build(), config)) {
        streams.start();
        sandbox.await("Kafka Streams to catch up", () -> consumed.get() >= CLICKS);
      }
      return counts;
    }
  }

  /** Reads up to the high watermark, because a late click follows clicks with later timestamps. */
  private Map<Instant, Long> replay(MillraceClient client, String topic) {
    Map<Instant, Long> counts = new HashMap<>();
    try (Reader<byte[], byte[]> reader = client.reader()) {
      TopicPartition partition = reader.assignAll(topic).get(0);
      reader.seek(List.of(partition), OffsetSpec.atTime(start));
      long highWatermark = reader.endOffsets().get(partition);
      while (reader.position(partition) < highWatermark) {
        for (var click : reader.poll(Duration.ofSeconds(1))) {
          Instant time = Instant.ofEpochMilli(click.timestampMillis());
          if (!time.isBefore(start) && time.isBefore(end)) {
            counts.merge(time.truncatedTo(ChronoUnit.MINUTES), 1L, Long::sum);
          }
        }
      }
    }
    return counts;
  }

  private Result result(String variant, Map<Instant, Long> counts) {
    List<Long> perMinute =
        Stream.iterate(start, end::isAfter, minute -> minute.plus(WINDOW))
            .map(minute -> counts.getOrDefault(minute, 0L))
            .toList();
    long counted = counts.values().stream().reduce(0L, Long::sum);
    long inRange = perMinute.stream().reduce(0L, Long::sum);
    return new Result(variant, perMinute, counted - inRange, CLICKS - counted);
  }
}
