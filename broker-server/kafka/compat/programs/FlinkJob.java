import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Locale;
import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.runtime.state.StateSnapshotContext;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.operators.AbstractStreamOperator;
import org.apache.flink.streaming.api.operators.OneInputStreamOperator;
import org.apache.flink.streaming.runtime.streamrecord.StreamRecord;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;

/**
 * Copies a topic in lower case on Flink's mini-cluster.
 *
 * <ul>
 *   <li>{@code at-least-once COUNT} ends when its checkpoints have committed that many offsets.
 *   <li>{@code INCREMENTING|POOLING ROUND} uses transactions with that kind of ids, for
 *       exactly_once in scenarios.sh. It resumes from the last checkpoint, at another parallelism.
 * </ul>
 */
public class FlinkJob {
  static final String SERVERS = System.getenv("BOOTSTRAP");
  static final String NAME = System.getenv("NAME");
  static final Path CHECKPOINTS = Path.of(System.getenv("WORK"), "checkpoints");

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
            .setRecordSerializer(format.build());

    boolean exactlyOnce = !args[0].equals("at-least-once");
    int number = Integer.parseInt(args[1]);
    if (exactlyOnce) {
      sink.setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
          .setTransactionalIdPrefix(NAME)
          .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(args[0]))
          .setProperty("transaction.timeout.ms", "900000"); // Kafka's default maximum.
    } else {
      sink.setDeliveryGuarantee(DeliveryGuarantee.AT_LEAST_ONCE);
    }

    int parallelism = exactlyOnce ? 1 + number % 2 : 2;
    var flink = StreamExecutionEnvironment.createLocalEnvironment(parallelism, resuming());
    flink
        .enableCheckpointing(1000)
        .fromSource(source.build(), WatermarkStrategy.noWatermarks(), NAME)
        .map(line -> line.toLowerCase(Locale.ROOT))
        .transform("crash", Types.STRING, new CrashBeforeCommit())
        .sinkTo(sink.build());
    if (exactlyOnce) {
      flink.execute();
      return;
    }
    var job = flink.executeAsync();
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", SERVERS))) {
      while (committed(admin) != number) {
        Thread.sleep(500);
      }
    } finally {
      job.cancel().get();
    }
  }

  static Configuration resuming() throws IOException {
    var config = new Configuration();
    config.setString("execution.checkpointing.dir", CHECKPOINTS.toUri().toString());
    Files.createDirectories(CHECKPOINTS);
    try (var files = Files.walk(CHECKPOINTS)) {
      files
          .filter(file -> file.endsWith("_metadata"))
          .max(Comparator.comparing(file -> file.toFile().lastModified()))
          .ifPresent(last -> config.setString("execution.state-recovery.path", last.toString()));
    }
    return config;
  }

  /**
   * Crashes after a checkpoint is complete and before the sink commits it. The next instance must
   * then commit a transaction that it did not begin.
   *
   * <p>The sink shares this operator's thread. It commits when that thread is notified of the
   * checkpoint, so this operator occupies the thread first.
   */
  static class CrashBeforeCommit extends AbstractStreamOperator<String>
      implements OneInputStreamOperator<String, String> {
    private boolean hasRecords;

    @Override
    public void processElement(StreamRecord<String> record) {
      hasRecords = true;
      output.collect(record);
    }

    @Override
    public void snapshotState(StateSnapshotContext context) {
      if (hasRecords && Crash.isRequested()) {
        String job = getContainingTask().getEnvironment().getJobID().toString();
        Path complete =
            CHECKPOINTS.resolve(job + "/chk-" + context.getCheckpointId() + "/_metadata");
        var thread = getContainingTask().getMailboxExecutorFactory().createExecutor(0);
        thread.execute(() -> crashAfter(complete), "crash");
      }
      hasRecords = false;
    }

    private static void crashAfter(Path file) throws InterruptedException {
      while (!Files.exists(file)) {
        Thread.sleep(10);
      }
      Crash.now();
    }
  }

  static long committed(Admin admin) throws Exception {
    var offsets = admin.listConsumerGroupOffsets(NAME).partitionsToOffsetAndMetadata().get();
    return offsets.values().stream().mapToLong(OffsetAndMetadata::offset).sum();
  }
}
