package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.client.internal.group.RealMembership;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.HeldPartition;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** A simulated consumer that uses the client's real membership state machine. */
final class ModelMember {

  /** An in-flight heartbeat and its response. */
  final class Call implements RequestHandle {
    final GroupHeartbeatRequest request;
    final long number;
    final int life;
    boolean delivered;
    Message reply;

    Call(GroupHeartbeatRequest request, long number) {
      this.request = request;
      this.number = number;
      this.life = model.life();
    }

    void responded(Message response) {
      if (reply != null) {
        model.problems.add(id + " got two responses");
      }
      reply = response;
    }
  }

  private static final class Held {
    final HeldPartition claim;
    boolean claimed;
    boolean releasing;
    long position;

    Held(HeldPartition claim) {
      this.claim = claim;
    }

    long epoch() {
      return claim.getClaimEpoch();
    }
  }

  final String id;
  final String instance;
  boolean alive = true;
  private final GroupModel model;
  private final RealMembership membership = new RealMembership();
  private final Map<PartitionKey, Held> held = new TreeMap<>();
  private final Deque<Call> calls = new ArrayDeque<>();

  ModelMember(GroupModel model, String id, String instance) {
    this.model = model;
    this.id = id;
    this.instance = instance;
  }

  boolean worksOn(PartitionKey partition) {
    Held mine = held.get(partition);
    return mine != null && mine.claimed;
  }

  boolean owns(PartitionKey partition) {
    Held mine = held.get(partition);
    return mine != null && mine.claimed && !mine.releasing;
  }

  void send() {
    GroupHeartbeatRequest.Builder request = heartbeat();
    long number = membership.next(request);
    calls.add(new Call(request.build(), number));
  }

  private GroupHeartbeatRequest.Builder heartbeat() {
    return GroupHeartbeatRequest.newBuilder()
        .setGroup(GroupModel.GROUP)
        .setMember(id)
        .setInstance(instance)
        .addPatterns("orders-*")
        .setSessionTimeoutMillis(GroupModel.SESSION_MILLIS)
        .setMaxWaitMillis(1000);
  }

  /** Delivers the oldest in-flight heartbeat. */
  void deliver() {
    for (Call call : calls) {
      if (!call.delivered) {
        call.delivered = true;
        if (call.life == model.life()) {
          model.heartbeat(call.request, call);
        } else {
          calls.remove(call);
          sendIfIdle();
        }
        return;
      }
    }
  }

  /** Delivers the oldest response, if there is one. */
  void receive() {
    Call first = calls.peek();
    if (first == null || first.reply == null) {
      return;
    }
    calls.remove();
    boolean ofAnother = calls.stream().anyMatch(later -> later.life != first.life);
    if (alive && !ofAnother) {
      take(first);
    }
    sendIfIdle();
  }

  private void sendIfIdle() {
    if (alive && calls.isEmpty()) {
      send();
    }
  }

  /** Drops all in-flight messages in both directions. */
  void disconnect() {
    calls.removeIf(call -> !call.delivered || call.reply != null || call.life == model.life());
    sendIfIdle();
  }

  private void take(Call call) {
    ErrorCode error = GroupModel.errorOf(call.reply);
    if (error == ErrorCode.UNKNOWN_MEMBER) {
      held.clear();
      membership.removed();
    } else if (error == ErrorCode.MEMBER_FENCED) {
      die();
    } else if (error == ErrorCode.NONE) {
      takeOver(membership.onResponse(call.number, (GroupHeartbeatResponse) call.reply));
    }
  }

  private void takeOver(RealMembership.Changes changes) {
    for (HeldPartition each : changes.release()) {
      Held mine = held.get(partition(each));
      mine.releasing = true;
      if (!mine.claimed) {
        released(mine);
      }
    }
    changes.claim().forEach(this::hold);
  }

  private void hold(HeldPartition claim) {
    held.put(partition(claim), new Held(claim));
  }

  private void released(Held mine) {
    held.remove(partition(mine.claim));
    membership.released(mine.claim).forEach(this::hold);
    send();
  }

  private static PartitionKey partition(HeldPartition claim) {
    return new PartitionKey(Uuids.orNull(claim.getTopicId()), claim.getPartition());
  }

  /** Performs one step of work, or returns false if there is none. */
  boolean work() {
    List<PartitionKey> mine = new ArrayList<>(held.keySet());
    int start = mine.isEmpty() ? 0 : model.random.nextInt(mine.size());
    for (int i = 0; i < mine.size(); i++) {
      if (workOn(mine.get((start + i) % mine.size()))) {
        return true;
      }
    }
    return false;
  }

  private boolean workOn(PartitionKey partition) {
    Held mine = held.get(partition);
    if (!mine.claimed) {
      claim(partition, mine);
      return true;
    }
    if (mine.releasing) {
      model.commit(partition, mine.epoch(), mine.position, true);
      released(mine);
      return true;
    }
    if (mine.position < GroupModel.RECORDS) {
      model.partitions.get(partition).processed.set((int) mine.position++);
      if (model.random.nextBoolean()) {
        model.commit(partition, mine.epoch(), mine.position, false);
      }
      return true;
    }
    model.commit(partition, mine.epoch(), mine.position, false);
    return false;
  }

  private void claim(PartitionKey partition, Held mine) {
    ModelMember other = model.worker(partition, this);
    GroupOutcome outcome = model.claim(partition, mine.epoch(), id);
    if (!outcome.accepted()) {
      held.remove(partition);
      membership.rejected(mine.claim, outcome.after().fenceEpoch()).forEach(this::hold);
      send();
      return;
    }
    if (other != null) {
      model.problems.add(
          partition + " was given to " + id + " while " + other.id + " had not released it");
    }
    mine.claimed = true;
    mine.position = outcome.after().processed().offset();
  }

  void leave() {
    held.forEach(
        (partition, mine) -> {
          if (mine.claimed) {
            model.commit(partition, mine.epoch(), mine.position, true);
          }
        });
    held.clear();
    calls.add(new Call(heartbeat().setKind(HeartbeatKind.HEARTBEAT_LEAVE).build(), 0));
    alive = false;
  }

  void die() {
    alive = false;
    calls.clear();
  }

  @Override
  public String toString() {
    return id + " holds " + held.keySet() + " calls " + calls.size();
  }
}
