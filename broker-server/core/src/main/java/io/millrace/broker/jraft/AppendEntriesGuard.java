package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.RaftOutter.EntryMeta;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.protocol.batch.BatchHeader;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Consumer;

/**
 * Validates AppendEntries requests before JRaft handles them, one at a time.
 *
 * <p>A current leader has every committed entry (Leader Completeness, Raft section 5.4). JRaft
 * relies on this and acknowledges entries up to its applied index without comparing terms ({@code
 * LogManagerImpl.checkAndResolveConflict}). A leader that lost committed entries would thus get
 * acks for data that no follower stored. This guard stops the replica instead.
 *
 * <p>It also verifies the CRC of each batch.
 */
final class AppendEntriesGuard {

  /** The state of the local replica. */
  public interface Applied {
    long appliedIndex();

    /** Returns the term of an entry on disk, or 0 if it is absent. */
    long termAt(long index);

    /**
     * Returns the term according to JRaft, which may have replaced an entry that is still on disk.
     * May block.
     */
    long newestTermAt(long index);

    long currentTerm();
  }

  private final Applied applied;
  private final Consumer<String> onDivergence;

  /**
   * Creates a guard.
   *
   * @param onDivergence called for each conflicting request; must stop the replica
   */
  public AppendEntriesGuard(Applied applied, Consumer<String> onDivergence) {
    this.applied = applied;
    this.onDivergence = onDivergence;
  }

  Status validate(AppendEntriesRequest request) {
    if (checkAppliedTerms(request) instanceof Failure divergence) {
      onDivergence.accept(divergence.message());
      return divergence;
    }
    return checkBatches(request);
  }

  private Status checkAppliedTerms(AppendEntriesRequest request) {
    // Read the applied index before the term. An entry is applied only after its term was seen, so
    // a stale leader is never compared with newer entries.
    long appliedIndex = applied.appliedIndex();
    if (request.getTerm() < applied.currentTerm()) {
      return Status.OK; // JRaft rejects a stale leader, whose log may differ.
    }
    long index = request.getPrevLogIndex();
    Status found = compare(index, request.getPrevLogTerm(), appliedIndex, request);
    for (int i = 0; found.isOk() && i < request.getEntriesCount() && index < appliedIndex; i++) {
      index++;
      found = compare(index, request.getEntries(i).getTerm(), appliedIndex, request);
    }
    return found;
  }

  private Status compare(long index, long term, long appliedIndex, AppendEntriesRequest request) {
    if (index == 0 || index > appliedIndex) {
      return Status.OK;
    }
    long own = applied.termAt(index);
    if (own != 0 && own != term) {
      own = applied.newestTermAt(index);
    }
    if (own == 0 || own == term) {
      return Status.OK;
    }
    return Failure.rejected(
        ("divergence: entry %s is committed here in term %s,"
                + " but %s, leader of term %s, has it in term %s")
            .formatted(index, own, request.getServerId(), request.getTerm(), term));
  }

  /**
   * Removes the applied entries from a validated request that starts in the prefix that JRaft has
   * truncated.
   *
   * <p>JRaft would reject such a request, because it no longer knows the previous entry's term. The
   * leader would then probe backwards, send its snapshot and start over, indefinitely. Applied
   * entries need no consistency check, because they are committed (Raft section 5.4).
   */
  AppendEntriesRequest skipTruncatedPrefix(AppendEntriesRequest request) {
    long previous = request.getPrevLogIndex();
    long appliedIndex = applied.appliedIndex();
    if (previous == 0 || previous >= appliedIndex || applied.newestTermAt(previous) != 0) {
      return request;
    }
    AppendEntriesRequest.Builder rest = request.toBuilder().clearEntries().clearData();
    List<EntryMeta> entries = request.getEntriesList();
    if (previous + entries.size() <= appliedIndex) {
      // Index 0 matches every log. JRaft still checks the leader's term.
      return rest.setPrevLogIndex(0).setPrevLogTerm(0).build();
    }
    int skipped = (int) (appliedIndex - previous);
    long skippedBytes = entries.stream().limit(skipped).mapToLong(EntryMeta::getDataLen).sum();
    return rest.setPrevLogIndex(appliedIndex)
        .setPrevLogTerm(entries.get(skipped - 1).getTerm())
        .addAllEntries(entries.subList(skipped, entries.size()))
        .setData(request.getData().substring((int) skippedBytes))
        .build();
  }

  /** Returns whether a validated request contains a record batch. */
  static boolean hasRecords(AppendEntriesRequest request) {
    if (!request.hasData()) {
      return false;
    }
    // Slice, because the buffer may not start at position 0.
    ByteBuffer data = request.getData().asReadOnlyByteBuffer().slice();
    int at = 0;
    for (EntryMeta meta : request.getEntriesList()) {
      if (meta.getType() == EntryType.ENTRY_TYPE_DATA && !BatchHeader.isControl(data, at)) {
        return true;
      }
      at += (int) meta.getDataLen();
    }
    return false;
  }

  private static Status checkBatches(AppendEntriesRequest request) {
    if (!request.hasData()) {
      return Status.OK;
    }
    ByteBuffer data = request.getData().asReadOnlyByteBuffer();
    long index = request.getPrevLogIndex();
    for (EntryMeta meta : request.getEntriesList()) {
      index++;
      int length = Math.toIntExact(meta.getDataLen());
      if (length > data.remaining()) {
        return Failure.corrupt(
            "entry " + index + " claims " + length + " bytes, " + data.remaining() + " are left");
      }
      if (meta.getType() == EntryType.ENTRY_TYPE_DATA) {
        ByteBuffer batch = data.slice(data.position(), length);
        if (length < BatchHeader.SIZE
            || BatchHeader.sizeInBytes(batch, 0) != length
            || !BatchHeader.isIntact(batch, 0)) {
          return Failure.corrupt(
              "entry " + index + " was corrupted in transit from " + request.getServerId());
        }
      }
      data.position(data.position() + length);
    }
    return Status.OK;
  }
}
