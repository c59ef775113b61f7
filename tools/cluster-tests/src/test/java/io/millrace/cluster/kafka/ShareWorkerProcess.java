package io.millrace.cluster.kafka;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * A share consumer in a process of its own. It releases a third of its first deliveries, and
 * appends the other records to a file before it accepts them. It exits when its input closes.
 */
final class ShareWorkerProcess {

  private ShareWorkerProcess() {}

  /**
   * @param args the bootstrap servers, the name of the topic and the group, and the file
   */
  public static void main(String[] args) throws Exception {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            args[0],
            "group.id",
            args[1],
            "share.acknowledgement.mode",
            "explicit",
            "fetch.max.wait.ms",
            20,
            "max.poll.records",
            2);
    Thread watcher = new Thread(ShareWorkerProcess::exitAtEndOfInput);
    watcher.setDaemon(true);
    watcher.start();
    long pid = ProcessHandle.current().pid();
    try (var consumer =
        new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(args[1]));
      while (true) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          if (record.offset() % 3 == 0 && record.deliveryCount().orElseThrow() == 1) {
            consumer.acknowledge(record, AcknowledgeType.RELEASE);
          } else {
            String line = record.key() + " " + record.value() + " " + pid + "\n";
            Files.writeString(Path.of(args[2]), line, StandardOpenOption.APPEND);
            consumer.acknowledge(record);
          }
        }
      }
    }
  }

  private static void exitAtEndOfInput() {
    try {
      System.in.readAllBytes();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } finally {
      Runtime.getRuntime().halt(0);
    }
  }
}
