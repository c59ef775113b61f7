/**
 * Key compaction: keeps only the latest record of each key. A first reader can skip this package.
 *
 * <p>The leader evaluates {@code CompactionPolicy} and replicates a <em>clean point</em>. Every
 * replica then runs the {@code Compactor}, which merges its compacted file and the segments below
 * that point into a new file. {@link io.millrace.broker.replica.compaction.CompactionManager}
 * schedules both. See also {@code docs/inside/compaction.md}.
 */
package io.millrace.broker.replica.compaction;
