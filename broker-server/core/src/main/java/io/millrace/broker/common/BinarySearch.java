package io.millrace.broker.common;

import java.util.List;
import java.util.function.ToLongFunction;

/** Searches a list by one field of its elements. The field must never decrease along the list. */
public final class BinarySearch {

  private BinarySearch() {}

  /** Returns the position of the last element whose field is at most {@code key}, or -1. */
  public static <T> int floor(List<T> sorted, ToLongFunction<T> field, long key) {
    int low = 0;
    int high = sorted.size();
    while (low < high) {
      int middle = (low + high) >>> 1;
      if (field.applyAsLong(sorted.get(middle)) <= key) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return low - 1;
  }
}
