package io.millrace.kafka.share;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.api.Connection;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.SharedBudget;
import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ShareFetchRequestData;
import org.apache.kafka.common.message.ShareFetchRequestData.FetchPartition;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ShareRequestMetadata;
import org.jspecify.annotations.Nullable;

/**
 * The share sessions of one broker. A session remembers which partitions a member fetches here,
 * because its requests list only the changes. Its epoch counts the requests, so that a lost or
 * repeated one is noticed.
 *
 * <p>A session ends with the connection that opened it, and a connection has at most one. The limit
 * on connections therefore bounds the sessions too. Thread-safe.
 */
final class ShareSessions {

  /** A session with more topics counts against the memory for requests. */
  private static final int FREE_TOPICS = 4;

  /** The heap usage of a partition that is the only one of its topic. */
  private static final long PARTITION_BYTES = 256;

  /** Names a session. */
  record Key(String group, String member) {}

  private static final class Session {
    final Key key;
    final long connectionId;
    final Account account;

    /** In the order of their turns. */
    final Map<Uuid, BitSet> partitions = new LinkedHashMap<>();

    final DeliveryBackoff backoff = new DeliveryBackoff();
    Runnable stopWatchingConnection = () -> {};
    int nextEpoch = ShareRequestMetadata.INITIAL_EPOCH;
    long chargedBytes;

    Session(Key key, Connection connection) {
      this.key = key;
      this.connectionId = connection.id();
      this.account = connection.account();
    }
  }

  @GuardedBy("this")
  private final Map<Key, Session> byKey = new HashMap<>();

  @GuardedBy("this")
  private final Map<Long, Session> byConnection = new HashMap<>();

  private final SharedBudget budget;

  ShareSessions(SharedBudget budget) {
    this.budget = budget;
  }

  /** Starts a session, in place of the member's and the connection's previous ones. */
  synchronized void open(Key key, Connection connection) {
    close(byKey.get(key));
    close(byConnection.get(connection.id()));
    var session = new Session(key, connection);
    byKey.put(key, session);
    byConnection.put(connection.id(), session);
    session.stopWatchingConnection = connection.onClose(() -> close(session));
  }

  private synchronized void close(@Nullable Session session) {
    if (session != null && byKey.remove(session.key, session)) {
      byConnection.remove(session.connectionId);
      session.stopWatchingConnection.run();
      budget.release(session.account, session.chargedBytes);
    }
  }

  /**
   * Counts a request, or ends the session at the final epoch. Throws if it is out of sequence.
   *
   * @return the session's backoff
   */
  synchronized DeliveryBackoff advance(Key key, int epoch) {
    Session session = require(key);
    if (epoch == ShareRequestMetadata.FINAL_EPOCH) {
      close(session);
    } else if (epoch == session.nextEpoch) {
      session.nextEpoch = ShareRequestMetadata.nextEpoch(epoch);
    } else {
      throw Errors.INVALID_SHARE_SESSION_EPOCH.exception();
    }
    return session.backoff;
  }

  @GuardedBy("this")
  private Session require(Key key) {
    Session session = byKey.get(key);
    if (session == null) {
      throw Errors.SHARE_SESSION_NOT_FOUND.exception();
    }
    return session;
  }

  /** Applies the changes in a fetch, and returns all partitions of the session by topic. */
  synchronized Map<Uuid, List<Integer>> update(Key key, ShareFetchRequestData request) {
    Session session = require(key);
    for (var topic : request.topics()) {
      BitSet indexes = session.partitions.computeIfAbsent(topic.topicId(), id -> new BitSet());
      topic.partitions().stream()
          .map(FetchPartition::partitionIndex)
          .filter(ShareSessions::canExist)
          .forEach(indexes::set);
    }
    for (var topic : request.forgottenTopicsData()) {
      BitSet indexes = session.partitions.getOrDefault(topic.topicId(), new BitSet());
      topic.partitions().stream().filter(ShareSessions::canExist).forEach(indexes::clear);
    }
    session.partitions.values().removeIf(BitSet::isEmpty);
    charge(session);
    Map<Uuid, List<Integer>> all = new LinkedHashMap<>();
    session.partitions.forEach((id, indexes) -> all.put(id, indexes.stream().boxed().toList()));
    return all;
  }

  @GuardedBy("this")
  private void charge(Session session) {
    long bytes =
        session.partitions.size() <= FREE_TOPICS
            ? 0
            : PARTITION_BYTES
                * session.partitions.values().stream().mapToLong(BitSet::cardinality).sum();
    long added = bytes - session.chargedBytes;
    if (added < 0) {
      budget.release(session.account, -added);
    } else if (added > 0 && !budget.tryAcquire(session.account, added)) {
      close(session);
      throw Errors.SHARE_SESSION_LIMIT_REACHED.exception(
          "The session needs %d bytes: %s. Raise network.request.bytes"
              .formatted(bytes, budget.describeUse(session.account)));
    }
    session.chargedBytes = bytes;
  }

  /** Gives a topic the last turn, so that its backlog does not hold up the other topics. */
  synchronized void served(Key key, Uuid topicId) {
    Session session = byKey.get(key);
    if (session != null && session.partitions.containsKey(topicId)) {
      session.partitions.put(topicId, session.partitions.remove(topicId));
    }
  }

  private static boolean canExist(int partition) {
    return partition >= 0 && partition < TopicSettingsRules.MAX_PARTITIONS;
  }
}
