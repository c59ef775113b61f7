package io.millrace.broker.replica.repair;

import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.compacted.CompactedPrefix;
import io.millrace.protocol.message.CompactedInfo;
import io.millrace.protocol.message.ReplicaFetchRequest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;

/**
 * Copies a compacted file between brokers: first its batches, then its footer. Both sides verify
 * every checksum.
 */
final class CompactedTransfer {

  private static final int PART_BYTES = 1 << 20;

  private CompactedTransfer() {}

  /** Reads the requested part on the source. */
  static ReplicaSource.Entries serve(CompactedFile file, ReplicaFetchRequest request)
      throws IOException {
    if (!file.info().equals(request.getCompacted())) {
      return ReplicaSource.Entries.CHANGED;
    }
    NavigableMap<Long, ByteBuffer> batches = new TreeMap<>();
    file.scan(
        request.getCompactedOffset(),
        (batch, position) -> {
          batches.put(position, batch);
          return position + batch.remaining() - batches.firstKey() < PART_BYTES;
        });
    return new ReplicaSource.Entries(
        false, batches.isEmpty() ? List.of(file.encodedFooter()) : List.copyOf(batches.values()));
  }

  /** Installs the file of a peer whose entries the target's log has already. */
  static void copy(PeerLog source, RepairTarget target) throws IOException, InterruptedException {
    PartitionLog log = target.log();
    CompactedInfo file = source.compacted();
    if (file.getEndOffset() > log.logEndOffset()) {
      throw new SourceChangedException(source, "it has compacted entries that are not copied yet");
    }
    target.report("copying " + file.getBytes() + " compacted bytes from broker " + source.broker());
    log.sync();
    long minFreeBytes = target.context.diskSpace().limits().criticalBytes();
    try (CompactedPrefix.Replacement output = log.compacted().replace(minFreeBytes)) {
      long offset = file.getStartOffset();
      while (offset < file.getEndOffset()) {
        ByteBuffer batches = target.fetchCompacted(source, offset);
        offset = verify(batches, offset, source);
        output.append(batches);
      }
      output.append(target.fetchCompacted(source, offset));
      output.commit();
    }
  }

  /** Checks that the batches continue at an offset, and returns the offset after them. */
  private static long verify(ByteBuffer batches, long baseOffset, PeerLog source)
      throws IOException {
    List<ByteBuffer> verified =
        CopiedBatches.split(batches, baseOffset, "broker " + source.broker());
    if (verified.isEmpty()) {
      throw new IOException("broker " + source.broker() + " sent no batch at offset " + baseOffset);
    }
    return CopiedBatches.offsetAfter(verified.get(verified.size() - 1));
  }
}
