package io.millrace.broker.replica.repair;

import com.google.protobuf.ByteString;
import io.millrace.broker.log.ReadableLog;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.EntriesDigest;
import io.millrace.protocol.message.PartitionDigestsRequest;
import io.millrace.protocol.message.PartitionDigestsResponse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;

/**
 * Computes digests of entry ranges, which {@code partition verify} compares across replicas.
 * Reading an entry also verifies its checksum.
 */
final class EntryDigests {

  /** Limits the bytes read per request, to avoid a timeout. */
  private static final long MAX_BYTES = 64L << 20;

  private static final int DIGEST_BYTES = 16;
  private static final int FIELD_BYTES = 8 + 4 + 8 + 4 + 4;

  private EntryDigests() {}

  static PartitionDigestsResponse of(ReadableLog log, PartitionDigestsRequest request)
      throws IOException {
    long rangeSize = Math.max(1, request.getEntriesEach());
    long index = Math.max(request.getFromIndex(), log.firstIndex());
    long end = Math.min(request.getNextIndex(), log.lastIndex() + 1);
    PartitionDigestsResponse.Builder response = PartitionDigestsResponse.newBuilder();
    long bytes = 0;
    while (index < end && bytes < MAX_BYTES) {
      long next = Math.min(end, (index / rangeSize + 1) * rangeSize);
      Range range = digestRange(log, index, next);
      if (range == null) {
        break; // The range was deleted concurrently.
      }
      response.addDigests(range.digest());
      bytes += range.bytes();
      index = next;
    }
    return response.setNextIndex(index).build();
  }

  private record Range(EntriesDigest digest, long bytes) {}

  private static Range digestRange(ReadableLog log, long first, long next) throws IOException {
    MessageDigest sha = sha256();
    ByteBuffer fields = ByteBuffer.allocate(FIELD_BYTES);
    EntriesDigest.Builder digest =
        EntriesDigest.newBuilder().setFirstIndex(first).setNextIndex(next);
    long bytes = 0;
    for (long index = first; index < next; index++) {
      ByteBuffer batch = log.read(index);
      if (batch == null) {
        return null;
      }
      int at = batch.position();
      long offset = BatchHeader.baseOffset(batch, at);
      fields.clear();
      fields.putLong(index).putInt(BatchHeader.partitionLeaderEpoch(batch, at)).putLong(offset);
      fields.putInt(batch.remaining()).putInt(BatchHeader.crc(batch, at));
      sha.update(fields.flip());
      bytes += batch.remaining();
      if (index == first) {
        digest.setFirstOffset(offset);
      }
      digest.setNextOffset(RepairTarget.offsetAfter(batch.slice()));
    }
    byte[] hash = sha.digest();
    return new Range(
        digest.setDigest(ByteString.copyFrom(Arrays.copyOf(hash, DIGEST_BYTES))).build(), bytes);
  }

  private static MessageDigest sha256() {
    try {
      return MessageDigest.getInstance("SHA-256");
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("SHA-256 is unavailable", e);
    }
  }
}
