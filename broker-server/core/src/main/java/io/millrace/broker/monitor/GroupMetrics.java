package io.millrace.broker.monitor;

import static io.millrace.broker.monitor.SampledMetric.Type.MAX;
import static io.millrace.broker.monitor.SampledMetric.Type.MIN;
import static io.millrace.broker.monitor.SampledMetric.Type.SUM;

import io.micrometer.core.instrument.Tags;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.offsets.GroupOffsetManager;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Samples consumer groups, native and Kafka alike. The coordinator reports the members. Each broker
 * reports the lag in the partitions that it leads, aggregated by topic.
 */
public final class GroupMetrics {

  private final MetadataRaftGroup metadata;
  private final PartitionLookup partitions;
  private final SampledMetric members;
  private final SampledMetric lagRecords;
  private final SampledMetric lagSeconds;
  private final SampledMetric retentionLeft;

  public GroupMetrics(Sampler sampler, MetadataRaftGroup metadata, PartitionLookup partitions) {
    this.metadata = metadata;
    this.partitions = partitions;
    members = sampler.metric(SUM, "millrace.group.members", "Members of a consumer group");
    lagRecords = sampler.metric(SUM, "millrace.group.lag.records", "Records not yet committed");
    lagSeconds =
        sampler.metric(MAX, "millrace.group.lag.seconds", "Age of the oldest uncommitted record");
    retentionLeft =
        sampler.metric(
            MIN,
            "millrace.group.retention.left.seconds",
            "Time until retention may delete an uncommitted record");
  }

  public void sample() {
    MetadataState state = metadata.state();
    if (metadata.isReady()) {
      for (ConsumerGroupEntry group : state.groups().values()) {
        members.add(
            Tags.of("group", group.name()), group.members().size() + group.kafkaMembers().size());
      }
    }
    for (Partition partition : partitions.all()) {
      TopicEntry topic = state.topic(partition.id().topicId());
      if (topic != null && partition.leaderTerm() != 0) {
        Set<String> starting = state.groupsStartingIn(topic.id(), partition.id().partition());
        Stream.concat(partition.groups().names().stream(), starting.stream())
            .distinct()
            .forEach(
                group ->
                    addLag(group, topic, partition.groups().read(group, starting.contains(group))));
      }
    }
  }

  private void addLag(String group, TopicEntry topic, GroupOffsetManager.Progress progress) {
    if (!progress.status().isOk()) {
      return; // Another broker may be the leader by now.
    }
    Tags tags = Tags.of("group", group, "topic", topic.name());
    lagRecords.add(tags, progress.lagRecords());
    lagSeconds.add(tags, progress.lagMillis() / 1e3);
    long leftMillis = progress.retentionLeftMillis(topic.settings().getRetentionMillis());
    if (leftMillis >= 0) {
      retentionLeft.add(tags, leftMillis / 1e3);
    }
  }
}
