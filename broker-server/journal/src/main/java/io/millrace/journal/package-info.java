/**
 * Lets the partitions of a broker share one fsync. Start with {@link io.millrace.journal.Journal},
 * and see docs/inside/journal.md.
 */
package io.millrace.journal;
