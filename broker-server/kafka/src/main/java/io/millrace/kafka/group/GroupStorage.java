package io.millrace.kafka.group;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.OffsetFetchResult;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * The replicated storage of one group. All futures complete normally, on the coordinator thread,
 * and after the call has returned.
 */
interface GroupStorage {

  /**
   * The result of a commit or an erasure in one partition.
   *
   * @param fenceEpoch the partition's fence epoch, or 0 if it is unknown
   * @param staged whether an open transaction may still replace the offset
   */
  record WriteResult(ErrorCode code, long fenceEpoch, boolean staged) {
    WriteResult(ErrorCode code, long fenceEpoch) {
      this(code, fenceEpoch, false);
    }
  }

  /**
   * Appends to the metadata log. Returns the entry's index, or 0 unless it is known to be applied.
   */
  CompletableFuture<Long> append(MetadataCommand command);

  /** Overwrites committed offsets. An empty value erases the partition's offset. */
  Map<PartitionKey, CompletableFuture<WriteResult>> write(
      Map<PartitionKey, Optional<CommittedOffset>> offsets, long fenceEpoch);

  /** Reads committed offsets from the partition leaders. */
  Map<PartitionKey, CompletableFuture<OffsetFetchResult>> read(Collection<PartitionKey> partitions);

  /** Returns whether a partition seems to have a leader that this broker can reach. */
  boolean isAvailable(PartitionKey partition);

  /** Completes with true if a majority confirms that the entry had this epoch at the call. */
  CompletableFuture<Boolean> confirm(long epoch);
}
