/**
 * {@code millrace backup} and {@code millrace restore}, which copy the replicas of a running
 * cluster to a directory and back. See {@code docs/inside/backup.md}, and start with {@link
 * io.millrace.tools.backup.BackupCommand}.
 *
 * <pre>
 * DIR/snapshots/000002-CRC.snapshot                  the cut of the second run
 * DIR/topics/orders/ID/3.1/0001-0940-TAG-CRC.records entries 1 to 939 of partition 3
 * DIR/topics/orders/ID/3.1/0940-0988-TAG-CRC.records added by the second run
 * DIR/topics/prices/ID/0.1/compacted-END-CRC/        a compacted file, in parts named by offset
 * </pre>
 *
 * <p>A run copies the entries that the directory lacks, and then writes a snapshot. Every file is
 * compressed with zstd, appears by an atomic rename, never changes, and has its checksum in its
 * name. So there is no progress to save: a run that was killed leaves complete files, and the next
 * one continues after them.
 */
package io.millrace.tools.backup;
