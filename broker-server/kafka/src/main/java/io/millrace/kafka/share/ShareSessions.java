package io.millrace.kafka.share;

import io.millrace.broker.api.Connection;
import io.millrace.broker.cluster.metadata.TopicSettingsRules;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ShareFetchRequestData;
import org.apache.kafka.common.message.ShareFetchRequestData.FetchPartition;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ShareRequestMetadata;

/**
 * The share sessions of one broker. A session remembers which partitions a member fetches here,
 * because its requests list only the changes. Its epoch counts the requests, so that a lost or
 * repeated one is noticed.
 *
 * <p>A session ends with the connection that opened it, and a connection has at most one. The limit
 * on connections therefore bounds the sessions too. Thread-safe.
 */
final class ShareSessions {

  /**
   * Bounds the memory of a session. A queue has one topic, but if that is deleted and created
   * again, a client lists both ids for a while.
   */
  private static final int MAX_TOPICS = 4;

  /** Names a session. */
  record Key(String group, String member) {}

  private static final class Session {
    final Key key;
    final long connectionId;
    final Map<Uuid, BitSet> partitions = new HashMap<>();
    final DeliveryBackoff backoff = new DeliveryBackoff();
    Runnable stopWatchingConnection = () -> {};
    int nextEpoch = ShareRequestMetadata.INITIAL_EPOCH;

    Session(Key key, long connectionId) {
      this.key = key;
      this.connectionId = connectionId;
    }
  }

  private final Map<Key, Session> byKey = new HashMap<>();
  private final Map<Long, Session> byConnection = new HashMap<>();

  /** Starts a session, in place of the member's and the connection's previous ones. */
  synchronized void open(Key key, Connection connection) {
    close(byKey.get(key));
    close(byConnection.get(connection.id()));
    var session = new Session(key, connection.id());
    byKey.put(key, session);
    byConnection.put(connection.id(), session);
    session.stopWatchingConnection = connection.onClose(() -> close(session));
  }

  private synchronized void close(Session session) {
    if (session != null && byKey.remove(session.key, session)) {
      byConnection.remove(session.connectionId);
      session.stopWatchingConnection.run();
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
    if (session.partitions.size() > MAX_TOPICS) {
      close(session);
      throw Errors.INVALID_REQUEST.exception("A share group is a queue, and has one topic");
    }
    Map<Uuid, List<Integer>> all = new HashMap<>();
    session.partitions.forEach((id, indexes) -> all.put(id, indexes.stream().boxed().toList()));
    return all;
  }

  private static boolean canExist(int partition) {
    return partition >= 0 && partition < TopicSettingsRules.MAX_PARTITIONS;
  }
}
