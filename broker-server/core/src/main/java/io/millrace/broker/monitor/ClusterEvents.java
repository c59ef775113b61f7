package io.millrace.broker.monitor;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.message.LossAccepted;
import io.millrace.broker.cluster.message.LowerFloor;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.message.RemoveGroup;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.EventLog.Kind;
import io.millrace.broker.common.Meters;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Reports elections and metadata changes. Every running broker reports all events, so any console
 * shows them. Only the leader counts one, so the counters can be summed over brokers. Thread-safe.
 */
public final class ClusterEvents implements MetadataRaftGroup.Listener, LeaderDirectory.Listener {

  /** Reports a successful command, unless the broker only replays it at startup. Must not block. */
  public interface Reporter {
    void report(MetadataCommand command, MetadataState before, MetadataState after);
  }

  private final List<Reporter> reporters = new CopyOnWriteArrayList<>();
  private final int brokerId;
  private final MetadataRaftGroup metadata;
  private final Predicate<MetadataState> caughtUp;
  private final EventLog events;
  private final Counter elections;
  private final Counter rebalances;
  private final AtomicInteger metadataLeader = new AtomicInteger();
  private volatile String lastExpired = "";

  /**
   * Creates the listener.
   *
   * @param caughtUp whether a state includes everything that was committed before this broker
   *     started
   */
  public ClusterEvents(
      int brokerId,
      MetadataRaftGroup metadata,
      Predicate<MetadataState> caughtUp,
      EventLog events,
      MeterRegistry meters) {
    this.brokerId = brokerId;
    this.metadata = metadata;
    this.caughtUp = caughtUp;
    this.events = events;
    elections = Meters.counter(meters, "millrace.elections", "Raft elections won");
    rebalances = Meters.counter(meters, "millrace.group.rebalances", "Rebalances coordinated");
  }

  @Override
  public void leadersChanged() {}

  @Override
  public void elected(RaftGroupId key, LeaderDirectory.Leader leader, boolean first) {
    countElection(leader.broker());
    if (!first) {
      events.add(
          Kind.ELECTION,
          "Broker %s leads %s in term %s",
          leader.broker(),
          metadata.state().nameOf(key),
          leader.term());
    }
  }

  @Override
  public void metadataChanged() {
    int leader = metadata.isReady() ? brokerId : metadata.leader();
    if (metadataLeader.getAndSet(leader) != leader && leader != 0) {
      countElection(leader);
      events.add(Kind.ELECTION, "Broker %s leads the metadata", leader);
    }
  }

  private void countElection(int winner) {
    if (winner == brokerId) {
      elections.increment();
    }
  }

  @Override
  public void applied(MetadataCommand command, MetadataState before, MetadataState after) {
    if (metadata.isReady() || caughtUp.test(before)) { // Otherwise it is replaying old commands.
      report(command, before, after);
      reporters.forEach(reporter -> reporter.report(command, before, after));
    }
  }

  /** Adds a reporter for the commands of a module. */
  public void addReporter(Reporter reporter) {
    reporters.add(reporter);
  }

  private void report(MetadataCommand command, MetadataState before, MetadataState after) {
    switch (command.getCommandCase()) {
      case CREATE_TOPIC -> topicChanged(command.getCreateTopic().getName(), before, after);
      case ALTER_TOPIC -> topicChanged(command.getAlterTopic().getName(), before, after);
      case DELETE_TOPIC -> topicChanged(command.getDeleteTopic().getName(), before, after);
      case UPDATE_GROUP -> groupChanged(command.getUpdateGroup().getGroup(), before, after);
      case REMOVE_GROUP -> groupRemoved(command.getRemoveGroup(), before);
      case SET_TARGETS -> reassigned(before, after);
      case SET_DRAINING ->
          admin(
              "%s decommissioning broker %s",
              command.getSetDraining().getDraining() ? "Started" : "Cancelled",
              command.getSetDraining().getBroker());
      case SET_DEMOTED ->
          admin(
              "%s broker %s",
              command.getSetDemoted().getDemoted() ? "Demoted" : "Cancelled the demotion of",
              command.getSetDemoted().getBroker());
      case FORGET_BROKER -> admin("Removed broker %s", command.getForgetBroker().getBroker());
      case LOSS_ACCEPTED -> lossAccepted(command.getLossAccepted());
      case LOWER_FLOOR -> floorLowered(command.getLowerFloor(), before, after);
      default -> {} // Internal bookkeeping.
    }
  }

  /** Compares the states, because a retried command succeeds without changing anything. */
  private void topicChanged(String name, MetadataState before, MetadataState after) {
    TopicEntry old = before.topic(name);
    TopicEntry topic = after.topic(name);
    if (Objects.equals(old, topic)) {
      return;
    }
    if (topic == null) {
      admin("Deleted topic %s", name);
    } else if (old == null) {
      admin(
          "Created topic %s (partitions: %s, replicas: %s, id: %s)",
          name, topic.partitions().size(), topic.settings().getReplicas(), topic.id());
    } else {
      admin("Changed topic %s: %s", name, differences(requested(old), requested(topic)));
    }
  }

  /** Returns the settings with the partition count that a growing topic will have. */
  private static Message requested(TopicEntry topic) {
    return topic.settings().toBuilder().setPartitions(topic.partitions().size()).build();
  }

  private static String differences(Message before, Message after) {
    StringJoiner text = new StringJoiner(", ");
    for (var field : before.getDescriptorForType().getFields()) {
      if (!before.getField(field).equals(after.getField(field))) {
        text.add(
            field.getName() + " from " + before.getField(field) + " to " + after.getField(field));
      }
    }
    return text.toString();
  }

  /** Reports an expiry once, although a second broker may repeat it to erase the last offsets. */
  private void groupRemoved(RemoveGroup removal, MetadataState before) {
    String name = removal.getGroup();
    if (removal.getIdleMillis() == 0) {
      admin("Deleted group %s", name);
    } else if (before.groups().containsKey(name) || !name.equals(lastExpired)) {
      lastExpired = name;
      Duration idle = Duration.ofMillis(removal.getIdleMillis());
      events.add(
          Kind.GROUP,
          "Expired group %s and its offsets to free memory; it was idle for %s d %s h %s min",
          name,
          idle.toDays(),
          idle.toHoursPart(),
          idle.toMinutesPart());
    }
  }

  private void groupChanged(String name, MetadataState before, MetadataState after) {
    ConsumerGroupEntry old = before.groups().get(name);
    ConsumerGroupEntry group = after.groups().get(name);
    reportMembers(clientIds(old), clientIds(group).keySet(), "left group " + name);
    reportMembers(clientIds(group), clientIds(old).keySet(), "joined group " + name);
    if (metadata.isReady()
        && (generation(old) != generation(group) || !targets(old).equals(targets(group)))) {
      rebalances.increment();
    }
  }

  /** Returns the client ids of native and Kafka members, by member id. The group may be null. */
  private static Map<String, String> clientIds(@Nullable ConsumerGroupEntry group) {
    Map<String, String> clients = new TreeMap<>();
    if (group != null && group.classic() != null) {
      group.classic().getMembersList().forEach(m -> clients.put(m.getMember(), m.getClientId()));
    } else if (group != null) {
      group.members().forEach((id, member) -> clients.put(id, member.clientId()));
    }
    return clients;
  }

  private static int generation(@Nullable ConsumerGroupEntry group) {
    return group == null || group.classic() == null ? 0 : group.classic().getGeneration();
  }

  private static List<?> targets(@Nullable ConsumerGroupEntry group) {
    return group == null
        ? List.of()
        : group.members().values().stream().map(MemberEntry::target).toList();
  }

  private void reportMembers(Map<String, String> clientIds, Set<String> except, String action) {
    for (String member : clientIds.keySet()) {
      if (!except.contains(member)) {
        events.add(Kind.GROUP, "Member %s (client %s) %s", member, clientIds.get(member), action);
      }
    }
  }

  private void reassigned(MetadataState before, MetadataState after) {
    for (RaftGroupId key : before.raftGroupIds()) {
      List<Integer> from = before.existingRaftGroup(key).voterBrokers();
      List<Integer> to = after.existingRaftGroup(key).voterBrokers();
      if (!from.equals(to)) {
        admin("Reassigning %s from brokers %s to %s", after.nameOf(key), from, to);
      }
    }
  }

  private void lossAccepted(LossAccepted loss) {
    // The command succeeded, so its group id is well-formed.
    RaftGroupId id = requireNonNull(RaftGroupId.of(loss.getTopicId(), loss.getPartition()));
    String name = metadata.state().nameOf(id);
    if (loss.getClear()) {
      admin("Cleared the data loss warning of %s", name);
    } else {
      admin("Forced an unsafe recovery of %s: %s", name, loss.getText());
    }
  }

  private void floorLowered(LowerFloor command, MetadataState before, MetadataState after) {
    String name =
        after.nameOf(after.requireRaftGroup(command.getTopicId(), command.getPartition()));
    after.losses().stream()
        .skip(before.losses().size())
        .forEach(loss -> admin("Accepted a possible loss in %s: %s", name, loss.text()));
  }

  private void admin(String format, Object... arguments) {
    events.add(Kind.ADMIN, format, arguments);
  }
}
