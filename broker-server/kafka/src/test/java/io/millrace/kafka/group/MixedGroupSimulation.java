package io.millrace.kafka.group;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.group.ClusterTopics;
import io.millrace.broker.group.Effect;
import io.millrace.broker.group.GroupCoordinator;
import io.millrace.broker.group.Heartbeat;
import io.millrace.broker.group.ProposalResult;
import io.millrace.broker.group.RequestHandle;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ApiException;

/**
 * One group with the real state machines of both protocols, on a simulated coordinator thread and
 * metadata log. The caller decides when each of them takes a step.
 */
final class MixedGroupSimulation
    implements ClassicGroup.Environment, ProtocolMigration.Environment, GroupStorage {

  static final UUID TOPIC = new UUID(1, 1);
  static final int PARTITIONS = 6;
  private static final ClusterTopics TOPICS =
      ClusterTopics.of(List.of(new ClusterTopics.Topic(TOPIC, "t", PARTITIONS)));

  private record Call(CompletableFuture<Message> response) implements RequestHandle {}

  private record Proposal(UpdateGroup update, CompletableFuture<Long> index) {}

  ClassicGroup classic;
  ConsumerMembers consumers;
  ProtocolMigration migration;

  private final Deque<Runnable> tasks = new ArrayDeque<>();
  private final Deque<Proposal> proposals = new ArrayDeque<>();
  private final GroupCoordinator coordinator =
      new GroupCoordinator(new Quota(Limit.GROUP_MEMORY, 1 << 30));
  private GroupCoordinator.View view = new GroupCoordinator.View(Map.of(), TOPICS);
  private ReplicatedGroup replicated;
  private long index;
  private long term;
  private long now;
  private int memberIds;

  MixedGroupSimulation() {
    failOver();
  }

  /** Starts a new coordinator from the committed entry. Waiting requests get no response. */
  void failOver() {
    tasks.clear();
    proposals.clear();
    coordinator.stopped();
    perform(coordinator.started(view, ++term, now));
    load();
  }

  private void load() {
    replicated =
        new ReplicatedGroup(
            "g",
            entry(),
            () -> entry() != null && entry().usesConsumerProtocol() ? entry() : null,
            this,
            new ByteBudget(1024));
    classic = new ClassicGroup(replicated.image(), this);
    consumers = new ConsumerMembers("g", this);
    migration = new ProtocolMigration(classic, consumers, replicated, this);
  }

  void applyProposal() {
    Proposal proposal = proposals.poll();
    if (proposal != null) {
      ConsumerGroupEntry next = ConsumerGroupEntry.apply(entry(), ++index, proposal.update);
      long result = next == null ? 0 : index;
      tasks.add(() -> proposal.index.complete(result));
      if (next != null) {
        view = new GroupCoordinator.View(Map.of("g", next), TOPICS);
        perform(coordinator.changed(view, now));
      }
      reloadIfStale();
    }
  }

  void runTask() {
    if (!tasks.isEmpty()) {
      tasks.remove().run();
      reloadIfStale();
    }
  }

  private void reloadIfStale() {
    if (!replicated.followNativeCoordinator() && replicated.isStale(entry())) {
      classic.close();
      replicated.close();
      load();
    }
  }

  void tick(long millis) {
    now += millis;
    perform(coordinator.tick(view, now));
    classic.tick();
    consumers.removeFormerMembers();
    migration.tick();
  }

  /** Runs until the thread and the log have no work left. */
  void drain() {
    while (!tasks.isEmpty() || !proposals.isEmpty()) {
      applyProposal();
      runTask();
    }
  }

  boolean acceptsCommit(String member, int epoch, int partition, boolean transactional) {
    var partitions = List.of(new PartitionKey(TOPIC, partition));
    try {
      if (migration.commitsAsClassic(member)) {
        classic.checkTransactionalCommit(member, null, epoch); // The weaker of its two checks.
      } else if (transactional) {
        consumers.checkTransactionalCommit(member, epoch, partitions);
      } else {
        consumers.checkCommit(member, epoch, partitions);
      }
      return true;
    } catch (ApiException e) {
      return false;
    }
  }

  private void perform(List<Effect> effects) {
    for (Effect effect : effects) {
      if (effect instanceof Effect.Respond respond) {
        ((Call) respond.handle()).response.complete(respond.response());
      } else {
        append(((Effect.Propose) effect).command())
            .thenApply(at -> at == 0 ? ProposalResult.outdated() : ProposalResult.applied(at))
            .thenAccept(result -> perform(coordinator.onProposalResult(view, "g", result, now)));
      }
    }
  }

  @Override
  public CompletableFuture<Long> append(MetadataCommand command) {
    proposals.add(new Proposal(command.getUpdateGroup(), new CompletableFuture<>()));
    return proposals.getLast().index;
  }

  @Override
  public CompletableFuture<GroupHeartbeatResponse> send(Heartbeat heartbeat) {
    var call = new Call(new CompletableFuture<>());
    tasks.add(() -> perform(coordinator.heartbeat(view, heartbeat, call, now)));
    return call.response.thenApply(KafkaCoordinator::assignmentIn);
  }

  @Override
  public CompletableFuture<Void> store(ClassicGroupImage image) {
    return replicated.store(image);
  }

  @Override
  public ConsumerGroupEntry entry() {
    return view.groups().get("g");
  }

  @Override
  public Map<PartitionKey, Long> mayHold(String member) {
    return coordinator.mayHold("g", member);
  }

  @Override
  public PartitionKey resolve(TopicPartition partition) {
    return new PartitionKey(TOPIC, partition.partition());
  }

  @Override
  public long nowMillis() {
    return now;
  }

  @Override
  public long initialDelayMillis() {
    return 0;
  }

  @Override
  public boolean hasConsumerInstance(String instance) {
    return false;
  }

  @Override
  public String newMemberId(String prefix) {
    return "member-" + ++memberIds;
  }

  @Override
  public void reserve(long bytes) {}

  @Override
  public Map<PartitionKey, CompletableFuture<WriteResult>> write(
      Map<PartitionKey, Optional<CommittedOffset>> offsets, long fenceEpoch) {
    return Map.of();
  }

  @Override
  public Map<PartitionKey, CompletableFuture<OffsetFetchResult>> read(
      Collection<PartitionKey> partitions) {
    return Map.of();
  }

  @Override
  public boolean isAvailable(PartitionKey partition) {
    return true;
  }

  @Override
  public CompletableFuture<Boolean> confirm(long epoch) {
    return CompletableFuture.completedFuture(true);
  }
}
