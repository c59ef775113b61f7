package io.millrace.tools.backup;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.topic.TopicSetting;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * Restores one topic in three steps, each of which can be repeated: {@link #create}, {@link #load}
 * and {@link #finish}.
 *
 * <p>The progress is kept in the cluster, because the backup may be read-only. Until the last step,
 * a topic has {@linkplain #loadSettings settings} that no application would choose. Each loaded
 * partition gets an offset of the <i>marker</i> group, which is deleted when all topics are done.
 */
final class TopicRestore {

  /** What the cluster has under the topic's name. */
  enum State {
    ABSENT,
    UNFINISHED,
    /** An interrupted run of this restore has finished the topic. */
    FINISHED,
    /** The topic is not from this restore, and must not be touched. */
    FOREIGN
  }

  final Snapshot.Topic topic;
  final List<PartitionRestore> partitions = new ArrayList<>();

  private final String marker;
  private State state = State.ABSENT;
  private Set<TopicPartition> loaded = Set.of();

  TopicRestore(
      BackupDirectory directory, Snapshot.Topic topic, boolean includeDeleted, String marker)
      throws IOException {
    this.topic = topic;
    this.marker = marker;
    for (int index = 0; index < topic.partitions().size(); index++) {
      partitions.add(new PartitionRestore(directory, topic, index, includeDeleted));
    }
  }

  /**
   * Returns settings that accept every record and keep it. The topic's own would reject a record
   * from before a limit was lowered, replace timestamps, or delete jobs before their queue exists.
   */
  private static Map<String, String> loadSettings(Map<String, String> effective) {
    Map<String, String> settings = new TreeMap<>();
    for (var limit :
        List.of(TopicSetting.MAX_RECORD_BYTES, TopicSetting.MAX_TIMESTAMP_AHEAD_MILLIS)) {
      settings.put(limit.key(), Long.toString(limit.range().max()));
    }
    // Retention deletes whole segments, so they should have their usual size from the start.
    String segmentBytes = TopicSetting.SEGMENT_BYTES.key();
    settings.put(segmentBytes, effective.get(segmentBytes));
    return settings;
  }

  /** Returns whether a restore has created the topic, and has yet to give it its own settings. */
  static boolean isUnfinished(TopicDescription topic) {
    return overrides(topic.settings(), topic.overridden()).equals(loadSettings(topic.settings()));
  }

  /** Looks at the existing topic of this name. */
  State inspect(Transfer transfer) throws InterruptedException {
    Admin admin = transfer.client.admin();
    TopicDescription existing = transfer.await(admin.describeTopic(topic.name()));
    if (existing.partitions().size() != partitions.size()) {
      return State.FOREIGN;
    }
    var names = partitions.stream().map(PartitionRestore::partition).toList();
    loaded = transfer.await(admin.committedOffsets(marker, names)).keySet();
    if (isUnfinished(existing)) {
      state = State.UNFINISHED;
    } else {
      state = loaded.size() == partitions.size() ? State.FINISHED : State.FOREIGN;
    }
    return state;
  }

  private static Map<String, String> overrides(Map<String, String> settings, Set<String> keys) {
    Map<String, String> overrides = new TreeMap<>(settings);
    overrides.keySet().retainAll(keys);
    return overrides;
  }

  void create(Transfer transfer, int replicas) throws InterruptedException {
    if (state == State.ABSENT) {
      var spec = TopicSpec.builder(topic.name()).partitions(partitions.size()).replicas(replicas);
      loadSettings(topic.settings()).forEach(spec::set);
      transfer.await(transfer.client.admin().createTopic(spec.build()));
      state = State.UNFINISHED;
    }
  }

  void load(Transfer transfer, Producer<byte[], byte[]> producer)
      throws IOException, InterruptedException {
    if (state == State.UNFINISHED) {
      for (PartitionRestore each : partitions) {
        each.load(transfer, producer, loaded.contains(each.partition()));
        transfer.await(
            transfer.client.admin().markProcessed(marker, each.partition(), 0, List.of()));
      }
    }
  }

  /**
   * Restores the groups, the queues and the settings. All topics must have been loaded, because a
   * queue at once writes its expired jobs to its dead-letter topic.
   */
  void finish(Transfer transfer) throws InterruptedException {
    if (state != State.UNFINISHED) {
      return;
    }
    Admin admin = transfer.client.admin();
    for (PartitionRestore each : partitions) {
      each.restoreGroups(transfer);
    }
    List<QueueSpec> existing = transfer.await(admin.queues().list());
    for (QueueSpec queue : topic.queues()) {
      if (!existing.contains(queue)) {
        var backlog = partitions.stream().map(each -> each.backlog(queue.name())).toList();
        transfer.await(admin.queues().create(queue, backlog));
      }
    }
    TopicChange.Builder change = TopicChange.builder();
    Map<String, String> wanted = overrides(topic.settings(), topic.overridden());
    loadSettings(topic.settings())
        .forEach(
            (key, value) -> {
              // An unchanged value is not sent, since only a Kafka client may combine some of them.
              if (!wanted.remove(key, value)) {
                change.reset(key);
              }
            });
    wanted.forEach(change::set);
    transfer.await(admin.alterTopic(topic.name(), change.build()));
  }
}
