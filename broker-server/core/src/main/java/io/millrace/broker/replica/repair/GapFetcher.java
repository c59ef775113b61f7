package io.millrace.broker.replica.repair;

import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.repair.SegmentRepair;
import io.millrace.broker.log.repair.SegmentRepair.Gap;
import io.millrace.broker.log.repair.SegmentRepair.Plan;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Fetches the entries of a segment's gaps, which a rebuild requests in ascending order.
 *
 * <p>A readable entry after the corruption serves as a witness: any peer that has it, with the same
 * term, has identical earlier entries (Log Matching, Raft section 5.3).
 */
final class GapFetcher implements SegmentRepair.EntrySource {

  private final RepairTarget target;
  private final Plan segment;
  private final List<PeerLog> peers;
  private Iterator<BatchEntry> fetched = Collections.emptyIterator();

  @SuppressWarnings("NullAway.Init") // Set by the first call to batch, which starts a gap.
  private PeerLog source;

  private long nextOffset;

  GapFetcher(RepairTarget target, Plan segment, List<PeerLog> peers) {
    this.target = target;
    this.segment = segment;
    this.peers = peers;
  }

  @Override
  public ByteBuffer batch(long index) throws IOException, InterruptedException {
    for (Gap gap : segment.gaps()) {
      if (gap.firstIndex() == index) {
        source = sourceOf(gap, segment, peers).orElseThrow();
        nextOffset = gap.firstOffset();
        fetched = Collections.emptyIterator();
      }
    }
    if (!fetched.hasNext()) {
      long previousTerm = index == source.firstIndex() ? 0 : source.terms().termAt(index - 1);
      fetched = target.fetch(source, index, previousTerm, nextOffset).iterator();
      if (!fetched.hasNext()) {
        throw new SourceChangedException(source, "it no longer has entry " + index);
      }
    }
    BatchEntry entry = fetched.next();
    if (entry.index() != index || entry.term() != source.terms().termAt(index)) {
      throw RepairTarget.invalidEntry(source, index, "unexpected index or term");
    }
    nextOffset = CopiedBatches.offsetAfter(entry.batch());
    return entry.batch();
  }

  /** Returns a peer that has the segment's witness entry and can read the gap. */
  private static Optional<PeerLog> sourceOf(Gap gap, Plan segment, List<PeerLog> peers) {
    long witness = segment.witnessIndex();
    return peers.stream()
        .filter(peer -> witness != 0 && peer.present() && peer.canRead(witness, witness + 1))
        .filter(peer -> peer.terms().termAt(witness) == segment.witnessTerm())
        .filter(peer -> peer.canRead(gap.firstIndex(), gap.nextIndex()))
        .findFirst();
  }

  static @Nullable Gap firstGapWithoutSource(Plan segment, List<PeerLog> peers) {
    return segment.gaps().stream()
        .filter(gap -> sourceOf(gap, segment, peers).isEmpty())
        .findFirst()
        .orElse(null);
  }
}
