import java.util.Map;
import org.apache.kafka.clients.producer.ProducerInterceptor;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Produced;

/**
 * Publishes each key's count after every record, with Kafka Streams and {@code exactly_once_v2}.
 * The records pass through a repartition topic. Each round has a new state directory, so it must
 * restore the counts from the changelog, without those that its predecessor did not commit.
 */
public class RunningCount {
  static final String OUTPUT = WindowCount.NAME + "-out";

  public static void main(String[] args) {
    var topology = new StreamsBuilder();
    topology.<String, String>stream(WindowCount.NAME)
        .groupBy((key, line) -> line.split(":")[0])
        .count()
        .toStream()
        .mapValues((key, count) -> key + ":" + count)
        .to(OUTPUT, Produced.with(Serdes.String(), Serdes.String()));

    var config = WindowCount.config("round-" + args[0]);
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("statestore.cache.max.bytes", 0);
    config.put("producer.interceptor.classes", CrashBeforeCommit.class.getName());
    new KafkaStreams(topology.build(), config).start();
  }

  /** Crashes when a result is stored. Its transaction cannot have committed yet. */
  public static class CrashBeforeCommit implements ProducerInterceptor<byte[], byte[]> {
    @Override
    public void onAcknowledgement(RecordMetadata stored, Exception error) {
      if (error == null && stored.topic().equals(OUTPUT) && Crash.isRequested()) {
        Crash.now();
      }
    }

    @Override
    public ProducerRecord<byte[], byte[]> onSend(ProducerRecord<byte[], byte[]> record) {
      return record;
    }

    @Override
    public void configure(Map<String, ?> config) {}

    @Override
    public void close() {}
  }
}
