package io.millrace.broker.log;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * The outcome of log recovery.
 *
 * @param truncatedBytes size of the torn tail that was removed
 * @param firstTruncatedIndex the first entry of that tail, or 0
 * @param batchesChecked number of batches whose checksum was verified
 * @param quarantined new locations of segments that did not continue the log
 * @param notes descriptions of other repairs
 * @param truncatedAfterSyncFailure whether an earlier fsync failure forced truncation to the
 *     recovery point; unless the policy is {@code ALWAYS}, this may remove acknowledged entries
 */
public record RecoveryReport(
    long truncatedBytes,
    long firstTruncatedIndex,
    long batchesChecked,
    List<Path> quarantined,
    List<String> notes,
    boolean truncatedAfterSyncFailure,
    long durationMillis) {

  /** Returns one line for logs and status output. */
  public String summary() {
    List<String> parts = new ArrayList<>();
    parts.add("checked " + batchesChecked + " batches in " + durationMillis + " ms");
    if (truncatedBytes > 0) {
      parts.add("truncated " + truncatedBytes + " unsynced bytes at index " + firstTruncatedIndex);
    }
    if (!quarantined.isEmpty()) {
      parts.add("quarantined " + quarantined);
    }
    parts.addAll(notes);
    return String.join("; ", parts);
  }
}
