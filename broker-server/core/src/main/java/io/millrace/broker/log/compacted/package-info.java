/**
 * Stores the compacted prefix of a partition. A first reader can skip this package.
 *
 * <p>Segments are Raft entries, so they are never rewritten. The records that survive compaction
 * are copied to one immutable {@link io.millrace.broker.log.compacted.CompactedFile}, and the
 * segments are then deleted as retention would delete them. In Raft's terms, the file is part of
 * the snapshot.
 *
 * <p>{@code CompactedPrefix} owns the file of an open log and replaces it atomically. The package
 * {@code replica.compaction} selects the records. See also {@code docs/inside/compaction.md}.
 */
package io.millrace.broker.log.compacted;
