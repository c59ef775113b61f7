import java.util.Locale;
import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;

/**
 * Copies a topic in lower case on Flink's mini-cluster, until its checkpoints have committed
 * offsets for the given number of records.
 */
public class FlinkJob {
  static final String SERVERS = System.getenv("BOOTSTRAP");
  static final String NAME = System.getenv("NAME");

  public static void main(String[] args) throws Exception {
    var source =
        KafkaSource.<String>builder()
            .setBootstrapServers(SERVERS)
            .setTopics(NAME)
            .setGroupId(NAME)
            .setValueOnlyDeserializer(new SimpleStringSchema());
    var format =
        KafkaRecordSerializationSchema.<String>builder()
            .setTopic(NAME + "-out")
            .setKeySerializationSchema((String line) -> line.split(":")[0].getBytes())
            .setValueSerializationSchema(new SimpleStringSchema());
    var sink =
        KafkaSink.<String>builder()
            .setBootstrapServers(SERVERS)
            .setRecordSerializer(format.build())
            .setDeliveryGuarantee(DeliveryGuarantee.AT_LEAST_ONCE);

    var flink = StreamExecutionEnvironment.createLocalEnvironment(2).enableCheckpointing(1000);
    flink
        .fromSource(source.build(), WatermarkStrategy.noWatermarks(), NAME)
        .map(line -> line.toLowerCase(Locale.ROOT))
        .sinkTo(sink.build());
    var job = flink.executeAsync();
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", SERVERS))) {
      while (committed(admin) != Long.parseLong(args[0])) {
        Thread.sleep(500);
      }
    } finally {
      job.cancel().get();
    }
  }

  static long committed(Admin admin) throws Exception {
    var offsets = admin.listConsumerGroupOffsets(NAME).partitionsToOffsetAndMetadata().get();
    return offsets.values().stream().mapToLong(OffsetAndMetadata::offset).sum();
  }
}
