package io.millrace.broker.replica.repair;

import com.google.protobuf.ByteString;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.ReadableLog;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.EntriesDigest;
import io.millrace.protocol.message.PartitionDigestsRequest;
import io.millrace.protocol.message.PartitionDigestsResponse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Computes digests of entry ranges, which {@code partition verify} compares across replicas.
 * Reading an entry also verifies its checksum.
 */
final class EntryDigests {

  /**
   * A response ends after the range that exceeds this time, so that the request does not expire.
   */
  private static final long MAX_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

  private static final int MAX_COMPACTED_BYTES = 16 << 20;
  private static final int DIGEST_BYTES = 16;
  private static final int FIELD_BYTES = 8 + 4 + 8 + 4 + 4;

  private EntryDigests() {}

  static PartitionDigestsResponse of(
      ReadableLog log, PartitionDigestsRequest request, LongSupplier nanoClock) throws IOException {
    if (request.hasCompactedOffset()) {
      long next =
          log instanceof PartitionLog open
              ? open.compactedReader().verify(request.getCompactedOffset(), MAX_COMPACTED_BYTES)
              : -1;
      return PartitionDigestsResponse.newBuilder().setNextCompactedOffset(next).build();
    }
    long rangeSize = Math.max(1, request.getEntriesEach());
    long index = Math.max(request.getFromIndex(), log.firstIndex());
    long end = Math.min(request.getNextIndex(), log.lastIndex() + 1);
    PartitionDigestsResponse.Builder response = PartitionDigestsResponse.newBuilder();
    long start = nanoClock.getAsLong();
    while (index < end) {
      long next = Math.min(end, (index / rangeSize + 1) * rangeSize);
      EntriesDigest digest = digestRange(log, index, next);
      if (digest == null) {
        break; // The range was deleted concurrently.
      }
      response.addDigests(digest);
      index = next;
      if (nanoClock.getAsLong() - start > MAX_NANOS) {
        break;
      }
    }
    return response.setNextIndex(index).build();
  }

  private static @Nullable EntriesDigest digestRange(ReadableLog log, long first, long next)
      throws IOException {
    MessageDigest sha = sha256();
    ByteBuffer fields = ByteBuffer.allocate(FIELD_BYTES);
    EntriesDigest.Builder digest =
        EntriesDigest.newBuilder().setFirstIndex(first).setNextIndex(next);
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
      if (index == first) {
        digest.setFirstOffset(offset);
      }
      digest.setNextOffset(CopiedBatches.offsetAfter(batch.slice()));
    }
    return digest.setDigest(ByteString.copyFrom(sha.digest(), 0, DIGEST_BYTES)).build();
  }

  private static MessageDigest sha256() {
    try {
      return MessageDigest.getInstance("SHA-256");
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("SHA-256 is unavailable", e);
    }
  }
}
