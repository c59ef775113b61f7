package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.Failure;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.message.ClaimCommand;
import io.millrace.broker.partition.message.CommitCommand;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.state.ConsumerGroupTable;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.StartPolicy;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.UUID;

/**
 * A single-threaded simulation of a consumer group with its metadata log, coordinators and
 * partitions. Messages can be delayed or lost, and members can crash.
 */
final class GroupModel {

  static final String GROUP = "billing";
  static final int SESSION_MILLIS = 3000;
  static final int RECORDS = 12;

  /** A partition's real claim table, and the records that were actually processed. */
  static final class Log {
    final ConsumerGroupTable table =
        new ConsumerGroupTable(new Quota(Limit.OFFSET_MEMORY, 1 << 30));
    final BitSet processed = new BitSet();

    GroupOutcome apply(GroupCommand.Builder command) {
      return table.apply(command.setGroup(GROUP).build(), 0, RECORDS, RECORDS);
    }
  }

  private record Pending(String group, UpdateGroup update) {}

  final Random random;
  final Map<PartitionKey, Log> partitions = new TreeMap<>();
  final Map<String, ModelMember> members = new TreeMap<>();
  final List<String> problems = new ArrayList<>();
  private final List<ClusterTopics.Topic> topics = new ArrayList<>();
  private final Deque<Pending> proposals = new ArrayDeque<>();
  private Map<String, ConsumerGroupEntry> entries = new TreeMap<>();
  private GroupCoordinator coordinator =
      new GroupCoordinator(new Quota(Limit.GROUP_MEMORY, 1 << 30));
  private GroupCoordinator.View view;
  private long index = 1;
  private int life;
  private int born;
  long now = 1_000_000;

  GroupModel(Random random) {
    this.random = random;
    addTopic(4);
    changed();
    coordinator.started(view, life + 1, now);
  }

  private void changed() {
    view = new GroupCoordinator.View(new TreeMap<>(entries), ClusterTopics.of(topics));
  }

  void addTopic(int count) {
    UUID id = new UUID(1, topics.size() + 1);
    topics.add(new ClusterTopics.Topic(id, "orders-" + topics.size(), count));
    for (int i = 0; i < count; i++) {
      partitions.put(new PartitionKey(id, i), new Log());
    }
    index++;
    changed();
    perform(coordinator.changed(view, now));
  }

  ConsumerGroupEntry entry() {
    return entries.get(GROUP);
  }

  void perform(List<Effect> effects) {
    for (Effect effect : effects) {
      if (effect instanceof Effect.Respond reply) {
        ((ModelMember.Call) reply.handle()).responded(reply.response());
      } else if (effect instanceof Effect.Propose update && update.command().hasUpdateGroup()) {
        proposals.add(new Pending(update.group(), update.command().getUpdateGroup()));
      }
    }
  }

  /** Commits, or fails, the oldest proposal. */
  void decideProposal() {
    Pending next = proposals.poll();
    if (next == null) {
      return;
    }
    boolean lost = random.nextInt(10) == 0;
    ProposalResult end = ProposalResult.failed(new Failure(ErrorCode.OUTCOME_UNKNOWN, "no quorum"));
    if (!lost || random.nextBoolean()) {
      boolean tookEffect = append(next);
      if (!lost) {
        end = tookEffect ? ProposalResult.applied(index) : ProposalResult.outdated();
      }
    }
    perform(coordinator.onProposalResult(view, next.group, end, now));
  }

  private boolean append(Pending proposal) {
    index++;
    ConsumerGroupEntry entry =
        ConsumerGroupEntry.apply(entries.get(proposal.group), index, proposal.update);
    if (entry != null) {
      entries.put(proposal.group, entry);
      changed();
    }
    return entry != null;
  }

  /**
   * Fails over. The old coordinator's proposals commit first or never, but its responses may still
   * be in flight.
   */
  void failOver() {
    while (!proposals.isEmpty()) {
      Pending next = proposals.remove();
      if (random.nextBoolean()) {
        append(next);
      }
    }
    perform(coordinator.stopped());
    life++;
    coordinator = new GroupCoordinator(new Quota(Limit.GROUP_MEMORY, 1 << 30));
    perform(coordinator.started(view, life + 1, now));
  }

  /** Advances time and ticks only when the coordinator asks for it. */
  void pass(long millis) {
    long end = now + millis;
    while (coordinator.dueMillis() <= end) {
      if (coordinator.dueMillis() > now) {
        now += random.nextLong(coordinator.dueMillis() - now);
        nothingIsDue();
        now = Math.max(now, Math.min(end, coordinator.dueMillis()));
      }
      perform(coordinator.tick(view, now));
      if (coordinator.dueMillis() <= now) {
        problems.add("after a tick at " + now + " the next is due at " + coordinator.dueMillis());
        return;
      }
    }
    now = end;
    nothingIsDue();
  }

  /** Checks that a full refresh finds no overdue work. */
  private void nothingIsDue() {
    if (random.nextInt(4) == 0) {
      long due = coordinator.dueMillis();
      changed();
      List<Effect> effects = coordinator.changed(view, now);
      if (!effects.isEmpty()) {
        problems.add("due at " + now + " already, not at " + due + ": " + effects);
      }
      perform(effects);
    }
  }

  void heartbeat(GroupHeartbeatRequest request, RequestHandle handle) {
    Heartbeat.validate(request);
    perform(coordinator.heartbeat(view, Heartbeat.of(request, "here", "", false), handle, now));
  }

  int life() {
    return life;
  }

  ModelMember join(String instance) {
    ModelMember member = new ModelMember(this, "m" + ++born, instance);
    members.put(member.id, member);
    member.send();
    return member;
  }

  ModelMember anyMember() {
    List<ModelMember> alive = members.values().stream().filter(m -> m.alive).toList();
    return alive.isEmpty() ? null : alive.get(random.nextInt(alive.size()));
  }

  /** Finds a live, committed member that still processes the partition. */
  ModelMember worker(PartitionKey partition, ModelMember besides) {
    for (ModelMember member : members.values()) {
      boolean in = entry() != null && entry().members().containsKey(member.id);
      if (member != besides && member.alive && in && member.worksOn(partition)) {
        return member;
      }
    }
    return null;
  }

  GroupOutcome claim(PartitionKey partition, long epoch, String member) {
    return partitions
        .get(partition)
        .apply(
            GroupCommand.newBuilder()
                .setClaim(
                    ClaimCommand.newBuilder()
                        .setEpoch(epoch)
                        .setMember(member)
                        .setStart(StartPolicy.START_EARLIEST)));
  }

  GroupOutcome commit(PartitionKey partition, long epoch, long offset, boolean release) {
    Log log = partitions.get(partition);
    GroupOutcome outcome =
        log.apply(
            GroupCommand.newBuilder()
                .setCommit(
                    CommitCommand.newBuilder()
                        .setClaimEpoch(epoch)
                        .setOffset(offset)
                        .setRelease(release)));
    long committed = log.table.get(GROUP).processed().offset();
    if (log.processed.nextClearBit(0) < committed) {
      problems.add(partition + ": " + committed + " is committed, processed " + log.processed);
    }
    return outcome;
  }

  static ErrorCode errorOf(Message response) {
    if (response instanceof BareResponse bare) {
      return ErrorCode.of(bare.getContext().getError().getCode());
    }
    GroupHeartbeatResponse reply = (GroupHeartbeatResponse) response;
    return ErrorCode.of(reply.getContext().getError().getCode());
  }
}
