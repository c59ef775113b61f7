package io.millrace.broker.group;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.Int64Value;
import com.google.protobuf.Message;
import io.millrace.broker.cluster.CoordinatorRuntime;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.ProposalOutcome;
import io.millrace.broker.cluster.metadata.message.RegisterOffsets;
import io.millrace.broker.cluster.metadata.message.RemoveGroup;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.state.UsedPartitions;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.time.ClusterClock;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupListing;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Connects the {@link GroupCoordinator} to the {@link CoordinatorRuntime}: it delivers requests,
 * and performs the resulting effects.
 *
 * <p>Requests may come from any thread and do not block. Each gets exactly one response, which is
 * an error unless this broker is the coordinator. Futures fail with a {@link MillraceException}.
 */
public final class GroupService implements CoordinatorRuntime.Coordinator {

  /** A module that keeps members and offsets of its own. It is called on the coordinator thread. */
  public interface ExternalGroups {
    /** Describes a group if its members belong to the module. */
    default Optional<GroupDescribeResponse> describe(String name) {
      return Optional.empty();
    }

    /** Called before and after a commit that does not pass through the module. */
    default void offsetsRegistered(String name, Collection<PartitionKey> partitions) {}
  }

  private static final Logger LOG = LoggerFactory.getLogger(GroupService.class);

  private record Call(Consumer<Message> callback) implements RequestHandle {}

  private interface Step {
    List<Effect> run(GroupCoordinator.View view, long nowMillis);
  }

  private final MetadataRaftGroup metadata;
  private final GroupCoordinator coordinator;
  private final Quota memory;
  private final ClusterClock clock;
  private final CoordinatorRuntime runtime;

  private volatile ExternalGroups external = new ExternalGroups() {};

  // Confined to the coordinator thread.

  private @Nullable MetadataState seen;
  private GroupCoordinator.View view = GroupCoordinator.View.EMPTY;

  public GroupService(
      CoordinatorRuntime runtime, MetadataRaftGroup metadata, Quota memory, ClusterClock clock) {
    this.runtime = runtime;
    this.metadata = metadata;
    this.memory = memory;
    this.clock = clock;
    this.coordinator = new GroupCoordinator(memory);
  }

  /** Includes the groups of a module in listings and descriptions. */
  public void attach(ExternalGroups groups) {
    external = groups;
  }

  /** Returns the quota for all kinds of groups together. */
  public Quota memory() {
    return memory;
  }

  /** Returns whether a reset or deletion blocks joins. Call it on the coordinator thread only. */
  public boolean isFrozen(String name) {
    return coordinator.isFrozen(name);
  }

  /**
   * Returns the partitions that a member may own, with their claim epochs. Call it on the
   * coordinator thread only.
   */
  public Map<PartitionKey, Long> mayHold(String name, String member) {
    return coordinator.mayHold(name, member);
  }

  public void heartbeat(Heartbeat heartbeat, Consumer<Message> callback) {
    submit(callback, (now, at) -> coordinator.heartbeat(now, heartbeat, new Call(callback), at));
  }

  public void describe(String name, Consumer<Message> callback) {
    Call call = new Call(callback);
    submit(
        callback,
        (now, at) ->
            external
                .describe(name)
                .map(found -> List.<Effect>of(new Effect.Respond(call, found)))
                .orElseGet(() -> coordinator.describe(now, name, call, at)));
  }

  /** Fences a group, and returns the fence epoch. The caller must {@link #release} it. */
  public CompletableFuture<Long> fence(AdminRequest request, String user) {
    CompletableFuture<Message> result = new CompletableFuture<>();
    Call call = new Call(result::complete);
    submit(result::complete, (now, at) -> coordinator.fence(now, request, user, call, at));
    return result.thenApply(
        response -> {
          if (response instanceof Int64Value epoch) {
            return epoch.getValue();
          }
          throw Errors.exception(Errors.of(response));
        });
  }

  /** Lets members join a fenced group again. The end of the term has the same effect. */
  public void release(String name, long fenceEpoch) {
    runtime.execute(() -> coordinator.release(name, fenceEpoch));
  }

  /**
   * Removes the entry of a group that is still frozen.
   *
   * @param idleMillis for how long an expired group was idle, or 0
   */
  public CompletableFuture<Void> remove(String name, long fenceEpoch, long idleMillis) {
    var remove =
        RemoveGroup.newBuilder()
            .setGroup(name)
            .setExpectedEpoch(fenceEpoch)
            .setIdleMillis(idleMillis);
    return runtime.submit(
        () -> {
          if (!isFrozen(name)) {
            throw new RejectedException(ErrorCode.NOT_LEADER, "The coordinator has changed");
          }
          return commit(MetadataCommand.newBuilder().setRemoveGroup(remove).build());
        });
  }

  /**
   * Lists partitions as {@linkplain UsedPartitions used} by a group, which is created if necessary.
   *
   * @param user pays for the group if it is new
   */
  public CompletableFuture<Void> register(
      String name, String user, Collection<PartitionKey> partitions) {
    return runtime.submit(
        () -> {
          if (isFrozen(name)) {
            throw new RejectedException(
                ErrorCode.NOT_READY, "Group %s: a reset or deletion is in progress", name);
          }
          return registerNow(name, user, partitions);
        });
  }

  /** Returns whether a member of the group, of any protocol, subscribes to a topic. */
  public CompletableFuture<Boolean> isSubscribed(String name, String topic) {
    return runtime.submit(
        () -> {
          ConsumerGroupEntry entry = metadata.state().groups().get(name);
          var others =
              external.describe(name).stream().flatMap(group -> group.getTopicsList().stream());
          return completedFuture(
              (entry != null && !entry.members().isEmpty() && entry.covers(topic))
                  || others.anyMatch(each -> each.getTopic().equals(topic)));
        });
  }

  /** Like {@link #register}, for the caller that has fenced the group. */
  public CompletableFuture<Void> registerWhileFrozen(
      String name, String user, Collection<PartitionKey> partitions) {
    return runtime.submit(() -> registerNow(name, user, partitions));
  }

  private CompletableFuture<Void> registerNow(
      String name, String user, Collection<PartitionKey> partitions) {
    ConsumerGroupEntry entry = metadata.state().groups().get(name);
    boolean listed = entry != null && partitions.stream().allMatch(entry.used()::mayContain);
    return (listed ? confirmLeader() : addUsed(name, entry, user, UsedPartitions.of(partitions)))
        .thenRunAsync(() -> external.offsetsRegistered(name, partitions), runtime);
  }

  /** A deposed coordinator would still have the list of a group that its successor has deleted. */
  private CompletableFuture<Void> confirmLeader() {
    return metadata
        .confirmLeader(runtime.term())
        .thenAccept(
            leading -> {
              if (!leading) {
                throw new RejectedException(ErrorCode.NOT_LEADER, "The coordinator has changed");
              }
            });
  }

  private CompletableFuture<Void> addUsed(
      String name, @Nullable ConsumerGroupEntry entry, String user, UsedPartitions added) {
    long newTopics =
        added.topics().stream()
            .filter(id -> entry == null || !entry.used().topics().contains(id))
            .count();
    Quota.Charge reserved = memory.open(entry == null ? user : entry.owner());
    reserved.resize(
        (entry == null ? GroupFootprint.GROUP_BYTES : 0) + newTopics * UsedPartitions.TOPIC_BYTES);
    var register =
        RegisterOffsets.newBuilder()
            .setGroup(name)
            .setUsed(added.toImage())
            .setOwner(user)
            .setTimeMillis(clock.clusterMillis());
    return commit(MetadataCommand.newBuilder().setRegisterOffsets(register).build())
        .whenCompleteAsync((done, failure) -> reserved.set(0), runtime);
  }

  private CompletableFuture<Void> commit(MetadataCommand command) {
    return metadata
        .propose(command, runtime.term())
        .thenApply(GroupService::end)
        .thenAccept(
            result -> {
              if (result.stale()) {
                throw new RejectedException(ErrorCode.NOT_READY, "The group has changed meanwhile");
              }
              result.status().throwIfFailed();
            });
  }

  /** Passes all groups to the callback, or null if this broker is not the coordinator. */
  public void list(Consumer<@Nullable List<GroupListing>> callback) {
    submit(
        rejected -> callback.accept(null),
        (now, at) -> {
          perform(coordinator.changed(now, at));
          callback.accept(coordinator.list(at).stream().map(this::withExternalMembers).toList());
          return List.of();
        });
  }

  private GroupListing withExternalMembers(GroupListing listing) {
    GroupListing.Builder result = listing.toBuilder();
    external
        .describe(listing.getGroup())
        .ifPresent(found -> result.setPhase(found.getPhase()).setMembers(found.getMembersCount()));
    return result.build();
  }

  private void submit(Consumer<Message> callback, Step step) {
    FatalErrorHandler.watch(
        runtime.<Void>submit(
            () -> {
              perform(step.run(view(), runtime.nowMillis()));
              return completedFuture(null);
            },
            error -> {
              callback.accept(Errors.response(error.toInfo()));
              return completedFuture(null);
            }));
  }

  @Override
  public void start(long term) {
    perform(coordinator.started(view(), term, runtime.nowMillis()));
  }

  @Override
  public void stop() {
    perform(coordinator.stopped());
  }

  @Override
  public void metadataChanged() {
    perform(coordinator.changed(view(), runtime.nowMillis()));
  }

  @Override
  public long dueMillis(long nowMillis) {
    return coordinator.dueMillis();
  }

  @Override
  public void tick() {
    perform(coordinator.tick(view(), runtime.nowMillis()));
  }

  private GroupCoordinator.View view() {
    MetadataState state = metadata.state();
    if (state != seen) {
      List<ClusterTopics.Topic> topics = new ArrayList<>();
      for (TopicEntry topic : state.topics()) {
        topics.add(
            new ClusterTopics.Topic(topic.id(), topic.name(), topic.settings().getPartitions()));
      }
      ClusterTopics now = ClusterTopics.of(topics);
      view =
          new GroupCoordinator.View(
              state.groups(), view.topics().equals(now) ? view.topics() : now);
      seen = state;
    }
    return view;
  }

  private void perform(List<Effect> effects) {
    for (Effect effect : effects) {
      if (effect instanceof Effect.Respond callback) {
        respond(((Call) callback.handle()).callback, callback.response());
      } else if (effect instanceof Effect.Propose proposal) {
        propose(proposal.group(), proposal.command());
      }
    }
  }

  /** Isolates a failing callback, so that the remaining effects are still performed. */
  private static void respond(Consumer<Message> receiver, Message response) {
    try {
      receiver.accept(response);
    } catch (RuntimeException e) {
      LOG.error("Failed to send a consumer group response", e);
    }
  }

  /**
   * Proposes in the current term only. The entry's ownership data is valid only while this
   * coordinator makes all assignments, so it must not be retried at another leader.
   */
  private void propose(String name, MetadataCommand command) {
    long term = runtime.term();
    metadata
        .propose(stamped(command), term)
        .whenComplete(
            (outcome, failure) -> {
              FatalErrorHandler.reportIfError(failure);
              ProposalResult end =
                  failure != null ? updateFailed(ErrorCode.OUTCOME_UNKNOWN, failure) : end(outcome);
              runtime.execute(
                  () -> {
                    // The sessions of an earlier term no longer exist.
                    if (term == runtime.term()) {
                      perform(coordinator.onProposalResult(view(), name, end, runtime.nowMillis()));
                    }
                  });
            })
        .whenComplete(FatalErrorHandler::reportIfError);
  }

  /**
   * Adds the time to a group update that has none. The idle time of an empty group counts from it.
   */
  public MetadataCommand stamped(MetadataCommand command) {
    MetadataCommand.Builder stamped = command.toBuilder();
    if (command.hasUpdateGroup() && command.getUpdateGroup().getTimeMillis() == 0) {
      stamped.getUpdateGroupBuilder().setTimeMillis(clock.clusterMillis());
    }
    return stamped.build();
  }

  private static ProposalResult end(ProposalOutcome outcome) {
    if (outcome instanceof ProposalOutcome.Failed failed) {
      ErrorCode code =
          failed.failure().certainlyNotAppended() ? ErrorCode.NOT_READY : ErrorCode.OUTCOME_UNKNOWN;
      return updateFailed(code, failed.failure().reason());
    }
    MetadataResult result = ((ProposalOutcome.Decided) outcome).result();
    ErrorCode code = MetadataResults.code(result);
    if (code == ErrorCode.NONE) {
      return ProposalResult.applied(result.getIndex());
    }
    return code == ErrorCode.REJECTED
        ? ProposalResult.outdated()
        : ProposalResult.failed(MetadataResults.status(result));
  }

  private static ProposalResult updateFailed(ErrorCode code, Object cause) {
    return ProposalResult.failed(new Failure(code, "The group update failed: " + cause));
  }
}
