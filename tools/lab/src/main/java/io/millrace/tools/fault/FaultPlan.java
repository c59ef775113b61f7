package io.millrace.tools.fault;

import io.millrace.protocol.message.FlowFaults;
import io.millrace.protocol.message.PeerFaults;
import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.UsageException;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;

/**
 * Network faults that each of {@code brokers} injects on its links to {@code peers}. One end of a
 * link can disturb both directions, so a plan involves as few brokers as possible.
 *
 * @param bothDirections false to affect only outgoing messages
 */
record FaultPlan(
    List<Integer> brokers, List<Integer> peers, FlowFaults faults, boolean bothDirections) {
  static final FlowFaults DROP = FlowFaults.newBuilder().setDropped(true).build();

  /** Affects all links of one broker. */
  static FaultPlan around(ClusterFile cluster, int broker, FlowFaults faults) {
    List<Integer> peers = cluster.without(cluster.member(broker).id()).ids();
    if (peers.isEmpty()) {
      throw new CommandException("network faults require more than one broker");
    }
    return new FaultPlan(List.of(broker), peers, faults, true);
  }

  /** Parses a network partition such as {@code 1/2,3}. */
  static FaultPlan split(ClusterFile cluster, String text) {
    String[] sides = text.split("/", -1);
    if (sides.length != 2
        || !ids(cluster, text, "[,/]").stream().sorted().toList().equals(cluster.ids())) {
      throw new UsageException(
          "invalid split '%s'; put each broker on one of two sides, such as 1/2,3", text);
    }
    List<Integer> left = ids(cluster, sides[0], ",");
    List<Integer> right = ids(cluster, sides[1], ",");
    return left.size() <= right.size()
        ? new FaultPlan(left, right, DROP, true)
        : new FaultPlan(right, left, DROP, true);
  }

  /** Parses a direction such as {@code 1>2} or {@code 1:2}. */
  static FaultPlan oneWay(ClusterFile cluster, String text) {
    List<Integer> ends = ids(cluster, text, "[>:]");
    if (ends.size() != 2 || ends.get(0).equals(ends.get(1))) {
      throw new UsageException(
          "invalid direction '%s'; name two brokers, such as '1>2' (quoted) or 1:2", text);
    }
    return new FaultPlan(List.of(ends.get(0)), List.of(ends.get(1)), DROP, false);
  }

  private static List<Integer> ids(ClusterFile cluster, String text, String separator) {
    var ids = new ArrayList<Integer>();
    for (String id : text.split(separator, -1)) {
      if (!id.strip().matches("\\d{1,9}")) {
        throw new UsageException("'%s' is not a broker ID", id);
      }
      ids.add(cluster.member(Integer.parseInt(id.strip())).id());
    }
    return ids;
  }

  /** Combines this plan with a broker's active faults. */
  List<PeerFaults> addTo(List<PeerFaults> active) {
    var links = new TreeMap<Integer, PeerFaults>();
    active.forEach(link -> links.put(link.getBrokerId(), link));
    for (int peer : peers) {
      var link = links.getOrDefault(peer, PeerFaults.getDefaultInstance()).toBuilder();
      link.setBrokerId(peer).setTo(merge(link.getTo()));
      if (bothDirections) {
        link.setFrom(merge(link.getFrom()));
      }
      links.put(peer, link.build());
    }
    return List.copyOf(links.values());
  }

  /** Dropping and delaying are independent: setting one keeps the other. */
  private FlowFaults merge(FlowFaults active) {
    return faults.getDropped()
        ? active.toBuilder().setDropped(true).build()
        : faults.toBuilder().setDropped(active.getDropped()).build();
  }
}
