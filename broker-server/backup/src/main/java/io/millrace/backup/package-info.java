/**
 * The broker's side of {@code millrace backup} and {@code millrace restore}. A restored cluster is
 * the original after a power loss at one instant. See {@code docs/inside/backup.md}.
 *
 * <p>For a backup, read {@code LocalCut} and then {@code BackupApi}. For a restore, read {@code
 * RestoreApi}, which shows how the other classes work together.
 */
package io.millrace.backup;
