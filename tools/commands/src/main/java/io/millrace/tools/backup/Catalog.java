package io.millrace.tools.backup;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.backup.message.Cut;
import io.millrace.broker.cluster.message.TopicImage;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The topics in the snapshots of a directory. A name alone does not identify a topic, because a
 * running Kafka client creates a deleted one again within seconds:
 *
 * <pre>
 * snapshot 41     orders, id A, 20,000 records     the last copy of a deleted topic
 * snapshot 42     orders, id B, 0 records          created again
 * </pre>
 */
final class Catalog {

  /**
   * A topic in one snapshot.
   *
   * @param endOffsets the sum over its partitions
   * @param createdAgain whether an earlier snapshot has another topic of this name, which this one
   *     does not continue
   */
  record Topic(
      int snapshot,
      ByteString id,
      String name,
      long records,
      long endOffsets,
      boolean createdAgain,
      boolean outdated) {}

  /** A snapshot whose file is intact. */
  record Entry(int number, String time, String clusterId, List<Topic> topics) {}

  private final List<Entry> entries = new ArrayList<>();
  private final List<String> damaged = new ArrayList<>();

  /** The newest copy of each topic, by name and id. */
  private final Map<String, Map<ByteString, Topic>> lastCopies = new TreeMap<>();

  Catalog(BackupDirectory directory, NavigableMap<Integer, Path> snapshots) throws IOException {
    for (var snapshot : snapshots.entrySet()) {
      try {
        add(snapshot.getKey(), directory.readSnapshot(snapshot.getValue()));
      } catch (BackupDirectory.DamagedFileException e) {
        damaged.add(e.getMessage());
      }
    }
  }

  private void add(int number, Cut cut) {
    var byTopic =
        SnapshotPartition.allOf(cut).stream()
            .collect(Collectors.groupingBy(each -> each.topic().getId()));
    List<Topic> topics = new ArrayList<>();
    for (TopicImage image : cut.getMetadata().getImage().getTopicsList()) {
      var copies = lastCopies.computeIfAbsent(image.getName(), name -> new LinkedHashMap<>());

      List<SnapshotPartition> partitions = byTopic.get(image.getId());
      long records =
          requireNonNull(partitions).stream().mapToLong(SnapshotPartition::records).sum();
      boolean outdated = partitions.stream().anyMatch(each -> each.replica().getOutdated());
      long endOffsets = partitions.stream().mapToLong(SnapshotPartition::endOffset).sum();
      if (copies.remove(image.getId()) == null) {
        // A restored topic continues its original, unless it was restored from an earlier snapshot.
        copies
            .entrySet()
            .removeIf(
                copy ->
                    haveSameOrigin(copy.getKey(), image.getId())
                        && copy.getValue().endOffsets <= endOffsets);
      }
      var topic =
          new Topic(
              number,
              image.getId(),
              image.getName(),
              records,
              endOffsets,
              !copies.isEmpty(),
              outdated);
      copies.put(image.getId(), topic);
      topics.add(topic);
    }
    entries.add(new Entry(number, timeOf(cut), cut.getMetadata().getClusterId(), topics));
  }

  /** A restore keeps the lower half of a topic's id. */
  static boolean haveSameOrigin(ByteString id, ByteString other) {
    return id.substring(Long.BYTES).equals(other.substring(Long.BYTES));
  }

  static String timeOf(Cut cut) {
    return Instant.ofEpochSecond(cut.getMetadata().getWallMillis() / 1000).toString();
  }

  /** Returns the intact snapshots, oldest first. */
  List<Entry> entries() {
    return entries;
  }

  /** Describes each of the other snapshots. */
  List<String> damaged() {
    return damaged;
  }

  /** Returns the {@link #deletedTopics} that the newest snapshot has under no other name either. */
  List<Topic> onlyInOlderSnapshots() {
    return deletedTopics().stream().filter(topic -> !hasRenamedCopy(topic)).toList();
  }

  private boolean hasRenamedCopy(Topic deleted) {
    return entries.get(entries.size() - 1).topics.stream()
        .anyMatch(
            copy ->
                haveSameOrigin(copy.id, deleted.id)
                    && copy.endOffsets == deleted.endOffsets
                    && copy.records >= deleted.records);
  }

  /** Returns the last copies of the topics that had records, and were deleted and not restored. */
  List<Topic> deletedTopics() {
    return lastCopies.values().stream()
        .flatMap(copies -> copies.values().stream())
        .filter(
            topic -> topic.records > 0 && topic.snapshot < entries.get(entries.size() - 1).number)
        .toList();
  }
}
