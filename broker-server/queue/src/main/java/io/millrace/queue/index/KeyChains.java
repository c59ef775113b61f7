package io.millrace.queue.index;

/** The unfinished records of each key, as linked lists on disk. Not thread-safe. */
final class KeyChains implements AutoCloseable {

  static final long NONE = -1;

  /** Maps a key's hash to the offset of its last record. */
  private final IndexStore.Table tails;

  /** Maps an offset to its successor (one long) or, for a tail, to the key's hash (two longs). */
  private final IndexStore.Table links;

  KeyChains(IndexStore store) {
    tails = store.newTable();
    links = store.newTable();
  }

  /** Appends a record to its key's list. Returns whether an earlier record is unfinished. */
  boolean append(long[] keyHash, long offset) {
    long[] tail = tails.get(keyHash);
    if (tail != null) {
      links.put(tail, offset);
    }
    tails.put(keyHash, offset);
    links.put(new long[] {offset}, keyHash);
    return tail != null;
  }

  /**
   * Removes the head of a list, if the record is in one. Returns the new head, or {@link #NONE}.
   */
  long removeHead(long offset) {
    long[] link = links.get(offset);
    if (link == null) {
      return NONE;
    }
    links.delete(offset);
    if (link.length == 1) {
      return link[0];
    }
    tails.delete(link);
    return NONE;
  }

  @Override
  public void close() {
    tails.close();
    links.close();
  }
}
