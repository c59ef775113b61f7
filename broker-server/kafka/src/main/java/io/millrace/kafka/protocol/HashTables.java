package io.millrace.kafka.protocol;

import java.util.BitSet;
import java.util.List;
import org.apache.kafka.common.utils.ImplicitLinkedHashCollection;
import org.apache.kafka.common.utils.ImplicitLinkedHashCollection.Element;

/**
 * Fills the hash tables in Kafka's messages, whose keys a client chooses.
 *
 * <p>These tables use linear probing. If keys collide, adding them takes quadratic time, and a
 * resize takes cubic time. A Produce request that repeats one topic 8,000 times would block the
 * event loop for minutes. So a table gets its final size first, and its probes are counted before
 * they are made.
 */
public final class HashTables {

  /** Takes tens of milliseconds, and is enough for 4,096 keys that all collide. */
  private static final long MAX_PROBES = 10_000_000;

  /** A further allowance for each key, because numbered names have neighbouring hash codes. */
  private static final long PROBES_PER_KEY = 100;

  private HashTables() {}

  /**
   * Replaces the contents of a table.
   *
   * @throws CloseConnectionException if too many keys collide
   */
  public static <E extends Element> void fill(
      ImplicitLinkedHashCollection<E> table, List<E> elements) {
    int capacity = 4 * Integer.highestOneBit(elements.size());
    int slots = 2 * capacity + 1; // As the table calculates it.
    long probesLeft = MAX_PROBES + PROBES_PER_KEY * elements.size();
    BitSet used = new BitSet(slots);
    table.clear(capacity);
    for (E element : elements) {
      int home = (element.hashCode() & Integer.MAX_VALUE) % slots;
      int free = used.nextClearBit(home);
      free = free < slots ? free : used.nextClearBit(0);
      used.set(free);
      probesLeft -= Math.floorMod(free - home, slots);
      if (probesLeft < 0) {
        throw new CloseConnectionException(
            "too many of %d names are repeated or have similar hash codes. Split the request"
                .formatted(elements.size()));
      }
      table.add(element);
    }
  }
}
