package io.millrace.client.internal.group.source;

import java.util.AbstractList;
import java.util.List;
import java.util.RandomAccess;

/**
 * The result of a poll, which notices how far the application has read it in order. Iterators and
 * streams read through {@link #get} too. Like an {@code ArrayList}, it can be changed, and is not
 * thread-safe.
 */
final class PolledRecords<T> extends AbstractList<T> implements RandomAccess {

  private final List<T> records;
  private boolean started;

  /** The length of the prefix that has been read. A look at a later record does not extend it. */
  private int reached;

  PolledRecords(List<T> records) {
    this.records = records;
  }

  /**
   * Returns the last records, which a loop has not reached. There are none if no loop has begun.
   */
  List<T> unreached() {
    return started ? records.subList(reached, records.size()) : List.of();
  }

  @Override
  public T get(int index) {
    T record = records.get(index);
    if (index == reached) {
      started = true;
      reached++;
    }
    return record;
  }

  @Override
  public int size() {
    return records.size();
  }

  @Override
  public T set(int index, T record) {
    T old = get(index);
    prepareChangeAt(index);
    records.set(index, record);
    return old;
  }

  @Override
  public T remove(int index) {
    T old = get(index);
    prepareChangeAt(index);
    records.remove(index);
    reached--;
    return old;
  }

  @Override
  public void add(int index, T record) {
    prepareChangeAt(index - 1);
    records.add(index, record);
    reached++;
  }

  /**
   * A change among the unread records takes them over, since they no longer match those of the
   * poll.
   */
  private void prepareChangeAt(int index) {
    if (index >= reached) {
      reached = records.size();
    }
  }
}
