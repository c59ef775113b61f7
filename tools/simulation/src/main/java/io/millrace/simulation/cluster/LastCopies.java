package io.millrace.simulation.cluster;

import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.datadir.DataLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Lets every committed entry survive a power loss on one replica.
 *
 * <p>Without fsync, a power loss on a majority may destroy all copies of an entry, and then no
 * client could tell a permitted loss from a bug. So before such a power loss, the kernel of one
 * broker happens to write back its log, which is the most up to date of its group. The others lose
 * what chance decides. The brokers cannot know which one was lucky, so they must find that log, and
 * every check of the clients stays in force.
 */
final class LastCopies {

  private record Entry(long term, long index) {}

  private static final Comparator<Entry> UP_TO_DATE =
      Comparator.comparingLong(Entry::term).thenComparingLong(Entry::index);

  /**
   * The last entry of each broker. A follower has written what it acknowledges. A leader may apply
   * an entry before it has written it, but only if enough followers have.
   */
  private static final class Group {
    final Map<SimulatedBroker, Entry> acknowledged = new LinkedHashMap<>();
    final Map<SimulatedBroker, Entry> applied = new LinkedHashMap<>();
  }

  private final Map<String, Group> groups = new TreeMap<>();

  void acknowledges(SimulatedBroker broker, String group, long term, long index) {
    group(group).acknowledged.put(broker, new Entry(term, index));
  }

  void applies(SimulatedBroker broker, String group, long term, long index) {
    group(group).applied.put(broker, new Entry(term, index));
  }

  private Group group(String name) {
    return groups.computeIfAbsent(name, absent -> new Group());
  }

  /** Writes back the logs of those victims that may have the last copy of a committed entry. */
  void save(List<SimulatedBroker> victims) {
    groups.forEach(
        (name, group) -> {
          if (!name.startsWith(RaftGroupId.METADATA_NAME)) {
            Path directory =
                DataLayout.topics(SimulatedBroker.DATA).resolve(ReplicaId.directoryName(name));
            holders(group).stream()
                .filter(victims::contains)
                .forEach(broker -> broker.host.disk().writeBack(directory));
          }
        });
  }

  private static List<SimulatedBroker> holders(Group group) {
    var follower =
        group.acknowledged.entrySet().stream().max(Map.Entry.comparingByValue(UP_TO_DATE));
    Entry written = follower.map(Map.Entry::getValue).orElse(new Entry(0, 0));
    List<SimulatedBroker> holders = new ArrayList<>();
    follower.ifPresent(best -> holders.add(best.getKey()));
    group.applied.forEach(
        (broker, entry) -> {
          if (UP_TO_DATE.compare(entry, written) > 0) {
            holders.add(broker);
          }
        });
    return holders;
  }

  /** Stops counting on the unsynced entries of a broker. */
  void forget(SimulatedBroker broker) {
    for (Group group : groups.values()) {
      group.acknowledged.remove(broker);
      group.applied.remove(broker);
    }
  }
}
