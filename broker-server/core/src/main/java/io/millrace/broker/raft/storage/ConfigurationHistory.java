package io.millrace.broker.raft.storage;

import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.conf.ConfigurationEntry;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.entity.PeerId;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * An in-memory index of the configuration entries in a Raft log. JRaft appends one per election and
 * membership change. Also converts configurations between JRaft's types and the stored form.
 *
 * <p>Threading: thread-safe.
 */
public final class ConfigurationHistory {

  @GuardedBy("this")
  private final NavigableMap<Long, ConfigurationAt> byIndex = new TreeMap<>();

  /** Parsed once, because every timer of the group asks for them. */
  @GuardedBy("this")
  private List<PeerId> newestPeers = List.of();

  public synchronized void add(ConfigurationAt entry) {
    byIndex.put(entry.getIndex(), entry);
    parseNewestPeers();
  }

  public synchronized void truncateSuffix(long lastIndexKept) {
    byIndex.tailMap(lastIndexKept, false).clear();
    parseNewestPeers();
  }

  @GuardedBy("this")
  private void parseNewestPeers() {
    ConfigurationAt newest = newest();
    newestPeers =
        newest == null ? List.of() : List.copyOf(peers(newest.getConfiguration().getPeersList()));
  }

  /** Drops entries before {@code firstIndex}, except the one still in effect there. */
  public synchronized void truncatePrefix(long firstIndex) {
    Long effective = byIndex.lowerKey(firstIndex);
    if (effective != null) {
      byIndex.headMap(effective, false).clear();
    }
  }

  /** Returns the configuration in effect at an index, or null if unknown. */
  public synchronized @Nullable GroupConfiguration effectiveAt(long index) {
    Map.Entry<Long, ConfigurationAt> last = byIndex.floorEntry(index);
    return last == null ? null : last.getValue().getConfiguration();
  }

  public synchronized @Nullable ConfigurationAt at(long index) {
    return byIndex.get(index);
  }

  /** Returns the entries at or below an index in ascending order. */
  public synchronized List<ConfigurationAt> upTo(long index) {
    return new ArrayList<>(byIndex.headMap(index, true).values());
  }

  /** Returns the latest configuration, or null if there is none. */
  public synchronized @Nullable ConfigurationAt newest() {
    Map.Entry<Long, ConfigurationAt> last = byIndex.lastEntry();
    return last == null ? null : last.getValue();
  }

  /** Returns whether the latest configuration is a joint consensus (Raft section 6). */
  public boolean isJoint() {
    ConfigurationAt newest = newest();
    return newest != null && newest.getConfiguration().getOldPeersCount() > 0;
  }

  /** Returns the outgoing voters of a joint consensus, or an empty list. */
  public Collection<PeerId> newestOldPeers() {
    ConfigurationAt newest = newest();
    return newest == null ? List.of() : peers(newest.getConfiguration().getOldPeersList());
  }

  public Collection<PeerId> newestLearners() {
    ConfigurationAt newest = newest();
    return newest == null ? List.of() : peers(newest.getConfiguration().getLearnersList());
  }

  /** Returns the voters of the latest configuration, or an empty list if there is none. */
  public synchronized Collection<PeerId> newestPeers() {
    return newestPeers;
  }

  public static ByteBuffer toBatch(LogEntry entry) {
    return ControlBatch.encode(ControlType.CONF, fromEntry(entry));
  }

  public static ConfigurationAt fromBatch(BatchEntry entry)
      throws InvalidBatchException, InvalidProtocolBufferException {
    return ConfigurationAt.newBuilder()
        .setIndex(entry.index())
        .setTerm(entry.term())
        .setConfiguration(GroupConfiguration.parseFrom(ControlBatch.decode(entry.batch()).value()))
        .build();
  }

  public static ConfigurationAt at(LogEntry entry) {
    return ConfigurationAt.newBuilder()
        .setIndex(entry.getId().getIndex())
        .setTerm(entry.getId().getTerm())
        .setConfiguration(fromEntry(entry))
        .build();
  }

  private static GroupConfiguration fromEntry(LogEntry entry) {
    return GroupConfiguration.newBuilder()
        .addAllPeers(names(entry.getPeers()))
        .addAllOldPeers(names(entry.getOldPeers()))
        .addAllLearners(names(entry.getLearners()))
        .addAllOldLearners(names(entry.getOldLearners()))
        .build();
  }

  public static void fill(LogEntry entry, GroupConfiguration configuration) {
    entry.setPeers(peers(configuration.getPeersList()));
    // JRaft expects null, not an empty list, outside joint consensus.
    entry.setOldPeers(orNull(peers(configuration.getOldPeersList())));
    entry.setLearners(orNull(peers(configuration.getLearnersList())));
    entry.setOldLearners(orNull(peers(configuration.getOldLearnersList())));
  }

  public static ConfigurationEntry toJRaft(ConfigurationAt at) {
    GroupConfiguration stored = at.getConfiguration();
    return new ConfigurationEntry(
        new LogId(at.getIndex(), at.getTerm()),
        new Configuration(peers(stored.getPeersList()), peers(stored.getLearnersList())),
        new Configuration(peers(stored.getOldPeersList()), peers(stored.getOldLearnersList())));
  }

  private static @Nullable List<PeerId> orNull(List<PeerId> peers) {
    return peers.isEmpty() ? null : peers;
  }

  private static List<String> names(@Nullable Collection<PeerId> peers) {
    return peers == null ? List.of() : peers.stream().map(PeerId::toString).toList();
  }

  private static List<PeerId> peers(Collection<String> names) {
    List<PeerId> peers = new ArrayList<>(names.size());
    for (String name : names) {
      peers.add(PeerId.parsePeer(name));
    }
    return peers;
  }
}
