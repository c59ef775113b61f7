package io.millrace.queue.index;

import static java.util.Objects.requireNonNullElse;
import static java.util.Objects.requireNonNullElseGet;

import java.util.Arrays;

/**
 * The unfinished records of each key, as linked lists on disk.
 *
 * <p>Records are indexed and finished roughly in the order of their offsets. So the links of
 * neighbouring offsets share a row, which is written and read once for all of them. A link is two
 * numbers:
 *
 * <pre>
 * 0, 0                 the record is in no list
 * offset, 0            its successor
 * hash, odd number     it is the last of the key with this hash
 * </pre>
 *
 * <p>Not thread-safe.
 */
final class KeyChains implements AutoCloseable {
  static final long NONE = -1;

  private static final int LINKS_PER_ROW = 16;
  private static final long[] NO_LINKS = new long[2 * LINKS_PER_ROW];

  /** Maps a key's hash to the offset of its last record. */
  private final IndexStore.CachedTable tails;

  private final IndexStore.CachedTable links;

  KeyChains(IndexStore store) {
    tails = store.newCachedTable();
    links = store.newCachedTable();
  }

  /** Appends a record to its key's list. Returns whether an earlier record is unfinished. */
  boolean append(long[] keyHash, long offset) {
    long[] key = {keyHash[0], keyHash[1] | 1};
    long[] tail = tails.get(key);
    if (tail != null) {
      setLink(tail[0], offset, 0);
    }
    tails.put(key, new long[] {offset});
    setLink(offset, key[0], key[1]);
    return tail != null;
  }

  /**
   * Removes the head of a list, if the record is in one. Returns the new head, or {@link #NONE}.
   */
  long removeHead(long offset) {
    long[] row = requireNonNullElse(links.get(offset / LINKS_PER_ROW), NO_LINKS);
    long first = row[positionOf(offset)];
    long second = row[positionOf(offset) + 1];
    if (first == 0 && second == 0) {
      return NONE;
    }
    setLink(offset, 0, 0);
    if (second == 0) {
      return first;
    }
    tails.put(new long[] {first, second}, null);
    return NONE;
  }

  private void setLink(long offset, long first, long second) {
    long[] key = {offset / LINKS_PER_ROW};
    long[] row = requireNonNullElseGet(links.get(key), NO_LINKS::clone);
    row[positionOf(offset)] = first;
    row[positionOf(offset) + 1] = second;
    links.put(key, first == 0 && Arrays.equals(row, NO_LINKS) ? null : row);
  }

  private static int positionOf(long offset) {
    return 2 * (int) (offset % LINKS_PER_ROW);
  }

  @Override
  public void close() {
    tails.close();
    links.close();
  }
}
