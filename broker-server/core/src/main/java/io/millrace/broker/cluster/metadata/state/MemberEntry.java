package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.cluster.metadata.message.MemberImage;
import io.millrace.broker.cluster.metadata.message.OwnedTopicImage;
import io.millrace.broker.common.Uuids;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;

/**
 * The replicated state of a consumer group member.
 *
 * @param id the member id, which changes when the consumer restarts
 * @param instance the static instance id (KIP-345), or empty
 * @param releaseMillis the time allowed for releasing a revoked partition; 0 means unlimited
 * @param assignor the member's preferred assignor
 * @param target the target assignment, with claim epochs
 * @param releasing revoked partitions that the member may still own, with claim epochs
 */
public record MemberEntry(
    String id,
    String instance,
    String clientId,
    int sessionMillis,
    int releaseMillis,
    String assignor,
    Subscription subscription,
    NavigableMap<PartitionKey, Long> target,
    NavigableMap<PartitionKey, Long> releasing) {

  public MemberEntry {
    target = Collections.unmodifiableNavigableMap(target);
    releasing = Collections.unmodifiableNavigableMap(releasing);
  }

  public MemberEntry with(
      NavigableMap<PartitionKey, Long> newTarget, NavigableMap<PartitionKey, Long> newReleasing) {
    return new MemberEntry(
        id,
        instance,
        clientId,
        sessionMillis,
        releaseMillis,
        assignor,
        subscription,
        newTarget,
        newReleasing);
  }

  /** Returns the sort key for assignors. For a static member it is stable across restarts. */
  public String orderKey() {
    return instance.isEmpty() ? id : instance;
  }

  public MemberImage toImage() {
    return MemberImage.newBuilder()
        .setMember(id)
        .setInstance(instance)
        .setClientId(clientId)
        .setSessionTimeoutMillis(sessionMillis)
        .setReleaseTimeoutMillis(releaseMillis)
        .setAssignor(assignor)
        .setSubscription(subscription.toImage())
        .addAllTarget(toImages(target))
        .addAllReleasing(toImages(releasing))
        .build();
  }

  static MemberEntry of(MemberImage image) {
    return new MemberEntry(
        image.getMember(),
        image.getInstance(),
        image.getClientId(),
        image.getSessionTimeoutMillis(),
        image.getReleaseTimeoutMillis(),
        image.getAssignor(),
        Subscription.of(image.getSubscription()),
        of(image.getTargetList()),
        of(image.getReleasingList()));
  }

  private static List<OwnedTopicImage> toImages(SortedMap<PartitionKey, Long> partitions) {
    Map<UUID, OwnedTopicImage.Builder> topics = new LinkedHashMap<>();
    for (Map.Entry<PartitionKey, Long> each : partitions.entrySet()) {
      OwnedTopicImage.Builder topic =
          topics.computeIfAbsent(
              each.getKey().topicId(),
              id -> OwnedTopicImage.newBuilder().setTopicId(Uuids.toBytes(id)));
      topic.addPartitions(each.getKey().partition()).addEpochs(each.getValue());
    }
    return topics.values().stream().map(OwnedTopicImage.Builder::build).toList();
  }

  private static NavigableMap<PartitionKey, Long> of(List<OwnedTopicImage> images) {
    NavigableMap<PartitionKey, Long> partitions = new TreeMap<>();
    for (OwnedTopicImage topic : images) {
      UUID topicId = Uuids.orNull(topic.getTopicId());
      if (topicId == null || topic.getPartitionsCount() != topic.getEpochsCount()) {
        throw new IllegalArgumentException("Invalid stored group assignment: " + topic);
      }
      for (int i = 0; i < topic.getPartitionsCount(); i++) {
        partitions.put(new PartitionKey(topicId, topic.getPartitions(i)), topic.getEpochs(i));
      }
    }
    return partitions;
  }
}
