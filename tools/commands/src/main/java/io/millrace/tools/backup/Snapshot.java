package io.millrace.tools.backup;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonDeserializer;
import com.google.gson.JsonParser;
import com.google.gson.JsonPrimitive;
import com.google.gson.JsonSerializer;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.QueueSpec;
import io.millrace.tools.cli.CommandException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/**
 * The state of a cluster at one run of the backup, apart from the records. It is stored as JSON, so
 * the names of these components are part of the format.
 *
 * @param number 1 for the directory's first snapshot
 * @param time when the run began, in ISO 8601
 */
record Snapshot(int format, int number, String clusterId, String time, List<Topic> topics) {

  static final int FORMAT = 1;

  private static final Gson JSON =
      new GsonBuilder()
          .registerTypeAdapter(
              Duration.class,
              (JsonSerializer<Duration>) (time, type, json) -> new JsonPrimitive(time.toMillis()))
          .registerTypeAdapter(
              Duration.class,
              (JsonDeserializer<Duration>)
                  (millis, type, json) -> Duration.ofMillis(millis.getAsLong()))
          .disableHtmlEscaping()
          .setPrettyPrinting()
          .create();

  /**
   * A topic.
   *
   * @param settings the effective values, by key
   * @param overridden the keys that were set; the others follow their default
   */
  record Topic(
      String name,
      UUID id,
      int replicas,
      Map<String, String> settings,
      Set<String> overridden,
      List<QueueSpec> queues,
      List<Partition> partitions) {}

  /** A partition, and how far its consumers had come. */
  record Partition(Records records, Positions positions) {}

  /**
   * The records of a partition.
   *
   * @param generation the number of the snapshot whose run created their directory
   * @param live the offsets that the cluster had during the run
   * @param archived the offsets that the directory had, including those deleted in the cluster
   */
  record Records(int generation, Range live, List<Range> archived) {}

  /**
   * The progress of a partition's consumers.
   *
   * @param logStart the partition's first offset at that time
   * @param groups the committed offset of each consumer group that has one
   * @param queues the first unfinished offset of each queue
   */
  record Positions(long logStart, Map<String, CommittedOffset> groups, Map<String, Long> queues) {
    static final Positions NONE = new Positions(0, Map.of(), Map.of());

    /** Returns whether the next record of some consumer is in this range. */
    boolean anyIn(Range range) {
      return groups.values().stream().anyMatch(each -> range.contains(each.offset()))
          || queues.values().stream().anyMatch(range::contains);
    }
  }

  byte[] toJson() {
    return JSON.toJson(this).getBytes(UTF_8);
  }

  /** Parses the verified content of a file. */
  static Snapshot fromJson(byte[] content, Path file) {
    var json = JsonParser.parseString(new String(content, UTF_8)).getAsJsonObject();
    int format = json.get("format").getAsInt();
    if (format != FORMAT) {
      throw new CommandException(
          "%s has format %d, but this version reads format %d; use the version that wrote it",
          file, format, FORMAT);
    }
    return JSON.fromJson(json, Snapshot.class);
  }
}
