package io.millrace.broker.group;

import io.millrace.broker.cluster.metadata.ConsumerGroupEntry;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.GroupDeleteRequest;
import io.millrace.protocol.message.GroupListing;
import io.millrace.protocol.message.GroupResetRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * The coordinator of all groups: decides who shall own which partition, and tells the members.
 *
 * <p>A state machine without clock, threads or network. Each method is one step: it takes the state
 * of the log, an event and the time, and returns what is to be done. Assignments are entries of the
 * metadata log; what is remembered beside it only says when a partition may go to its next owner,
 * and is rebuilt from heartbeats after a fail-over.
 *
 * <p>Owns: the sessions of all groups. Threads: one.
 */
public final class GroupCoordinator {

  /** Of {@link #dueMillis}: nothing happens by time alone. */
  public static final long NEVER = Long.MAX_VALUE;

  static final int MAX_HOLD_MILLIS = 60_000;

  /** Answers of one term have so much room. */
  private static final int REVISION_BITS = 36;

  /**
   * What the metadata log says.
   *
   * @param groups by name
   */
  public record View(Map<String, ConsumerGroupEntry> groups, ClusterTopics topics) {

    static final View EMPTY = new View(Map.of(), ClusterTopics.NONE);
  }

  private final Map<String, ConsumerGroup> sessions = new TreeMap<>();
  private View view = View.EMPTY;
  private long revision;
  private long dueMillis = NEVER;

  /**
   * This broker coordinates from now on; every member gets a full session.
   *
   * @param term of its leadership, which no other coordinator has
   */
  public List<Effect> started(View metadata, long term, long nowMillis) {
    List<Effect> effects = new ArrayList<>();
    revision = term << REVISION_BITS;
    endAll(ErrorCode.NOT_READY, "another term of the coordinator begins", effects);
    refresh(metadata, nowMillis, effects);
    return effects;
  }

  /** This broker coordinates no more. */
  public List<Effect> stopped() {
    List<Effect> effects = new ArrayList<>();
    endAll(ErrorCode.NOT_LEADER, "this broker does not coordinate groups any more", effects);
    return effects;
  }

  private void endAll(ErrorCode code, String text, List<Effect> effects) {
    sessions.values().forEach(group -> group.end(code, text, effects));
    sessions.clear();
    dueMillis = NEVER;
    view = View.EMPTY;
  }

  /** The metadata changed. */
  public List<Effect> changed(View metadata, long nowMillis) {
    List<Effect> effects = new ArrayList<>();
    refresh(metadata, nowMillis, effects);
    return effects;
  }

  private void refresh(View metadata, long nowMillis, List<Effect> effects) {
    if (metadata == view) {
      return;
    }
    view = metadata;
    for (String name : metadata.groups().keySet()) {
      sessions.computeIfAbsent(name, this::newSession);
    }
    for (ConsumerGroup group : sessions.values()) {
      group.sync(metadata.groups().get(group.name()), metadata.topics(), nowMillis, effects);
      changed(group);
    }
  }

  private ConsumerGroup newSession(String name) {
    return new ConsumerGroup(name, () -> ++revision);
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
    List<Effect> effects = new ArrayList<>();
    refresh(metadata, nowMillis, effects);
    ConsumerGroup group = session(heartbeat.group(), nowMillis, effects);
    group.onHeartbeat(heartbeat, handle, nowMillis, effects);
    changed(group);
    return effects;
  }

  public List<Effect> reset(
      View metadata, GroupResetRequest request, RequestHandle handle, long nowMillis) {
    List<Effect> effects = new ArrayList<>();
    refresh(metadata, nowMillis, effects);
    ConsumerGroup group = session(request.getGroup(), nowMillis, effects);
    if (request.getFinished() != 0) {
      group.endHold(request.getFinished());
      effects.add(new Effect.Respond(handle, GroupResponses.reset(0, List.of())));
    } else {
      group.resetOrDelete(
          false,
          request.getForce(),
          clampHold(request.getHoldMillis()),
          handle,
          nowMillis,
          effects);
    }
    changed(group);
    return effects;
  }

  public List<Effect> delete(
      View metadata, GroupDeleteRequest request, RequestHandle handle, long nowMillis) {
    List<Effect> effects = new ArrayList<>();
    refresh(metadata, nowMillis, effects);
    ConsumerGroup group = session(request.getGroup(), nowMillis, effects);
    if (request.getFinished() != 0) {
      group.endHold(request.getFinished());
      effects.add(new Effect.Respond(handle, GroupResponses.deleted(0, List.of())));
    } else {
      group.resetOrDelete(
          true, request.getForce(), clampHold(request.getHoldMillis()), handle, nowMillis, effects);
    }
    changed(group);
    return effects;
  }

  private static int clampHold(int requestedMillis) {
    return Math.max(0, Math.min(requestedMillis, MAX_HOLD_MILLIS));
  }

  public List<Effect> describe(View metadata, String group, RequestHandle handle, long nowMillis) {
    List<Effect> effects = new ArrayList<>();
    refresh(metadata, nowMillis, effects);
    ConsumerGroup session = sessions.get(group);
    effects.add(
        new Effect.Respond(
            handle,
            session == null || session.entry() == null
                ? GroupResponses.error(
                    ErrorCode.UNKNOWN_GROUP, "group " + group + " has and had no members")
                : GroupDescriber.describe(session, nowMillis)));
    return effects;
  }

  /** Groups of the log, by name. */
  public List<GroupListing> list(View metadata, long nowMillis, List<Effect> effects) {
    refresh(metadata, nowMillis, effects);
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

  /** A proposal has ended; {@code now} has its entry, if it was applied. */
  public List<Effect> onProposalResult(
      View metadata, String group, ProposalResult end, long nowMillis) {
    List<Effect> effects = new ArrayList<>();
    refresh(metadata, nowMillis, effects);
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

  /**
   * When to call {@link #tick}; changes with every step. May be too early, when what was due has
   * been put off since, never too late.
   *
   * @return {@link #NEVER} when nothing happens by time alone
   */
  public long dueMillis() {
    return dueMillis;
  }

  /** Time has passed. Does nothing before {@link #dueMillis}. */
  public List<Effect> tick(View metadata, long nowMillis) {
    List<Effect> effects = new ArrayList<>();
    refresh(metadata, nowMillis, effects);
    for (ConsumerGroup group : sessions.values()) {
      if (group.dueMillis() <= nowMillis) {
        group.tick(nowMillis, effects);
      }
    }
    sessions.values().removeIf(group -> group.isRemovable(nowMillis));
    dueMillis = NEVER;
    sessions.values().forEach(this::changed);
    return effects;
  }
}
