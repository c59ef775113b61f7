/**
 * The file formats of the log.
 *
 * <pre>
 * .log   SegmentHeader | batch | batch | ... | SegmentFooter (closed segments only)
 * .idx   header | two RecoveryPointSlots | IndexEntry | IndexEntry | ...
 * </pre>
 *
 * <p>Start with {@link io.millrace.broker.log.segment.LogSegment}, which pairs the two files.
 * {@code SegmentCursor} derives offsets, index entries and the footer from a sequence of batches.
 * {@code SegmentScanner} reads untrusted data for recovery and verification, while {@code
 * HeaderIterator} serves lookups in an open log.
 */
package io.millrace.broker.log.segment;
