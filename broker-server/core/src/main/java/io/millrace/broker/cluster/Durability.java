package io.millrace.broker.cluster;

import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.protocol.message.TopicSettings;

/** Explains a topic's durability guarantee to users, for {@code topic describe}. */
public final class Durability {

  private Durability() {}

  static String describe(TopicEntry topic) {
    boolean resizing = topic.partitions().stream().anyMatch(PartitionEntry::isResizing);
    return (resizing ? "Once the replication factor has finished changing: " : "")
        + describe(topic.settings());
  }

  public static String describe(TopicSettings settings) {
    int replicas = settings.getReplicas();
    String quorum =
        replicas == 1 ? "the only replica" : (replicas / 2 + 1) + " of " + replicas + " replicas";
    String unsynced =
        replicas == 1
            ? "Unsynced records are lost when the broker loses power."
            : "Unsynced records can be lost if one replica loses power and the rest of its quorum"
                + " fails before it catches up.";
    String policy =
        switch (settings.getFsync()) {
          case FSYNC_ALWAYS ->
              "fsync=always: an ack means that %s synced the record. It survives any power loss."
                  .formatted(quorum);
          case FSYNC_INTERVAL ->
              "fsync=interval: an ack means that %s wrote the record; it is synced within %s ms. %s"
                  .formatted(quorum, settings.getFsyncIntervalMillis(), unsynced);
          case FSYNC_OS ->
              "fsync=os: an ack means that %s wrote the record; the OS syncs it later. %s"
                  .formatted(quorum, unsynced);
          default -> "Unknown fsync policy " + settings.getFsyncValue() + ".";
        };
    return policy + " Disk failures tolerated: " + (replicas - 1) / 2 + ".";
  }
}
