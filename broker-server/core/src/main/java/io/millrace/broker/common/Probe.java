package io.millrace.broker.common;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.util.function.Supplier;

/**
 * Lets the simulation watch a broker from inside. Replication hides one replica's mistake from the
 * clients, such as a forgotten vote, so the responses alone would seldom show it.
 *
 * <p>In a real broker, all methods do nothing. Any thread may call them, with any lock held. A
 * group is named by its Raft group id, and a replica by its peer id.
 */
public interface Probe {

  Probe NONE = new Probe() {};

  static Probe current() {
    return Platform.current().probe();
  }

  /** Reports a moment to the probe of the calling thread. */
  static void mark(Mark mark) {
    current().reached(mark);
  }

  default void reached(Mark mark) {}

  /** A replica is about to join its group with what it has read from its disk. */
  default void starts(String group, String replica, long term, String votedFor, long lastIndex) {}

  /** The candidate is about to count a vote from this replica. */
  default void votes(String group, String replica, long term, String candidate) {}

  default void leads(String group, String replica, long term) {}

  /** The leader is about to count the entries up to this one as stored on this replica. */
  default void acknowledges(String group, String replica, long index, long entryTerm) {}

  default void applies(String group, long index, long term, ByteBuffer batch) {}

  /** A state machine is between two entries. The supplier is valid only during this call. */
  default void hasState(String group, long index, Supplier<ByteString> state) {}
}
