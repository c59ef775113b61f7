package io.millrace.broker.group;

import io.millrace.broker.cluster.CoordinatorRuntime;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.limit.Quota;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.GroupListing;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Manages the membership and partition assignment of all consumer groups. As in KIP-848, the broker
 * computes a target assignment and members converge on it through heartbeats.
 *
 * <p>This is a state machine without a clock, threads or I/O. Each method takes the metadata, an
 * event and the time, and returns the effects to perform. Target assignments are stored in the
 * metadata log. Current ownership is soft state, rebuilt from heartbeats after a failover.
 *
 * <p>Not thread-safe. {@link GroupService} calls it from one thread.
 */
public final class GroupCoordinator {

  /** The due time when no timeout is pending. */
  public static final long NEVER = CoordinatorRuntime.NEVER;

  /** What this coordinator charges for each group in the metadata, including Kafka's. */
  public static final long EMPTY_GROUP_BYTES = GroupFootprint.GROUP_BYTES;

  /** A revision has the Raft term in its high bits and a counter in this many low bits. */
  private static final int REVISION_BITS = 36;

  /** The committed metadata: consumer groups by name, and topics. */
  public record View(Map<String, ConsumerGroupEntry> groups, ClusterTopics topics) {

    static final View EMPTY = new View(Map.of(), ClusterTopics.NONE);
  }

  private final Map<String, ConsumerGroup> sessions = new TreeMap<>();
  private final Quota memory;
  private View view = View.EMPTY;
  private long revision;
  private long dueMillis = NEVER;

  /** Creates a coordinator that charges its groups to the given quota. */
  public GroupCoordinator(Quota memory) {
    this.memory = memory;
  }

  /** Becomes the coordinator for a Raft term. Every member's session timeout restarts. */
  public List<Effect> started(View metadata, long term, long nowMillis) {
    List<Effect> effects = new ArrayList<>();
    revision = term << REVISION_BITS;
    endAll(ErrorCode.NOT_READY, "The coordinator is starting a new term", effects);
    effects.addAll(changed(metadata, nowMillis));
    return effects;
  }

  /** Stops coordinating and fails all waiting requests. */
  public List<Effect> stopped() {
    List<Effect> effects = new ArrayList<>();
    endAll(ErrorCode.NOT_LEADER, "This broker is no longer the group coordinator", effects);
    return effects;
  }

  private void endAll(ErrorCode code, String text, List<Effect> effects) {
    sessions.values().forEach(group -> group.end(code, text, effects));
    sessions.clear();
    dueMillis = NEVER;
    view = View.EMPTY;
  }

  /** Handles a metadata change. Every other event starts with this, and adds its own effects. */
  public List<Effect> changed(View metadata, long nowMillis) {
    List<Effect> effects = new ArrayList<>();
    if (metadata == view) {
      return effects;
    }
    view = metadata;
    for (String name : metadata.groups().keySet()) {
      sessions.computeIfAbsent(name, this::newSession);
    }
    for (ConsumerGroup group : sessions.values()) {
      group.sync(metadata.groups().get(group.name()), metadata.topics(), nowMillis, effects);
      changed(group);
    }
    return effects;
  }

  private ConsumerGroup newSession(String name) {
    return new ConsumerGroup(name, () -> ++revision, memory);
  }

  private ConsumerGroup session(String name, long nowMillis, List<Effect> effects) {
    ConsumerGroup known = sessions.get(name);
    if (known == null) {
      known = newSession(name);
      sessions.put(name, known);
      known.sync(view.groups().get(name), view.topics(), nowMillis, effects);
    }
    return known;
  }

  public List<Effect> heartbeat(
      View metadata, Heartbeat heartbeat, RequestHandle handle, long nowMillis) {
    List<Effect> effects = changed(metadata, nowMillis);
    ConsumerGroup group = session(heartbeat.group(), nowMillis, effects);
    group.onHeartbeat(heartbeat, handle, nowMillis, effects);
    changed(group);
    return effects;
  }

  /**
   * Begins a reset or a deletion. The response is an error, or the fence epoch as an Int64Value.
   */
  public List<Effect> fence(
      View metadata, AdminRequest request, String user, RequestHandle handle, long nowMillis) {
    List<Effect> effects = changed(metadata, nowMillis);
    ConsumerGroup group = session(request.group(), nowMillis, effects);
    group.fence(request, user, handle, nowMillis, effects);
    changed(group);
    return effects;
  }

  /** Ends the freeze that began with this fence epoch. */
  void release(String name, long fenceEpoch) {
    ConsumerGroup group = sessions.get(name);
    if (group != null) {
      group.release(fenceEpoch);
      changed(group);
    }
  }

  boolean isFrozen(String group) {
    return sessions.containsKey(group) && sessions.get(group).isFrozen();
  }

  /** Returns the partitions that a member may own, with their claim epochs. */
  public Map<PartitionKey, Long> mayHold(String group, String member) {
    ConsumerGroup known = sessions.get(group);
    return known == null || known.memberOrNull(member) == null
        ? Map.of()
        : known.session(member).mayHold();
  }

  public List<Effect> describe(View metadata, String group, RequestHandle handle, long nowMillis) {
    List<Effect> effects = changed(metadata, nowMillis);
    ConsumerGroup session = sessions.get(group);
    if (session == null || session.entry() == null) {
      String text = "Group " + group + " is unknown to the coordinator";
      effects.add(Effect.fail(handle, ErrorCode.UNKNOWN_GROUP, text));
    } else {
      effects.add(new Effect.Respond(handle, GroupDescriber.describe(session, nowMillis)));
    }
    return effects;
  }

  /** Returns the committed groups as of the last event, sorted by name. */
  public List<GroupListing> list(long nowMillis) {
    List<GroupListing> all = new ArrayList<>();
    for (ConsumerGroup group : sessions.values()) {
      if (group.entry() != null) {
        all.add(
            GroupListing.newBuilder()
                .setGroup(group.name())
                .setPhase(GroupDescriber.phase(group, nowMillis))
                .setMembers(group.entry().members().size())
                .build());
      }
    }
    return all;
  }

  /** Handles the result of a proposal. If it was applied, the metadata already includes it. */
  public List<Effect> onProposalResult(
      View metadata, String group, ProposalResult end, long nowMillis) {
    List<Effect> effects = changed(metadata, nowMillis);
    ConsumerGroup session = sessions.get(group);
    if (session != null) {
      session.onProposalResult(end, nowMillis, effects);
      changed(session);
    }
    return effects;
  }

  private void changed(ConsumerGroup group) {
    dueMillis = Math.min(dueMillis, group.dueMillis());
  }

  /** Returns when to call {@link #tick} next, or {@link #NEVER}. May be early but is never late. */
  public long dueMillis() {
    return dueMillis;
  }

  /** Handles the timeouts that are due. */
  public List<Effect> tick(View metadata, long nowMillis) {
    List<Effect> effects = changed(metadata, nowMillis);
    for (ConsumerGroup group : sessions.values()) {
      if (group.dueMillis() <= nowMillis) {
        group.tick(nowMillis, effects);
      }
    }
    for (ConsumerGroup group : List.copyOf(sessions.values())) {
      if (group.isRemovable()) {
        sessions.remove(group.name());
        group.releaseMemory();
      }
    }
    dueMillis = NEVER;
    sessions.values().forEach(this::changed);
    return effects;
  }
}
