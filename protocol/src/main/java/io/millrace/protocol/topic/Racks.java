package io.millrace.protocol.topic;

import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The racks of a cluster's brokers. A Raft group survives the loss of any one rack if no rack has a
 * majority of its voters. A broker without a rack shares one with nobody. Immutable.
 *
 * @param byBroker the rack of each broker id, which is empty or absent if it has none
 */
public record Racks(Map<Integer, String> byBroker) {
  public static final Racks NONE = new Racks(Map.of());

  public Racks {
    byBroker = Map.copyOf(byBroker);
  }

  /**
   * Returns 0 if a broker's rack would have only a minority of a group. Otherwise returns by how
   * many voters it would exceed that, so that the lowest result marks the best choice.
   *
   * @param others the group's other brokers, as far as they are chosen. The broker itself is
   *     ignored.
   * @param voters the size that the group will have
   */
  public int excess(int broker, Collection<Integer> others, int voters) {
    String rack = rackOf(broker);
    long neighbors =
        others.stream()
            .filter(other -> other != broker && !rack.isEmpty() && rack.equals(rackOf(other)))
            .count();
    return (int) Math.max(0, neighbors + 1 - voters / 2);
  }

  /** Returns how much the excess of a group grows if one of its brokers is replaced by another. */
  public int costOfMove(Collection<Integer> brokers, int from, int to) {
    List<Integer> staying = brokers.stream().filter(broker -> broker != from).toList();
    return excess(to, staying, brokers.size()) - excess(from, staying, brokers.size());
  }

  /** Returns the rack without which a group has no majority, if there is one. */
  public Optional<String> withMajorityOf(Collection<Integer> brokers) {
    return brokers.stream()
        .filter(broker -> excess(broker, brokers, brokers.size()) > 0)
        .map(this::rackOf)
        .filter(rack -> !rack.isEmpty())
        .findFirst();
  }

  private String rackOf(int broker) {
    return byBroker.getOrDefault(broker, "");
  }
}
