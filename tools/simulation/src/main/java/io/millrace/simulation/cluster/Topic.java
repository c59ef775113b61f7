package io.millrace.simulation.cluster;

import com.google.protobuf.ByteString;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Formats;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.CleanupPolicy;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.simulation.Feature;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;

/** A topic, the features that share it, and the models of its partitions. */
final class Topic {

  static final int MAX_PARTITIONS = 4;
  static final int RETENTION_SECONDS = 3;
  static final int TOMBSTONE_SECONDS = 3;

  final String name;
  final int replicas;

  /** Few keys make records wait for each other, and many let them grow old. */
  final int keys;

  private final Run run;
  private final Set<Feature> features;
  private final List<PartitionModel> models;

  // A restore changes both.
  private ByteString id;
  private int partitionCount;

  /** Describes a topic. Call {@link #create} or, if it exists, {@link #refresh}. */
  Topic(Run run, String name, int replicas, Set<Feature> features) {
    this.run = run;
    this.name = name;
    this.replicas = replicas;
    this.features = features;
    keys = run.random.nextBoolean() ? 6 : 40;
    models =
        IntStream.range(0, MAX_PARTITIONS)
            .mapToObj(number -> new PartitionModel(run, this, number))
            .toList();
  }

  /** Creates the topic before the first fault. Its segments are small, so that they roll often. */
  Topic create(Client operator, int partitions) {
    var settings =
        TopicSettings.newBuilder()
            .setPartitions(partitions)
            .setReplicas(replicas)
            .setFsync(replicas == 1 ? FsyncPolicy.FSYNC_ALWAYS : run.fsync)
            .setSegmentBytes(64 << 10);
    if (has(Feature.RETENTION)) {
      settings.setRetentionMillis(1000 * RETENTION_SECONDS);
    }
    if (has(Feature.COMPACTION)) {
      settings
          .setCleanupPolicy(
              has(Feature.RETENTION)
                  ? CleanupPolicy.CLEANUP_COMPACT_DELETE
                  : CleanupPolicy.CLEANUP_COMPACT)
          .setTombstoneRetentionMillis(1000 * TOMBSTONE_SECONDS)
          .setSegmentMillis(2000)
          .setMinDirtyRatio(0);
    }
    run.tell(
        "operator",
        "creates %s with %s, %s and %s",
        name,
        Formats.count(partitions, "partition"),
        Formats.count(replicas, "replica"),
        features);
    try {
      operator.askCoordinator(
          ApiKind.CREATE_TOPIC,
          CreateTopicRequest.newBuilder().setName(name).setSettings(settings));
    } catch (MillraceException e) {
      // The first elections took longer than the first attempt.
      Client.expect(e, ErrorCode.TOPIC_EXISTS);
    }
    run.topics.add(this);
    return refresh(operator);
  }

  /** Learns of new partitions, or of a restore. */
  Topic refresh(Client client) {
    TopicInfo info = client.describe(name);
    partitionCount =
        Math.max(info.getPartitionsCount(), info.getId().equals(id) ? partitionCount : 0);
    id = info.getId();
    return this;
  }

  void rollBack(Backup backup) {
    models.forEach(model -> model.rollBack(backup));
  }

  boolean has(Feature feature) {
    return features.contains(feature);
  }

  ByteString id() {
    return id;
  }

  /** Returns the partitions that the clients know of. */
  List<PartitionModel> partitions() {
    return models.subList(0, partitionCount);
  }

  PartitionModel partition(int number) {
    return models.get(number);
  }
}
