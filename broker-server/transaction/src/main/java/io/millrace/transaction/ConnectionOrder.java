package io.millrace.transaction;

import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;

/**
 * Recognizes the late requests of Kafka clients that keep one epoch for many transactions. Nothing
 * in such a request says which transaction it means, so Kafka can apply it to the wrong one
 * (KAFKA-17754):
 *
 * <pre>
 * connection 1   commit                  is delayed; the client gives up on the connection
 * connection 2   commit                  transaction A commits
 * connection 2   add partitions, write   half of transaction B
 * connection 1   the delayed commit      commits that half
 * </pre>
 *
 * <p>A client never returns to a connection that it has replaced, and each connection is ordered.
 * So a request is late if its id has used a newer connection. The coordinator does not know which
 * connections were used before its term, so it distrusts all that are older than the term. The
 * listener closes a rejected connection, and a live client reconnects and retries.
 *
 * <p>Not thread-safe.
 */
public final class ConnectionOrder {

  /** Clients send these two kinds of request over separate connections. */
  public enum Lane {
    TRANSACTION,
    OFFSETS
  }

  private record Key(String id, Lane lane) {}

  private final long lastBeforeTerm;
  private final Map<Key, Long> newest = new HashMap<>();

  ConnectionOrder(long lastBeforeTerm) {
    this.lastBeforeTerm = lastBeforeTerm;
  }

  /** Records a request of the id's current producer, and returns false if it may be late. */
  boolean admit(String id, Lane lane, long connection) {
    return connection > lastBeforeTerm
        && connection == newest.merge(new Key(id, lane), connection, Math::max);
  }

  void forget(String id) {
    Arrays.stream(Lane.values()).forEach(lane -> newest.remove(new Key(id, lane)));
  }
}
