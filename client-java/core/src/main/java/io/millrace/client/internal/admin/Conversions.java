package io.millrace.client.internal.admin;

import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.ClusterDescription;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupListing;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.GroupPhase;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.ReplicaInfo;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;

/** Converts between the public admin types and protobuf messages. */
public final class Conversions {

  private Conversions() {}

  public static FsyncPolicy fsync(io.millrace.protocol.message.FsyncPolicy policy) {
    return switch (policy) {
      case FSYNC_ALWAYS -> FsyncPolicy.ALWAYS;
      case FSYNC_INTERVAL -> FsyncPolicy.INTERVAL;
      case FSYNC_OS -> FsyncPolicy.OS;
      case FSYNC_UNSPECIFIED, UNRECOGNIZED -> FsyncPolicy.UNKNOWN;
    };
  }

  private static CleanupPolicy cleanupPolicy(TopicSettings settings) {
    return switch (settings.getCleanupPolicy()) {
      case CLEANUP_DELETE -> CleanupPolicy.DELETE;
      case CLEANUP_COMPACT -> CleanupPolicy.COMPACT;
      case CLEANUP_COMPACT_DELETE -> CleanupPolicy.COMPACT_DELETE;
      case UNRECOGNIZED -> CleanupPolicy.UNKNOWN;
    };
  }

  static TopicSettings settings(TopicSpec spec) {
    return settings(spec.settings())
        .setPartitions(spec.partitions())
        .setReplicas(spec.replicas())
        .build();
  }

  private static TopicSettings.Builder settings(Map<String, String> values) {
    TopicSettings.Builder settings = TopicSettings.newBuilder();
    values.forEach((key, value) -> TopicSetting.of(key).set(settings, value));
    return settings;
  }

  static TopicChanges changes(TopicChange change) {
    var changes =
        TopicChanges.newBuilder().setSet(settings(change.settings())).addAllReset(change.reset());
    change.partitions().ifPresent(changes::setPartitions);
    change.replicas().ifPresent(changes::setReplicas);
    return changes.build();
  }

  static TopicDescription topic(TopicInfo info) {
    TopicSettings settings = info.getSettings();
    ByteBuffer id = info.getId().asReadOnlyByteBuffer();
    return new TopicDescription(
        info.getName(),
        id.remaining() == 2 * Long.BYTES ? new UUID(id.getLong(), id.getLong()) : new UUID(0, 0),
        settings.getReplicas(),
        fsync(settings.getFsync()),
        cleanupPolicy(settings),
        Collections.unmodifiableMap(TopicSetting.toMap(settings)),
        ownKeys(info.getOverrides()),
        info.getDurability(),
        info.getPendingPartitions(),
        info.getPartitionsList().stream().map(Conversions::partition).toList());
  }

  private static TopicDescription.Partition partition(PartitionInfo info) {
    var replicas = info.getReplicasList().stream().map(Conversions::replica).toList();
    return new TopicDescription.Partition(
        info.getPartition(), info.getLeader(), info.getTerm(), replicas, info.getReassigning());
  }

  private static TopicDescription.Replica replica(ReplicaInfo info) {
    return new TopicDescription.Replica(
        info.getBroker(), info.getGeneration(), info.getIncarnation(), info.getStarted());
  }

  public static ClusterDescription cluster(MetadataResponse response) {
    return new ClusterDescription(
        response.getClusterId(),
        response.getMetadataLeader(),
        response.getRespondingBroker(),
        response.getContext().getMetadataIndex(),
        response.getBrokersList().stream().map(Conversions::broker).toList());
  }

  private static ClusterDescription.Broker broker(BrokerInfo info) {
    return new ClusterDescription.Broker(
        info.getId(), info.getHost(), info.getPort(), info.getIncarnation(), info.getReachable());
  }

  public static CommittedOffset committed(OffsetFetchResult result) {
    List<ProcessedRange> ranges =
        result.getProcessedList().stream()
            .map(range -> new ProcessedRange(range.getFirst(), range.getEnd()))
            .toList();
    return new CommittedOffset(result.getOffset(), ranges, result.getHolder());
  }

  public static GroupAdmin.State state(GroupPhase phase) {
    return switch (phase) {
      case PHASE_EMPTY -> GroupAdmin.State.EMPTY;
      case PHASE_STABLE -> GroupAdmin.State.STABLE;
      case PHASE_REBALANCING -> GroupAdmin.State.REBALANCING;
      case PHASE_UNKNOWN, UNRECOGNIZED -> GroupAdmin.State.UNKNOWN;
    };
  }

  /** Sums the brokers' reports about one group. Only the coordinator reports a phase. */
  static GroupAdmin.Group group(List<GroupListing> parts) {
    return new GroupAdmin.Group(
        parts.get(0).getGroup(),
        Collections.max(parts.stream().map(part -> state(part.getPhase())).toList()),
        parts.stream().mapToInt(GroupListing::getMembers).sum(),
        parts.stream().mapToInt(GroupListing::getPartitions).sum(),
        parts.stream().mapToLong(GroupListing::getLagRecords).sum(),
        Duration.ofMillis(parts.stream().mapToLong(GroupListing::getLagMillis).max().orElse(0)),
        parts.stream()
            .map(GroupListing::getRetentionLeftMillis)
            .filter(millis -> millis >= 0)
            .min(Long::compare)
            .map(Duration::ofMillis),
        Duration.ofMillis(
            parts.stream()
                .filter(GroupListing::hasIdleMillis)
                .mapToLong(GroupListing::getIdleMillis)
                .min()
                .orElse(0)));
  }

  private static Set<String> ownKeys(TopicSettings overrides) {
    Set<String> keys = TopicSetting.toMap(overrides).keySet();
    keys.removeAll(overrides.getInheritedMap().keySet());
    return Collections.unmodifiableSet(keys);
  }

  static GroupAdmin.Description description(GroupDetails details) {
    Map<TopicPartition, GroupAdmin.PartitionLag> partitions = new LinkedHashMap<>();
    List<String> errors = new ArrayList<>(details.brokerErrors());
    for (OffsetFetchResult result : details.partitions()) {
      TopicPartition partition = new TopicPartition(result.getTopic(), result.getPartition());
      if (result.hasError()) {
        errors.add(partition + ": " + result.getError().getText());
      } else if (result.getCommitted()) {
        Duration lagTime = Duration.ofMillis(result.getLagMillis());
        partitions.put(
            partition,
            new GroupAdmin.PartitionLag(
                committed(result), result.getHighWatermark(), result.getLagRecords(), lagTime));
      }
    }
    GroupDescribeResponse membership =
        Objects.requireNonNullElse(
            details.membership(), GroupDescribeResponse.getDefaultInstance());
    var members = membership.getMembersList().stream().map(Conversions::member).toList();
    return new GroupAdmin.Description(
        details.group(), state(membership.getPhase()), members, partitions, errors);
  }

  private static GroupAdmin.Member member(GroupMemberInfo info) {
    List<TopicPartition> assignment =
        info.getAssignedList().stream()
            .map(assigned -> new TopicPartition(assigned.getTopic(), assigned.getPartition()))
            .toList();
    return new GroupAdmin.Member(
        info.getMember(), info.getInstance(), info.getClientId(), info.getHost(), assignment);
  }
}
