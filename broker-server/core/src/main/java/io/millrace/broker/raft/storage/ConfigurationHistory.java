package io.millrace.broker.raft.storage;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * An in-memory index of the configuration entries in a Raft log. A leader appends one when it is
 * elected, and for each membership change.
 *
 * <p>Threading: thread-safe.
 */
public final class ConfigurationHistory {

  @GuardedBy("this")
  private final NavigableMap<Long, ConfigurationAt> byIndex = new TreeMap<>();

  /** Parsed once, because every timer of the group asks for them. */
  @GuardedBy("this")
  private List<RaftMember> newestPeers = List.of();

  /** Reads the configurations in a checkpoint, if there is one, and in the entries after it. */
  public void load(PartitionLog log, @Nullable Checkpoint checkpoint) throws IOException {
    long replayFrom = log.firstIndex();
    if (checkpoint != null) {
      checkpoint.getConfigurationsList().forEach(this::add);
      replayFrom = checkpoint.getIndex() + 1;
    }
    log.forEachControl(replayFrom, this::addIfConfiguration);
  }

  private void addIfConfiguration(BatchEntry entry) {
    try {
      var control = ControlBatch.decode(entry.batch());
      if (control.type() == ControlType.CONF) {
        add(
            ConfigurationAt.newBuilder()
                .setIndex(entry.index())
                .setTerm(entry.term())
                .setConfiguration(GroupConfiguration.parseFrom(control.value()))
                .build());
      }
    } catch (InvalidBatchException | InvalidProtocolBufferException e) {
      throw new IllegalStateException("entry " + entry.index() + " cannot be decoded", e);
    }
  }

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
    newestPeers = newest == null ? List.of() : members(newest.getConfiguration().getPeersList());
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

  /** Returns the last configuration entry below an index, or null if there is none. */
  public synchronized @Nullable ConfigurationAt before(long index) {
    Map.Entry<Long, ConfigurationAt> last = byIndex.lowerEntry(index);
    return last == null ? null : last.getValue();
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
  public Collection<RaftMember> newestOldPeers() {
    ConfigurationAt newest = newest();
    return newest == null ? List.of() : members(newest.getConfiguration().getOldPeersList());
  }

  public Collection<RaftMember> newestLearners() {
    ConfigurationAt newest = newest();
    return newest == null ? List.of() : members(newest.getConfiguration().getLearnersList());
  }

  /** Returns the voters of the latest configuration, or an empty list if there is none. */
  public synchronized Collection<RaftMember> newestPeers() {
    return newestPeers;
  }

  private static List<RaftMember> members(List<String> names) {
    return names.stream().map(RaftMember::parse).toList();
  }
}
