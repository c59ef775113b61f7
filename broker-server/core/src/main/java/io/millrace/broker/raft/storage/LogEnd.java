package io.millrace.broker.raft.storage;

import java.util.Comparator;

/**
 * The last entry of a log. Ends are ordered by how up to date their logs are (Raft section 5.4.1):
 * by term, and then by index.
 */
public record LogEnd(long term, long index) implements Comparable<LogEnd> {

  /** The end of a log that has never had an entry. */
  public static final LogEnd EMPTY = new LogEnd(0, 0);

  private static final Comparator<LogEnd> ORDER =
      Comparator.comparingLong(LogEnd::term).thenComparingLong(LogEnd::index);

  /** Returns an end that only a log with an entry of a later term reaches. */
  public static LogEnd ofTerm(long term) {
    return new LogEnd(term, Long.MAX_VALUE);
  }

  /** Returns whether a log with this end is at least as up to date as one with the other. */
  public boolean reaches(LogEnd other) {
    return compareTo(other) >= 0;
  }

  @Override
  public int compareTo(LogEnd other) {
    return ORDER.compare(this, other);
  }

  @Override
  public String toString() {
    return (index == Long.MAX_VALUE ? "the end" : "entry " + index) + " of term " + term;
  }
}
