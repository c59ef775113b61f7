package io.millrace.broker.replica.repair;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.EpochTable;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.io.IOException;
import java.util.OptionalLong;

/**
 * Finds a corrupt term among the newest entries of a log, where no durable checksum covers terms
 * yet.
 *
 * <p>A flipped bit there makes the log look more up to date than the others (Raft section 5.4.1).
 * It would win an election or become the source of a resync, and the other replicas would truncate
 * committed entries. Two rules expose it: a replica stores a term before any entry of that term,
 * and every leader starts its term with a configuration entry.
 */
public final class TermCheck {

  private TermCheck() {}

  /**
   * Returns the index of the first entry after the checkpoint that breaks one of the rules. Blocks
   * to read the first entry of each term.
   *
   * @param currentTerm the term in the replica's hard state
   */
  public static OptionalLong firstImpossibleEntry(
      PartitionLog log, long checkpointIndex, long currentTerm) throws IOException {
    EpochTable terms = log.epochs();
    for (int i = 0; i < terms.size(); i++) {
      long index = terms.firstIndex(i);
      if (index > checkpointIndex && (terms.term(i) > currentTerm || !mayStartTerm(log, index))) {
        return OptionalLong.of(index);
      }
    }
    return OptionalLong.empty();
  }

  private static boolean mayStartTerm(PartitionLog log, long index) throws IOException {
    return index <= log.firstIndex()
        || ControlBatch.typeOf(requireNonNull(log.read(index))) == ControlType.CONF.code();
  }
}
