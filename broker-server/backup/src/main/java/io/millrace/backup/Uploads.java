package io.millrace.backup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.backup.message.DiskRoom;
import io.millrace.backup.message.RestorePlan;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.message.ReplicaImage;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.common.ErrorCode;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.regex.Matcher;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The replicas that a restore builds on this broker, in {@code topics/restore}. The reconciler
 * moves a complete one into place once its topic exists. This class deletes those that it never
 * will. Thread-safe.
 */
final class Uploads {

  private static final Logger LOG = LoggerFactory.getLogger(Uploads.class);
  private static final long CLEANUP_MILLIS = 5000;

  private final BrokerServices broker;
  private final Disk disk;
  private final Path root;

  @GuardedBy("this")
  private final Map<Path, UploadedReplica> byDirectory = new HashMap<>();

  private volatile boolean closed;

  Uploads(BrokerServices broker) {
    this.broker = broker;
    this.disk = broker.disk();
    this.root = DataLayout.topics(broker.dataDirectory()).resolve(DataLayout.RESTORE);
  }

  /**
   * Returns an upload, or throws {@link RejectedException} unless the plan has it on this broker.
   */
  synchronized UploadedReplica get(RestorePlan plan, String topic, int partition) {
    if (closed) {
      throw new RejectedException(ErrorCode.SHUTTING_DOWN, "the broker is shutting down");
    }
    for (TopicImage each : plan.getTopicsList()) {
      if (each.getName().equals(topic) && partition >= 0 && partition < each.getPartitionsCount()) {
        List<Integer> brokers =
            each.getPartitions(partition).getReplicasList().stream()
                .map(ReplicaImage::getBroker)
                .toList();
        if (brokers.contains(broker.identity().id()) && !plan.getPublished()) {
          var identity =
              new LogIdentity(broker.identity().clusterId(), Uuids.of(each.getId()), partition);
          return byDirectory.computeIfAbsent(
              root.resolve(DataLayout.replicaName(identity.topicId(), partition)),
              directory ->
                  new UploadedReplica(
                      disk,
                      directory,
                      identity,
                      brokers,
                      new RestoredPartition(plan, broker.restorers())));
        }
      }
    }
    throw new RejectedException("this broker expects no upload of %s-%d", topic, partition);
  }

  /**
   * Returns how many more bytes may be uploaded. Uploads stop at twice the free space at which
   * producers do, so that a restore never stops another topic.
   */
  long roomBytes() throws IOException {
    return disk.usableBytes(broker.dataDirectory()) - 2 * broker.diskSpace().limits().lowBytes();
  }

  synchronized DiskRoom measureSpace() throws IOException {
    return DiskRoom.newBuilder()
        .setDisk(disk.fileSystemId(broker.dataDirectory()))
        .setRoomBytes(roomBytes())
        .setUploadedBytes(disk.exists(root) ? bytesBelow(root) : 0)
        .build();
  }

  private long bytesBelow(Path directory) throws IOException {
    long bytes = 0;
    for (Path each : disk.list(directory)) {
      if (disk.isDirectory(each)) {
        bytes += bytesBelow(each);
      } else {
        try (DiskFile file = disk.open(each, false)) {
          bytes += file.size();
        }
      }
    }
    return bytes;
  }

  void scheduleCleanup() {
    broker
        .scheduler()
        .schedule(
            CLEANUP_MILLIS,
            () -> {
              if (!closed) {
                broker.diskPool().execute(this::cleanUp);
              }
            });
  }

  private synchronized void cleanUp() {
    try {
      // Metadata from before a restart may lack the plan.
      if (!closed && broker.isCaughtUp() && disk.exists(root)) {
        for (Path directory : disk.list(root)) {
          if (!isNeeded(directory, broker.metadata().state())) {
            close(directory);
            disk.deleteTree(directory);
          }
        }
        if (PendingRestore.of(broker.metadata().state()).equals(PendingRestore.NONE)) {
          List.copyOf(byDirectory.keySet()).forEach(this::close);
        }
      }
    } catch (IOException e) {
      LOG.warn("Failed to delete the files of an abandoned restore; will retry", e);
    }
    scheduleCleanup();
  }

  private boolean isNeeded(Path directory, MetadataState state) {
    Matcher name = DataLayout.REPLICA_NAME.matcher(directory.getFileName().toString());
    if (!name.matches()) {
      return true; // It is not ours.
    }
    UUID topicId = UUID.fromString(name.group(1));
    PartitionEntry partition =
        state.raftGroup(new RaftGroupId(topicId, Integer.parseInt(name.group(2))));
    if (partition != null) {
      // Its place is either taken by this upload, or given to a new replica that copies the leader.
      return partition.replica(broker.identity().id(), 0) != null;
    }
    RestorePlan plan = PendingRestore.of(state).plan();
    return !plan.getPublished()
        && plan.getTopicsList().stream().anyMatch(topic -> Uuids.of(topic.getId()).equals(topicId));
  }

  synchronized void close() {
    closed = true;
    List.copyOf(byDirectory.keySet()).forEach(this::close);
  }

  @GuardedBy("this")
  private void close(Path directory) {
    UploadedReplica upload = byDirectory.remove(directory);
    try {
      if (upload != null) {
        upload.close();
      }
    } catch (IOException e) {
      LOG.warn("Failed to close {}", directory, e);
    }
  }
}
