package io.millrace.tools.local;

import io.millrace.client.MillraceClient;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.FlowFaults;
import io.millrace.protocol.message.PeerFaults;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.ConnectOptions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Faults in the network that brokers were told to make, in words. What they cut off can not become
 * whole while they last, so nobody should wait for it.
 *
 * @param byBroker of each broker that makes some
 */
record ActiveFaults(SortedMap<Integer, List<PeerFaults>> byBroker) {
  private static final Duration REQUEST_LIMIT = Duration.ofSeconds(2);
  private static final String END = "; end all faults with: bin/millrace cluster heal";

  /** Asks these brokers, which run. One that does not answer, or may have none, has none here. */
  static ActiveFaults ask(List<ClusterFile.Member> running) throws InterruptedException {
    var byBroker = new TreeMap<Integer, List<PeerFaults>>();
    if (running.isEmpty()) {
      return new ActiveFaults(byBroker);
    }
    List<String> addresses = running.stream().map(ClusterFile.Member::address).toList();
    try (MillraceClient client = ConnectOptions.connect(addresses, REQUEST_LIMIT)) {
      for (ClusterFile.Member member : running) {
        try {
          List<PeerFaults> faults =
              Calls.await(client.admin().networkFaults(member.id()), REQUEST_LIMIT).stream()
                  .filter(ActiveFaults::disturbs)
                  .toList();
          if (!faults.isEmpty()) {
            byBroker.put(member.id(), faults);
          }
        } catch (MillraceException e) {
          // Refused by one that does not allow faults; what else is wrong with it shows later.
        }
      }
    }
    return new ActiveFaults(byBroker);
  }

  boolean isEmpty() {
    return byBroker.isEmpty();
  }

  /** True if nothing passes between some brokers, in one direction at least. */
  boolean cutsOff() {
    return byBroker.values().stream()
        .flatMap(List::stream)
        .anyMatch(peer -> peer.getTo().getDropped() || peer.getFrom().getDropped());
  }

  /** What is disturbed, by whom, and how it is ended. */
  String text() {
    var texts = new ArrayList<String>();
    byBroker.forEach(
        (broker, peers) -> {
          var cut = new ArrayList<String>();
          var slow = new ArrayList<String>();
          for (PeerFaults peer : peers) {
            add(broker + ">" + peer.getBrokerId(), peer.getTo(), cut, slow);
            add(peer.getBrokerId() + ">" + broker, peer.getFrom(), cut, slow);
          }
          if (!cut.isEmpty()) {
            texts.add("broker " + broker + " lets nothing pass " + String.join(", ", cut));
          }
          if (!slow.isEmpty()) {
            texts.add("broker " + broker + " slows " + String.join(", ", slow));
          }
        });
    return String.join("; ", texts) + END;
  }

  private static boolean disturbs(PeerFaults peer) {
    return !peer.getTo().equals(FlowFaults.getDefaultInstance())
        || !peer.getFrom().equals(FlowFaults.getDefaultInstance());
  }

  private static void add(String way, FlowFaults flow, List<String> cut, List<String> slow) {
    if (flow.getDropped()) {
      cut.add(way);
    } else if (!flow.equals(FlowFaults.getDefaultInstance())) {
      slow.add(way);
    }
  }
}
