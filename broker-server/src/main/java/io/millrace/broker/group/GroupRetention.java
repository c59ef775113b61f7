package io.millrace.broker.group;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import java.util.Map;
import java.util.TreeMap;

/**
 * Computes how soon time-based retention may delete records that consumer groups have not
 * processed. Thread-safe, but takes log locks.
 */
public record GroupRetention(MetadataService metadata, PartitionLookup partitions) {

  /** Returns the partition's retention time, or 0 if it is unlimited. */
  public long millisOf(Partition partition) {
    TopicEntry topic = metadata.state().topic(partition.id().topicId());
    return topic == null ? 0 : topic.settings().getRetentionMillis();
  }

  /**
   * Returns the minimum time left per consumer group, over the partitions that this broker leads.
   * Groups with no record at risk are omitted.
   */
  public Map<String, Long> leftMillis() {
    Map<String, Long> minByGroup = new TreeMap<>();
    for (Partition partition : partitions.all()) {
      long retentionMillis = partition.leaderTerm() == 0 ? 0 : millisOf(partition);
      if (retentionMillis == 0) {
        continue;
      }
      for (String group : partition.groups().names()) {
        long left = partition.groups().retentionLeftMillis(group, retentionMillis);
        if (left >= 0) {
          minByGroup.merge(group, left, Math::min);
        }
      }
    }
    return minByGroup;
  }
}
