/**
 * {@code millrace backup} and {@code millrace restore}, which copy a running cluster's topics to a
 * directory and back. Both are ordinary clients. Start with {@link
 * io.millrace.tools.backup.BackupCommand}.
 *
 * <pre>
 * DIR/snapshots/000002-1c9e07aa.json                      settings and positions of the second run
 * DIR/topics/orders/ID/3.1/000000-016000-5be1f3d0.records offsets 0 to 15999 of partition 3
 * DIR/topics/orders/ID/3.1/016000-016420-907ac2e4.records added by the second run
 * </pre>
 *
 * <p>A run copies the records that the directory lacks, and then writes a {@code Snapshot}. Every
 * file appears by an atomic rename, never changes, and has its checksum in its name. So there is no
 * progress to save: a run that was killed leaves complete files, and the next one continues after
 * them.
 *
 * <p>A restore sends the records to new topics, where they get consecutive offsets from 0. {@code
 * OffsetTranslation} moves the positions of groups and queues with them.
 */
package io.millrace.tools.backup;
