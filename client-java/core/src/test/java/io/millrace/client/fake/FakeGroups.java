package io.millrace.client.fake;

import com.google.protobuf.ByteString;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.LeaderHint;
import io.millrace.protocol.message.RejectedClaim;
import io.netty.channel.Channel;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/** A model of the group coordinator. Guarded by the cluster's lock. */
final class FakeGroups {

  private static final long RECHECK_MILLIS = 3;

  record PartId(ByteString topicId, int partition) {}

  private record Target(String member, long epoch, String topic) {}

  private static final class Member {
    GroupHeartbeatRequest last;
    long heardNanos;
    Channel connection;
    long heartbeats;
    final Map<PartId, Long> held = new HashMap<>();
    final Map<PartId, Long> offered = new HashMap<>();
  }

  private static final class Group {
    final Map<String, Member> members = new TreeMap<>();
    final Map<PartId, Target> targets = new LinkedHashMap<>();

    /** Partitions that each topic had when the group began. */
    final Map<ByteString, Integer> older = new HashMap<>();

    boolean began;
  }

  private final FakeCluster cluster;
  private final Map<String, Group> groups = new HashMap<>();
  private long epoch = 100;
  int coordinator = 1;

  FakeGroups(FakeCluster cluster) {
    this.cluster = cluster;
  }

  List<String> members(String group) {
    return List.copyOf(groups.computeIfAbsent(group, g -> new Group()).members.keySet());
  }

  GroupHeartbeatRequest lastHeartbeat(String group, String member) {
    return groups.get(group).members.get(member).last;
  }

  /** Removes a member, as a session timeout would. */
  void remove(String group, String member) {
    Group of = groups.get(group);
    of.members.remove(member);
    rebalance(of);
  }

  void heartbeat(
      FakeBroker broker, Channel channel, int correlation, GroupHeartbeatRequest request) {
    if (broker.id != coordinator) {
      ErrorInfo.Builder error =
          Errors.info(ErrorCode.NOT_LEADER, "not the coordinator").toBuilder();
      error.setLeader(LeaderHint.newBuilder().setBrokerId(coordinator));
      fail(channel, correlation, error.build());
      return;
    }
    Group group = groups.computeIfAbsent(request.getGroup(), g -> new Group());
    expire(group);
    Member member = group.members.get(request.getMember());
    if (request.getKind() == HeartbeatKind.HEARTBEAT_LEAVE) {
      group.members.remove(request.getMember());
      rebalance(group);
      respond(channel, correlation, GroupHeartbeatResponse.newBuilder());
      return;
    }
    if (member == null && request.getKind() != HeartbeatKind.HEARTBEAT_JOIN) {
      fail(channel, correlation, Errors.info(ErrorCode.UNKNOWN_MEMBER, "no such member"));
      return;
    }
    if (member == null) {
      takePlace(group, request);
      member = new Member();
      group.members.put(request.getMember(), member);
    }
    member.last = request;
    member.heardNanos = Ticks.now();
    member.connection = channel;
    member.held.clear();
    Member heard = member;
    request
        .getHeldList()
        .forEach(
            h -> heard.held.put(new PartId(h.getTopicId(), h.getPartition()), h.getClaimEpoch()));
    if (request.getRevision() != 0 && request.getRevision() == revision(group, request)) {
      member.offered.clear();
    }
    for (RejectedClaim rejected : request.getRejectedList()) {
      PartId id = new PartId(rejected.getTopicId(), rejected.getPartition());
      Target target = group.targets.get(id);
      if (target != null && target.epoch() <= rejected.getFenceEpoch()) {
        epoch = Math.max(epoch, rejected.getFenceEpoch());
        group.targets.put(id, new Target(target.member(), ++epoch, target.topic()));
      }
    }
    rebalance(group);
    long number = ++member.heartbeats;
    long deadline = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(request.getMaxWaitMillis());
    check(group, channel, correlation, request, number, deadline);
  }

  /** Handles the restart of a static member. */
  private static void takePlace(Group group, GroupHeartbeatRequest request) {
    if (!request.getInstance().isEmpty()) {
      group.members.values().removeIf(m -> m.last.getInstance().equals(request.getInstance()));
    }
  }

  /** A new coordinator has no connections yet, and starts every session afresh. */
  void moveCoordinator(int broker) {
    coordinator = broker;
    groups.values().forEach(group -> group.members.values().forEach(m -> m.connection = null));
  }

  /**
   * Removes the members that have disconnected and whose session has run out. Unlike a broker, it
   * keeps a member that is merely late, so that a busy machine causes no rebalance.
   */
  private void expire(Group group) {
    long now = Ticks.now();
    boolean any =
        group
            .members
            .values()
            .removeIf(
                m ->
                    m.connection != null
                        && !m.connection.isActive()
                        && now - m.heardNanos
                            > TimeUnit.MILLISECONDS.toNanos(m.last.getSessionTimeoutMillis()));
    if (any) {
      rebalance(group);
    }
  }

  private void check(
      Group group,
      Channel channel,
      int correlation,
      GroupHeartbeatRequest request,
      long number,
      long deadline) {
    expire(group);
    rebalance(group);
    Member member = group.members.get(request.getMember());
    if (member == null) {
      fail(channel, correlation, Errors.info(ErrorCode.UNKNOWN_MEMBER, "removed"));
      return;
    }
    boolean over = Ticks.now() - deadline >= 0 || member.heartbeats > number;
    if (!over && revision(group, request) == request.getRevision()) {
      cluster.later(
          RECHECK_MILLIS, () -> check(group, channel, correlation, request, number, deadline));
      return;
    }
    GroupHeartbeatResponse.Builder response =
        GroupHeartbeatResponse.newBuilder()
            .setEpoch(epoch)
            .setRevision(revision(group, request))
            .setHeartbeatMillis(request.getSessionTimeoutMillis() / 3)
            .setSessionTimeoutMillis(request.getSessionTimeoutMillis());
    assigned(group, request.getMember(), response);
    for (AssignedPartition a : response.getAssignedList()) {
      member.offered.put(new PartId(a.getTopicId(), a.getPartition()), a.getClaimEpoch());
    }
    respond(channel, correlation, response);
  }

  private void assigned(Group group, String member, GroupHeartbeatResponse.Builder response) {
    group.targets.forEach(
        (id, target) -> {
          if (!target.member().equals(member)) {
            return;
          }
          boolean free =
              group.members.entrySet().stream()
                  .filter(m -> !m.getKey().equals(member))
                  .noneMatch(
                      m ->
                          m.getValue().held.containsKey(id)
                              || m.getValue().offered.containsKey(id));
          AssignedPartition.Builder assigned =
              AssignedPartition.newBuilder()
                  .setTopicId(id.topicId())
                  .setTopic(target.topic())
                  .setPartition(id.partition())
                  .setClaimEpoch(target.epoch())
                  .setFromStart(id.partition() >= group.older.get(id.topicId()));
          if (free) {
            response.addAssigned(assigned);
          } else {
            response.addPending(assigned);
          }
        });
  }

  private long revision(Group group, GroupHeartbeatRequest request) {
    GroupHeartbeatResponse.Builder response = GroupHeartbeatResponse.newBuilder();
    assigned(group, request.getMember(), response);
    return response.build().hashCode() * 2L + 1;
  }

  /** Assigns partitions evenly in member id order. A partition that moves gets a new epoch. */
  private void rebalance(Group group) {
    Map<PartId, Target> before = new HashMap<>(group.targets);
    group.targets.clear();
    List<String> ids = new ArrayList<>(group.members.keySet());
    if (ids.isEmpty()) {
      return;
    }
    for (List<FakePartition> topic : cluster.topics.values()) {
      group.older.putIfAbsent(topic.get(0).topicId, group.began ? 0 : topic.size());
    }
    group.began = true;
    int turn = 0;
    for (Map.Entry<String, List<FakePartition>> topic : cluster.topics.entrySet()) {
      List<String> wanting =
          ids.stream()
              .filter(id -> group.members.get(id).last != null)
              .filter(id -> wants(group.members.get(id).last, topic.getKey()))
              .toList();
      if (wanting.isEmpty()) {
        continue;
      }
      for (FakePartition p : topic.getValue()) {
        PartId id = new PartId(p.topicId, p.partition);
        String owner = wanting.get(turn++ % wanting.size());
        Target was = before.get(id);
        group.targets.put(
            id,
            was != null && was.member().equals(owner)
                ? was
                : new Target(owner, ++epoch, topic.getKey()));
      }
    }
  }

  private static boolean wants(GroupHeartbeatRequest request, String topic) {
    return request.getTopicsList().stream().anyMatch(t -> matches(t, topic))
        || request.getPatternsList().stream().anyMatch(p -> matches(p, topic))
            && request.getExcludedList().stream().noneMatch(p -> matches(p, topic));
  }

  private static boolean matches(String pattern, String topic) {
    return topic.matches(pattern.replace(".", "\\.").replace("*", ".*").replace("?", "."));
  }

  private void respond(Channel channel, int correlation, GroupHeartbeatResponse.Builder response) {
    cluster.send(
        channel,
        ApiKind.GROUP_HEARTBEAT,
        correlation,
        response.setContext(cluster.context()).build(),
        null);
  }

  private void fail(Channel channel, int correlation, ErrorInfo error) {
    cluster.reject(channel, ApiKind.GROUP_HEARTBEAT, correlation, new Fault.Reject(error, 0));
  }
}
