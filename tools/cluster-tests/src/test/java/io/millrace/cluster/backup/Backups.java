package io.millrace.cluster.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.RecordScanner;
import io.millrace.protocol.batch.RecordView;
import io.millrace.tools.TestTerminal;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/** Runs {@code backup} and {@code restore} with one directory, and reads what a cluster has. */
record Backups(Path directory) {

  TestTerminal.Finished run(String command, ClusterFixture cluster, String... options) {
    var common =
        Stream.of(
            command,
            directory.toString(),
            "--output=json",
            "--bootstrap=" + cluster.bootstrapServers());
    return new TestTerminal(directory)
        .run(Stream.concat(common, Stream.of(options)).toArray(String[]::new));
  }

  JsonObject backUp(ClusterFixture cluster, String... options) {
    return succeeded(run("backup", cluster, options));
  }

  JsonObject restore(ClusterFixture cluster, String... options) {
    return succeeded(run("restore", cluster, options));
  }

  private static JsonObject succeeded(TestTerminal.Finished run) {
    assertThat(run.exitCode()).as(run.err()).isZero();
    return JsonParser.parseString(run.out()).getAsJsonObject();
  }

  /** Returns the error of a command that must fail. */
  String fail(String command, ClusterFixture cluster, String... options) {
    TestTerminal.Finished run = run(command, cluster, options);
    assertThat(run.exitCode()).as(run.err()).isOne();
    return run.err();
  }

  List<Path> files(String extension) throws IOException {
    try (Stream<Path> all = Files.walk(directory)) {
      return all.filter(file -> file.toString().endsWith(extension)).sorted().toList();
    }
  }

  static long offset(MillraceClient client, TopicPartition partition, OffsetSpec spec) {
    return client.admin().listOffsets(List.of(partition), spec).join().get(partition).offset();
  }

  static List<RecordView> records(MillraceClient client, TopicPartition partition) {
    var start = Map.of(partition, offset(client, partition, OffsetSpec.earliest()));
    var end = Map.of(partition, offset(client, partition, OffsetSpec.latest()));
    Duration timeout = Duration.ofMinutes(1);
    List<RecordView> records = new ArrayList<>();
    try (var scanner = new RecordScanner(client, start, end, DataLossPolicy.SKIP)) {
      for (var r = scanner.next(timeout); r != null; r = scanner.next(timeout)) {
        records.add(
            new RecordView(r.offset(), r.timestampMillis(), r.key(), r.value(), r.storedHeaders()));
      }
    }
    return records;
  }

  static List<String> values(MillraceClient client, TopicPartition partition) {
    return records(client, partition).stream()
        .map(record -> new String(record.value(), StandardCharsets.UTF_8))
        .toList();
  }

  /** Writes records in a transaction, runs an action while it is open, and aborts it. */
  static void abort(
      MillraceClient client, List<ProducerRecord<String, String>> records, Runnable whileOpen) {
    try (var producer = client.transactionalProducer("aborts", Serdes.string(), Serdes.string())) {
      assertThatThrownBy(
              () ->
                  producer.transact(
                      transaction -> {
                        records.stream()
                            .map(transaction::send)
                            .toList()
                            .forEach(CompletableFuture::join);
                        whileOpen.run();
                        throw new IllegalStateException("abort");
                      }))
          .hasMessage("abort");
    }
  }
}
