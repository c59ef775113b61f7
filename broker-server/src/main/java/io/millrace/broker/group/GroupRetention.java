package io.millrace.broker.group;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import java.util.Map;
import java.util.TreeMap;

/**
 * How far groups are from losing records to retention by age, at the partitions that this broker
 * leads. Threads: any; takes locks of logs.
 */
public record GroupRetention(MetadataService metadata, PartitionLookup partitions) {

  /** Age at which records of the partition go; 0 = never. */
  public long millisOf(Partition partition) {
    TopicEntry topic = metadata.state().topic(partition.id().topicId());
    return topic == null ? 0 : topic.settings().getRetentionMillis();
  }

  /**
   * The least time left of each group that has something to lose. As this broker sees it: whether
   * it still leads is not asked.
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
