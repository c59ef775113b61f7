package io.millrace.client.internal.dispatch;

import java.util.AbstractList;
import java.util.List;
import java.util.RandomAccess;

/**
 * The result of a poll, which notices how far the application has read it. Iterators and streams
 * read through {@link #get} too. Like an {@code ArrayList}, it can be changed, and is not
 * thread-safe.
 */
final class PolledRecords<T> extends AbstractList<T> implements RandomAccess {

  private final List<T> records;
  private boolean started;
  private int unreached;

  PolledRecords(List<T> records) {
    this.records = records;
    unreached = records.size();
  }

  /**
   * Returns the last records, which a loop has not reached. There are none if no loop has begun.
   */
  List<T> unreached() {
    return started ? records.subList(records.size() - unreached, records.size()) : List.of();
  }

  @Override
  public T get(int index) {
    T record = records.get(index);
    started = true;
    unreached = Math.min(unreached, records.size() - 1 - index);
    return record;
  }

  @Override
  public int size() {
    return records.size();
  }

  @Override
  public T set(int index, T record) {
    T old = get(index);
    records.set(index, record);
    return old;
  }

  @Override
  public T remove(int index) {
    T old = get(index);
    records.remove(index);
    return old;
  }

  @Override
  public void add(int index, T record) {
    records.add(index, record);
    unreached = Math.min(unreached, records.size() - 1 - index);
  }
}
