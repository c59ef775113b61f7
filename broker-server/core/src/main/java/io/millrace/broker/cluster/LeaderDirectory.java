package io.millrace.broker.cluster;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Uuids;
import io.millrace.protocol.message.LeaderAnnouncement;
import io.millrace.protocol.message.LedPartition;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An in-memory cache of partition leaders, fed by local replicas and by announcements from other
 * brokers.
 *
 * <p>Entries are routing hints only: Raft decides whether a broker may serve a request. The highest
 * term wins. The term is kept after a leader steps down, so that a delayed announcement from an
 * older leader is ignored.
 *
 * <p>Thread-safe. Listeners run on the calling thread, outside the lock unless noted.
 */
public final class LeaderDirectory {

  private static final Logger LOG = LoggerFactory.getLogger(LeaderDirectory.class);

  /**
   * The leader of a partition.
   *
   * @param broker broker id, or 0 if unknown
   * @param term highest known term
   */
  public record Leader(int broker, long term) {
    public static final Leader UNKNOWN = new Leader(0, 0);
  }

  /** Receives leader changes. Must not block or throw. */
  public interface Listener {
    void leadersChanged();

    /** Called when this broker gains a leadership, or with term 0 when it loses one. */
    default void localLeaderChanged(RaftGroupId key, long term) {}

    /**
     * Called under the directory's lock when a partition has a leader in a new term.
     *
     * @param first whether this broker knew no earlier leader of the partition
     */
    default void elected(RaftGroupId key, Leader leader, boolean first) {}
  }

  private record Entry(int broker, long term, boolean leads) {}

  private final int self;
  private final Map<RaftGroupId, Entry> entries = new ConcurrentHashMap<>();

  /** The number of entries that name each broker. It has no zeros. */
  private final Map<Integer, Integer> entriesByBroker = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private final TreeMap<RaftGroupId, Long> local = new TreeMap<>();

  private final List<Listener> listeners = new CopyOnWriteArrayList<>();

  @GuardedBy("this")
  private Set<UUID> previouslyMissing = Set.of();

  public LeaderDirectory(int localBrokerId) {
    self = localBrokerId;
  }

  public void addListener(Listener listener) {
    listeners.add(listener);
  }

  public void removeListener(Listener listener) {
    listeners.remove(listener);
  }

  public Leader leader(UUID topicId, int partition) {
    Entry entry = entries.get(new RaftGroupId(topicId, partition));
    if (entry == null) {
      return Leader.UNKNOWN;
    }
    return new Leader(entry.leads() ? entry.broker() : 0, entry.term());
  }

  /** Returns how many brokers are the last known leader of a partition. Takes no lock. */
  public int leaderCount() {
    return entriesByBroker.size();
  }

  private void uncount(Entry entry) {
    entriesByBroker.computeIfPresent(entry.broker(), (id, count) -> count == 1 ? null : count - 1);
  }

  /** Records that a local replica has become the leader. */
  public void localStarted(UUID topicId, int partition, long term) {
    RaftGroupId key = new RaftGroupId(topicId, partition);
    boolean changed;
    synchronized (this) {
      local.put(key, term);
      changed = put(key, self, term);
    }
    localChanged(key, term, changed);
  }

  /** Records that a local replica is no longer the leader. Idempotent. */
  public void localStopped(UUID topicId, int partition) {
    RaftGroupId key = new RaftGroupId(topicId, partition);
    boolean changed;
    synchronized (this) {
      if (local.remove(key) == null) {
        return;
      }
      changed = remove(key, self);
    }
    localChanged(key, 0, changed);
  }

  private void localChanged(RaftGroupId key, long term, boolean directoryChanged) {
    listeners.forEach(listener -> listener.localLeaderChanged(key, term));
    if (directoryChanged) {
      listeners.forEach(Listener::leadersChanged);
    }
  }

  /** Applies another broker's announcement, skipping malformed entries. */
  public void announced(LeaderAnnouncement announcement) {
    int broker = announcement.getBrokerId();
    if (broker == self || broker < 1) {
      return;
    }
    boolean changed = false;
    synchronized (this) {
      Set<RaftGroupId> listed = new HashSet<>();
      for (LedPartition led : announcement.getLedList()) {
        if (Uuids.isUuid(led.getTopicId()) && led.getPartition() >= 0 && led.getTerm() > 0) {
          RaftGroupId key = new RaftGroupId(Uuids.of(led.getTopicId()), led.getPartition());
          listed.add(key);
          changed |= put(key, broker, led.getTerm());
        }
      }
      if (announcement.getComplete()) {
        for (RaftGroupId key : entries.keySet()) {
          changed |= !listed.contains(key) && remove(key, broker);
        }
      }
    }
    if (changed) {
      listeners.forEach(Listener::leadersChanged);
    }
  }

  @GuardedBy("this")
  private boolean put(RaftGroupId key, int broker, long term) {
    Entry known = entries.get(key);
    if (known != null && known.term() > term) {
      return false;
    }
    if (known != null && known.term() == term && known.broker() != broker) {
      LOG.error(
          "Brokers {} and {} both claim to lead {} in term {}; ignoring the second",
          known.broker(),
          broker,
          key,
          term);
      return false;
    }
    Entry entry = new Entry(broker, term, true);
    entries.put(key, entry);
    entriesByBroker.merge(broker, 1, Integer::sum);
    if (known != null) {
      uncount(known);
    }
    if (known == null || known.term() < term) {
      listeners.forEach(listener -> listener.elected(key, new Leader(broker, term), known == null));
    }
    return !entry.equals(known);
  }

  @GuardedBy("this")
  private boolean remove(RaftGroupId key, int broker) {
    Entry known = entries.get(key);
    if (known == null || known.broker() != broker || !known.leads()) {
      return false;
    }
    entries.put(key, new Entry(broker, known.term(), false));
    return true;
  }

  /** Returns a full announcement of the partitions that this broker leads. */
  public synchronized LeaderAnnouncement localLeaders() {
    LeaderAnnouncement.Builder all =
        LeaderAnnouncement.newBuilder().setBrokerId(self).setComplete(true);
    local.forEach((key, term) -> all.addLed(toMessage(key, term)));
    return all.build();
  }

  static LedPartition toMessage(RaftGroupId key, long term) {
    return LedPartition.newBuilder()
        .setTopicId(Uuids.toBytes(key.topicId()))
        .setPartition(key.partition())
        .setTerm(term)
        .build();
  }

  /**
   * Removes topics that were missing in two consecutive calls. One call is not enough, because an
   * announcement can arrive before the metadata of a new topic.
   */
  public synchronized void forgetTopics(Predicate<UUID> exists) {
    Set<UUID> unknown = new HashSet<>();
    for (RaftGroupId key : entries.keySet()) {
      if (!exists.test(key.topicId())) {
        unknown.add(key.topicId());
      }
    }
    entries.forEach(
        (key, entry) -> {
          if (unknown.contains(key.topicId()) && previouslyMissing.contains(key.topicId())) {
            entries.remove(key);
            uncount(entry);
          }
        });
    previouslyMissing = unknown;
  }

  /** Returns the partitions that have a local replica and no known leader. */
  public List<RaftGroupId> withoutLeader(MetadataState state) {
    List<RaftGroupId> found = new ArrayList<>();
    for (TopicEntry topic : state.topics()) {
      for (int p = 0; p < topic.partitions().size(); p++) {
        if (topic.partitions().get(p).onBroker(self) != null
            && leader(topic.id(), p).broker() == 0) {
          found.add(new RaftGroupId(topic.id(), p));
        }
      }
    }
    return found;
  }

  int size() {
    return entries.size();
  }
}
