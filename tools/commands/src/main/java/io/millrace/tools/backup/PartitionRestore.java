package io.millrace.tools.backup;

import static java.util.Objects.requireNonNull;

import io.millrace.backup.UploadedReplica;
import io.millrace.backup.message.CapturedReplica;
import io.millrace.backup.message.RestorePlan;
import io.millrace.backup.message.RestoreProgress;
import io.millrace.broker.partition.message.TimeEntry;
import io.millrace.common.MillraceException;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.RestoreRequest;
import io.millrace.protocol.message.RestoreRequest.Step;
import io.millrace.tools.backup.BackupDirectory.RecordFile;
import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Future;

/**
 * Uploads a partition to all of its brokers at once. A majority must complete it. The others copy
 * it from the leader later, as after the loss of a disk. Not thread-safe.
 */
final class PartitionRestore {

  /** Leaves room for the header within the smallest {@code max.frame.bytes}. */
  private static final int REQUEST_BYTES = 1000 << 10;

  /**
   * What the partitions of a restore share.
   *
   * @param failedBrokers the first error of each broker, which then gets no more requests
   */
  record Context(
      Brokers brokers,
      BackupDirectory directory,
      Transfer transfer,
      RestorePlan plan,
      Map<Integer, String> failedBrokers) {}

  private final Context context;
  private final StoredPartition source;
  private final CapturedReplica replica;
  private final Set<Long> segmentStarts;

  /** The new index of the first copied entry. */
  private final long firstCopiedIndex;

  private final RestoreRequest.Builder request;

  /** The brokers that still need the upload. */
  private final Set<Integer> uploading = new TreeSet<>();

  private int tolerableFailures;

  // The payload of the next request.
  private final List<ByteBuffer> pending = new ArrayList<>();
  private int pendingBytes;

  PartitionRestore(Context context, StoredPartition source) {
    this.context = context;
    this.source = source;
    replica = source.replica();
    segmentStarts = new HashSet<>(replica.getSegmentStartsList());
    // The records before a log's first TIME entry have their time from the segment's header. That
    // is not copied, so the log gets a TIME entry in front.
    boolean needsTime = replica.getFirstLogTimeMillis() > 0 && source.entryCount() > 0;
    firstCopiedIndex = UploadedReplica.FIRST_INDEX + (needsTime ? 1 : 0);

    request =
        RestoreRequest.newBuilder()
            .setPlanId(context.plan.getId())
            .setTopic(source.newName)
            .setPartition(replica.getPartition());
    uploading.addAll(source.brokersIn(context.plan));
    tolerableFailures = (uploading.size() - 1) / 2;
  }

  void run() throws IOException, InterruptedException {
    request.setStep(Step.OPEN).setPosition(replica.getFirstOffset());
    long nextIndex = send(ByteBuffer.allocate(0));
    if (uploading.isEmpty()) {
      return; // An earlier run has completed it.
    }
    uploadEntries(nextIndex);
    uploadCompacted();
    byte[] state = replica.toByteArray();
    for (int from = 0; from < state.length; from += REQUEST_BYTES) {
      request.setStep(Step.WRITE_STATE).setPosition(from);
      send(ByteBuffer.wrap(state, from, Math.min(REQUEST_BYTES, state.length - from)));
    }
    request.setStep(Step.COMPLETE).setPosition(firstCopiedIndex + source.entryCount());
    send(ByteBuffer.allocate(0));
  }

  private void uploadEntries(long nextIndex) throws IOException, InterruptedException {
    request.setStep(Step.WRITE_ENTRIES).setPosition(nextIndex);
    source.forEachEntry(Math.max(0, nextIndex - firstCopiedIndex), this::addEntry);
    flush();
  }

  private void addEntry(long originalIndex, ByteBuffer batch)
      throws IOException, InterruptedException {
    if (request.getPosition() + pending.size() < firstCopiedIndex) {
      ByteBuffer time =
          ControlBatch.encode(
              ControlType.TIME,
              TimeEntry.newBuilder().setLogTimeMillis(replica.getFirstLogTimeMillis()).build());
      BatchHeader.patch(time, replica.getFirstOffset(), BatchHeader.partitionLeaderEpoch(batch, 0));
      add(time);
    } else if (segmentStarts.contains(originalIndex)) {
      flush();
      request.setNewSegment(true);
    }
    add(batch);
  }

  private void uploadCompacted() throws IOException, InterruptedException {
    request.setStep(Step.WRITE_COMPACTED).setPosition(0);
    for (RecordFile file : source.compactedFiles()) {
      for (ByteBuffer batch : context.directory.readRecords(file)) {
        add(batch);
      }
    }
    flush();
  }

  private void add(ByteBuffer batch) throws IOException, InterruptedException {
    if (pendingBytes + batch.remaining() > REQUEST_BYTES) {
      flush();
    }
    pending.add(batch);
    pendingBytes += batch.remaining();
  }

  private void flush() throws IOException, InterruptedException {
    if (!pending.isEmpty()) {
      ByteBuffer payload = ByteBuffer.allocate(pendingBytes);
      pending.forEach(batch -> payload.put(batch.duplicate()));
      send(payload.flip());
      context.transfer.count(pending);
      long advance = request.getStep() == Step.WRITE_ENTRIES ? pending.size() : pendingBytes;
      request.setPosition(request.getPosition() + advance).clearNewSegment();
      pending.clear();
      pendingBytes = 0;
    }
  }

  /**
   * Sends the request to all uploading brokers, and returns the lowest index that one of them
   * lacks.
   */
  private long send(ByteBuffer payload) throws IOException, InterruptedException {
    Map<Integer, Future<ByteBuffer>> responses = new TreeMap<>();
    for (int broker : List.copyOf(uploading)) {
      if (context.failedBrokers.containsKey(broker)) {
        giveUp(broker);
      } else {
        responses.put(broker, context.brokers.send(broker, request.build(), payload));
      }
    }
    long nextIndex = Long.MAX_VALUE;
    for (int broker : responses.keySet()) {
      try {
        var progress =
            RestoreProgress.parseFrom(context.brokers.await(requireNonNull(responses.get(broker))));
        if (progress.getComplete()) {
          uploading.remove(broker);
        } else {
          nextIndex = Math.min(nextIndex, progress.getNextIndex());
        }
      } catch (MillraceException e) {
        context.failedBrokers.putIfAbsent(broker, e.text());
        giveUp(broker);
      }
    }
    return nextIndex;
  }

  private void giveUp(int broker) {
    uploading.remove(broker);
    if (tolerableFailures-- == 0) {
      throw new CommandException(
          "cannot upload %s to broker %d: %s. No topic was created; run the same command again to continue",
          source.snapshot, broker, context.failedBrokers.get(broker));
    }
  }
}
