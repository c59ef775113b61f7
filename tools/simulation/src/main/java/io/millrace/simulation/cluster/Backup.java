package io.millrace.simulation.cluster;

import com.google.protobuf.ByteString;
import io.millrace.backup.UploadedReplica;
import io.millrace.backup.message.CapturedReplica;
import io.millrace.backup.message.Cut;
import io.millrace.backup.message.RestorePlan;
import io.millrace.backup.message.RestoreProgress;
import io.millrace.backup.message.RestoreSpec;
import io.millrace.broker.cluster.message.ReplicaImage;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.partition.message.TimeEntry;
import io.millrace.broker.replica.repair.CopiedBatches;
import io.millrace.common.MillraceException;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BackupRequest;
import io.millrace.protocol.message.CompactedInfo;
import io.millrace.protocol.message.RestoreRequest;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.function.ToIntFunction;

/**
 * A cut and a copy of its partitions, in memory. It follows the steps of the commands {@code
 * backup} and {@code restore}, which need real files and threads.
 *
 * <p>The instant of the cut lies between {@code began} and {@code ended}.
 */
record Backup(Cut cut, double began, double ended, List<Backup.Copy> copies) {

  record Copy(CapturedReplica replica, List<ByteBuffer> entries, List<ByteBuffer> compacted) {}

  /** Returns false if the record is certainly not in the backup. */
  boolean mayHave(Write write) {
    return write.offset < endOf(write.partition);
  }

  /** Returns the offset after a partition's last record, or 0 if it did not exist yet. */
  long endOf(PartitionModel partition) {
    return cut.getReplicasList().stream()
        .filter(replica -> isOf(replica, partition))
        .mapToLong(replica -> replica.getState().getNextOffset())
        .findAny()
        .orElse(0);
  }

  /** A restore keeps the lower half of a topic's id. */
  static boolean isOf(CapturedReplica replica, PartitionModel partition) {
    return replica.getPartition() == partition.number
        && replica.getTopicId().endsWith(partition.topic.id().substring(Long.BYTES));
  }

  static String raftGroupOf(CapturedReplica replica) {
    return ReplicaId.raftGroupName(Uuids.of(replica.getTopicId()), replica.getPartition());
  }

  /** Copies the partitions, or throws {@link MillraceException}. */
  static Backup download(Client client, Cut cut, double began, double ended) {
    List<Copy> copies = new ArrayList<>();
    for (CapturedReplica replica : cut.getReplicasList()) {
      var request =
          BackupRequest.newBuilder()
              .setRaftGroup(raftGroupOf(replica))
              .setLastIndex(replica.getLastIndex())
              .setLastTerm(replica.getLastTerm());
      var entries =
          read(
              client,
              replica,
              request.setStep(BackupRequest.Step.READ_ENTRIES),
              replica.getSegmentStarts(0),
              replica.getLastIndex() + 1);
      CompactedInfo file = replica.getCompacted().getInfo();
      request.setStep(BackupRequest.Step.READ_COMPACTED).setCompacted(file);
      var compacted = read(client, replica, request, file.getStartOffset(), file.getEndOffset());
      copies.add(new Copy(replica, entries, compacted));
    }
    return new Backup(cut, began, ended, copies);
  }

  private static List<ByteBuffer> read(
      Client client, CapturedReplica replica, BackupRequest.Builder request, long first, long end) {
    List<ByteBuffer> batches = new ArrayList<>();
    for (long next = first; next < end; ) {
      var response =
          client.exchange(replica.getBroker(), ApiKind.BACKUP, request.setPosition(next), null);
      for (ByteBuffer batch : BatchReader.split(response.payload())) {
        if (next < end) {
          batches.add(batch.slice());
          next = request.hasCompacted() ? CopiedBatches.offsetAfter(batch.slice()) : next + 1;
        }
      }
    }
    return batches;
  }

  /**
   * Restores all topics into a healthy cluster that has none. A fault may have lowered their
   * replicas at the time of the cut, so the caller gives the numbers.
   */
  void restore(Client client, ToIntFunction<String> replicas) {
    var metadata = cut.getMetadata().toBuilder();
    for (TopicImage.Builder topic : metadata.getImageBuilder().getTopicsBuilderList()) {
      topic.getOverridesBuilder().setReplicas(replicas.applyAsInt(topic.getName()));
    }
    byte[] spec =
        RestoreSpec.newBuilder().setBackup(metadata).setFingerprint("all").build().toByteArray();
    var request = RestoreRequest.newBuilder();
    Function<RestoreRequest.Step, ByteBuffer> askLeader =
        step ->
            client.retry(
                "restore",
                Client.COORDINATOR,
                broker ->
                    client
                        .exchange(
                            broker, ApiKind.RESTORE, request.setStep(step), ByteBuffer.wrap(spec))
                        .payload());
    RestorePlan plan =
        Client.parse(RestoreProgress.parser(), askLeader.apply(RestoreRequest.Step.PLAN)).getPlan();
    request.setPlanId(plan.getId());
    List<ByteString> oldIds =
        cut.getMetadata().getImage().getTopicsList().stream().map(TopicImage::getId).toList();
    for (Copy copy : copies) {
      TopicImage topic = plan.getTopics(oldIds.indexOf(copy.replica.getTopicId()));
      int partition = copy.replica.getPartition();
      for (ReplicaImage target : topic.getPartitions(partition).getReplicasList()) {
        new Upload(
                client,
                target.getBroker(),
                request.clone().setTopic(topic.getName()).setPartition(partition))
            .run(copy);
      }
    }
    var unused = askLeader.apply(RestoreRequest.Step.PUBLISH);
  }

  private record Upload(Client client, int broker, RestoreRequest.Builder request) {
    private static final int REQUEST_BYTES = 256 << 10;

    void run(Copy copy) {
      CapturedReplica replica = copy.replica;
      List<ByteBuffer> entries = new ArrayList<>(copy.entries);
      if (replica.getFirstLogTimeMillis() > 0 && !entries.isEmpty()) {
        // The segment's header, which has the time of the first records, is not copied.
        ByteBuffer time =
            ControlBatch.encode(
                ControlType.TIME,
                TimeEntry.newBuilder().setLogTimeMillis(replica.getFirstLogTimeMillis()).build());
        BatchHeader.patch(
            time, replica.getFirstOffset(), BatchHeader.partitionLeaderEpoch(entries.get(0), 0));
        entries.add(0, time);
      }
      send(RestoreRequest.Step.OPEN, replica.getFirstOffset(), ByteString.EMPTY);
      sendAll(RestoreRequest.Step.WRITE_ENTRIES, UploadedReplica.FIRST_INDEX, entries, batch -> 1);
      sendAll(RestoreRequest.Step.WRITE_COMPACTED, 0, copy.compacted, ByteBuffer::remaining);
      send(RestoreRequest.Step.WRITE_STATE, 0, replica.toByteString());
      send(
          RestoreRequest.Step.COMPLETE,
          UploadedReplica.FIRST_INDEX + entries.size(),
          ByteString.EMPTY);
    }

    /** Sends batches, each of which moves the position by its width. */
    private void sendAll(
        RestoreRequest.Step step,
        long first,
        List<ByteBuffer> batches,
        ToIntFunction<ByteBuffer> width) {
      long next = first;
      for (var remaining = batches.iterator(); remaining.hasNext(); ) {
        long position = next;
        ByteString payload = ByteString.EMPTY;
        while (remaining.hasNext() && payload.size() < REQUEST_BYTES) {
          ByteBuffer batch = remaining.next();
          next += width.applyAsInt(batch);
          payload = payload.concat(ByteString.copyFrom(batch.duplicate()));
        }
        send(step, position, payload);
      }
    }

    private void send(RestoreRequest.Step step, long position, ByteString payload) {
      client.exchange(
          broker,
          ApiKind.RESTORE,
          request.setStep(step).setPosition(position),
          ByteBuffer.wrap(payload.toByteArray()));
    }
  }
}
