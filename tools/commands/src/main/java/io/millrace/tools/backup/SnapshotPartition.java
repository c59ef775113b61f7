package io.millrace.tools.backup;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.backup.message.CapturedReplica;
import io.millrace.backup.message.Cut;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.Uuids;
import io.millrace.protocol.batch.Crc32c;
import io.millrace.protocol.message.CompactedInfo;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** A partition in a cut, and the places of its files below {@code DIR/topics}. */
record SnapshotPartition(TopicImage topic, CapturedReplica replica) {

  /** Returns the captured partitions of the topics that a cut's metadata lists. */
  static List<SnapshotPartition> allOf(Cut cut) {
    Map<ByteString, TopicImage> topics = new HashMap<>();
    cut.getMetadata().getImage().getTopicsList().forEach(topic -> topics.put(topic.getId(), topic));
    return cut.getReplicasList().stream()
        .filter(replica -> topics.containsKey(replica.getTopicId()))
        .map(
            replica ->
                new SnapshotPartition(requireNonNull(topics.get(replica.getTopicId())), replica))
        .toList();
  }

  /** Identifies the partition across snapshots. */
  String raftGroup() {
    return ReplicaId.raftGroupName(Uuids.of(topic.getId()), replica.getPartition());
  }

  /** Returns the indexes of the entries. Retention may have left none. */
  Range entries() {
    long first = replica.getSegmentStarts(0);
    return new Range(first, Math.max(first, replica.getLastIndex() + 1));
  }

  /** Returns the offsets that the compacted file covers. */
  Range compacted() {
    CompactedInfo info = replica.getCompacted().getInfo();
    return new Range(info.getStartOffset(), info.getEndOffset());
  }

  /** Returns the number of records, including those of aborted transactions. */
  long records() {
    long start = replica.getState().getLogStartOffset();
    long firstUncompacted = Math.max(start, compacted().end());
    return endOffset()
        - firstUncompacted
        + Math.min(firstUncompacted - start, replica.getCompacted().getInfo().getRecords());
  }

  long endOffset() {
    return replica.getState().getNextOffset();
  }

  SnapshotPartition inGeneration(int generation) {
    return new SnapshotPartition(topic, replica.toBuilder().setGeneration(generation).build());
  }

  /** The topic id separates topics of the same name. */
  Path entriesDirectory() {
    return Path.of(
        topic.getName(),
        Uuids.of(topic.getId()).toString(),
        replica.getPartition() + "." + replica.getGeneration());
  }

  /** The footer has a digest of the records, so its checksum tells the files of one range apart. */
  Path compactedDirectory() {
    ByteBuffer footer = ByteBuffer.wrap(replica.getCompacted().toByteArray());
    return entriesDirectory()
        .resolve(
            String.format(
                Locale.ROOT,
                "compacted-%d-%08x",
                compacted().end(),
                Crc32c.of(footer, 0, footer.limit())));
  }

  @Override
  public String toString() {
    return topic.getName() + "/" + replica.getPartition();
  }
}
