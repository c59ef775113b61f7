package io.millrace.simulation.cluster;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.tools.fault.Violation;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.Supplier;

/**
 * Checks Raft's rules inside the brokers, at the moment at which each could be broken (Raft figures
 * 2 and 3). It remembers what each replica has promised, also across crashes and power losses.
 */
final class RaftInvariants {

  /**
   * Serializing a state is expensive, and a difference stays, so only some indexes are compared.
   */
  private static final int STATE_INTERVAL = 8;

  private record Entry(long term, int checksum) {}

  private final class Group {
    final LogInvariants log = new LogInvariants(run);
    final NavigableMap<Long, String> leaderByTerm = new TreeMap<>();
    final Map<Integer, Double> deposedByBroker = new HashMap<>();
    final Map<Long, Entry> committed = new HashMap<>();
    final Map<Long, Integer> stateHashes = new HashMap<>();
    final Map<String, Promises> replicas = new HashMap<>();
  }

  /** What the other replicas have heard from one. */
  private static final class Promises {
    final NavigableMap<Long, String> voteByTerm = new TreeMap<>();
    final NavigableMap<Long, Long> termByAcknowledgedIndex = new TreeMap<>();
  }

  private final Run run;
  private final Map<String, Group> groups = new HashMap<>();

  RaftInvariants(Run run) {
    this.run = run;
  }

  /** Returns the probe for a new process of a broker. */
  Probe probeOf(SimulatedBroker broker) {
    return new BrokerProbe(broker);
  }

  /** Returns when a broker last got a successor as a group's leader, or NEVER if it leads again. */
  double deposedAt(String group, int broker) {
    return group(group).deposedByBroker.getOrDefault(broker, Write.NEVER);
  }

  /** Forgets a cluster that has lost all of its disks. */
  void clear() {
    groups.clear();
  }

  private Group group(String name) {
    return groups.computeIfAbsent(name, absent -> new Group());
  }

  private final class BrokerProbe implements Probe {
    private final SimulatedBroker broker;

    /** The replica of each group that this process has started, and whose promises it has kept. */
    private final Map<String, String> started = new HashMap<>();

    BrokerProbe(SimulatedBroker broker) {
      this.broker = broker;
    }

    @Override
    public void reached(Mark mark) {
      if (mark == Mark.CORRUPTION || mark == Mark.CORRUPT_JOURNAL) {
        run.checker.check(
            broker.hasCorruptDisk,
            Violation.LOST,
            "%s finds corruption on a disk that has kept all that was fsynced",
            broker);
      }
      if (mark == Mark.TRUNCATION) {
        started.forEach(this::releaseUncommitted);
      }
      run.reached(broker, mark);
    }

    /**
     * A follower may truncate an entry that another leader commits later (Raft figure 8). The mark
     * does not name the group, so this is done for all groups of the broker.
     */
    private void releaseUncommitted(String group, String replica) {
      promisesOf(group, replica)
          .termByAcknowledgedIndex
          .keySet()
          .retainAll(group(group).committed.keySet());
    }

    @Override
    public void starts(String group, String replica, long term, String votedFor, long lastIndex) {
      started.put(group, replica);
      Promises promises = promisesOf(group, replica);
      promises
          .voteByTerm
          .tailMap(term)
          .forEach(
              (voteTerm, candidate) ->
                  check(
                      voteTerm == term && candidate.equals(votedFor),
                      group,
                      "has forgotten its vote for %s in term %d",
                      candidate,
                      voteTerm));
      var missing = promises.termByAcknowledgedIndex.tailMap(lastIndex, false);
      missing.forEach(
          (index, entryTerm) -> {
            Entry committed = group(group).committed.get(index);
            check(
                committed == null || committed.term != entryTerm,
                group,
                "may vote again without the committed entry %d, which it has acknowledged",
                index);
          });
      missing.clear();
    }

    @Override
    public void votes(String group, String replica, long term, String candidate) {
      check(
          agrees(promisesOf(group, replica).voteByTerm, term, candidate),
          group,
          "votes twice in term %d",
          term);
    }

    @Override
    public void leads(String group, String replica, long term) {
      votes(group, replica, term, replica);
      check(
          agrees(group(group).leaderByTerm, term, replica),
          group,
          "is a second leader of term %d",
          term);
      var deposed = group(group).deposedByBroker;
      if (term == group(group).leaderByTerm.lastKey()) {
        deposed.replaceAll((other, time) -> Math.min(time, run.history.seconds()));
      }
      deposed.put(broker.id(), Write.NEVER);
    }

    @Override
    public void acknowledges(String group, String replica, long index, long entryTerm) {
      var acknowledged = promisesOf(group, replica).termByAcknowledgedIndex;
      acknowledged.tailMap(index).clear(); // A new leader may have replaced those.
      acknowledged.put(index, entryTerm);
      run.lastCopies.acknowledges(broker, group, entryTerm, index);
    }

    @Override
    public void applies(String group, long index, long term, ByteBuffer batch) {
      if (!group(group).committed.containsKey(index)) {
        group(group).log.committed(batch.slice());
      }
      run.lastCopies.applies(broker, group, term, index);
      var entry = new Entry(term, BatchHeader.crc(batch, batch.position()));
      check(
          agrees(group(group).committed, index, entry),
          group,
          "applies another entry %d than was committed",
          index);
    }

    @Override
    public void hasState(String group, long index, Supplier<ByteString> state) {
      if (index % STATE_INTERVAL == 0) {
        check(
            agrees(group(group).stateHashes, index, state.get().hashCode()),
            group,
            "has another state after entry %d than a replica had before",
            index);
      }
    }

    /** A promise is worth nothing unless the replica that makes it is the one that must keep it. */
    private Promises promisesOf(String group, String replica) {
      check(replica.equals(started.get(group)), group, "makes a promise for %s", replica);
      return group(group).replicas.computeIfAbsent(replica, absent -> new Promises());
    }

    private void check(boolean holds, String group, String format, Object... arguments) {
      if (!holds) {
        run.checker.report(
            Violation.INVARIANT,
            "replica %s of %s %s"
                .formatted(
                    started.get(group), group, String.format(Locale.ROOT, format, arguments)));
      }
    }
  }

  /** Remembers the first value of a key, and returns whether this one is the same. */
  private static <V> boolean agrees(Map<Long, V> first, long key, V value) {
    return first.computeIfAbsent(key, absent -> value).equals(value);
  }
}
