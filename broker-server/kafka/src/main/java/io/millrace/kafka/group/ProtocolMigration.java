package io.millrace.kafka.group;

import io.millrace.broker.cluster.metadata.message.ClassicMemberImage;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.group.GroupFootprint;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/**
 * Moves a group between the classic and the consumer protocol while it has members (KIP-848).
 *
 * <pre>
 *           first consumer member joins            last classic member leaves
 * classic  -----------------------------&gt;  mixed  ----------------------------&gt;  consumer
 *          &lt;-----------------------------         &lt;----------------------------
 *           last consumer member leaves            first classic member joins
 * </pre>
 *
 * <p>A mixed group is a consumer group in which some members are {@link ProxyMembers}. So only the
 * steps on the left convert anything. Each is one metadata entry, which changes the group's flag
 * and adds or removes all proxy members. A new coordinator therefore never finds half a conversion.
 * Confined to the coordinator thread.
 */
final class ProtocolMigration {

  /** Kafka Streams joins as a consumer, but needs the tasks that its own assignor adds. */
  private static final String STREAMS_ASSIGNOR = "stream";

  /** How long a converted group waits for the consumer member that has asked for the conversion. */
  private static final long JOIN_MILLIS = 1000;

  /** The group's view of the outside world. */
  interface Environment extends ConsumerMembers.Environment {
    /** Returns null if the partition does not exist. */
    @Nullable PartitionKey resolve(TopicPartition partition);

    /** Charges the size that the membership is about to have, or throws if it does not fit. */
    void reserve(long bytes);
  }

  private final ClassicGroup classic;
  private final ConsumerMembers consumers;
  private final ReplicatedGroup replicated;
  private final ProxyMembers proxyMembers;
  private final Environment environment;
  private long noDowngradeBeforeMillis = Long.MIN_VALUE;

  ProtocolMigration(
      ClassicGroup classic,
      ConsumerMembers consumers,
      ReplicatedGroup replicated,
      Environment environment) {
    this.classic = classic;
    this.consumers = consumers;
    this.replicated = replicated;
    this.environment = environment;
    proxyMembers = new ProxyMembers(classic, consumers, environment);
  }

  /**
   * Prepares the join of a member with {@code group.protocol=consumer}. A static one replaces its
   * classic predecessor, which does not announce that it stops.
   *
   * @param instance null for a dynamic member
   * @param authorize throws unless the sender may describe a topic, as an assignment does
   * @return whether it may join now. Otherwise, call again once the group is stored.
   */
  boolean admitConsumer(String instance, Consumer<String> authorize) {
    noDowngradeBeforeMillis = environment.nowMillis() + JOIN_MILLIS;
    if (classic.isBrokerAssigned() != isStoredAsConsumerGroup()) {
      return false;
    }
    boolean converted = classic.isBrokerAssigned();
    if (!converted) {
      List<MemberEntry> members = createProxyMembers(authorize);
      // During a rebalance, members can still commit partitions that they no longer list.
      if (!classic.isRebalancing()) {
        replicated.replaceNativeMembers(members);
        classic.startBrokerAssignment();
      }
    }
    boolean hadPredecessor = removeClassicInstance(instance);
    if (!classic.isBrokerAssigned()) {
      throw Errors.COORDINATOR_LOAD_IN_PROGRESS.exception("The classic members are rebalancing");
    }
    return converted && !hadPredecessor;
  }

  /**
   * Removes a static classic member, and returns whether that has yet to be stored. Until then, a
   * new coordinator would restore the member, and its proxy member would fence the successor.
   */
  private boolean removeClassicInstance(String instance) {
    ClassicMember member = classic.byInstance(instance);
    if (member != null) {
      classic.evict(member.id(), Errors.FENCED_INSTANCE_ID);
      return true;
    }
    ConsumerGroupEntry entry = environment.entry();
    boolean isStored =
        entry != null
            && entry.classic() != null
            && entry.classic().getMembersList().stream()
                .anyMatch(each -> each.getInstance().equals(instance));
    if (isStored) {
      classic.store(); // An expiry is otherwise stored only with the next generation.
    }
    return isStored;
  }

  private List<MemberEntry> createProxyMembers(Consumer<String> authorize) {
    List<MemberEntry> created = new ArrayList<>();
    long bytes = classic.bytes();
    for (ClassicMember member : classic.members()) {
      MemberEntry proxyMember =
          proxyMemberFor(classic.protocolType(), member, Errors.GROUP_ID_NOT_FOUND);
      proxyMember.subscription().topics().forEach(authorize);
      int partitions = proxyMember.target().size() + proxyMember.releasing().size();
      bytes += GroupFootprint.of(proxyMember, partitions);
      environment.reserve(bytes);
      created.add(proxyMember);
    }
    return created;
  }

  /** Prepares the join of a classic member, or throws if it cannot work with the other members. */
  void admitClassic(String protocolType, ClassicMemberImage request, Consumer<String> authorize) {
    if (!classic.isBrokerAssigned()) {
      return;
    }
    if (consumers.isEmpty() && classic.members().isEmpty() && isStoredAsConsumerGroup()) {
      downgrade();
    } else {
      var member = new ClassicMember(request, environment.nowMillis());
      MemberEntry proxyMember =
          proxyMemberFor(protocolType, member, Errors.INCONSISTENT_GROUP_PROTOCOL);
      proxyMember.subscription().topics().forEach(authorize);
    }
  }

  /** Returns a member's proxy, or throws the error if the broker cannot assign for it. */
  private MemberEntry proxyMemberFor(String protocolType, ClassicMember member, Errors error) {
    if (!protocolType.equals(ConsumerProtocol.PROTOCOL_TYPE) || member.protocols().isEmpty()) {
      throw cannotMix(member, error, "It is not a consumer");
    }
    if (member.protocols().contains(STREAMS_ASSIGNOR)
        || ConsumerPayloads.hasUserData(member.image.getAssignment())) {
      throw cannotMix(member, error, "Its assignor adds data that the broker cannot compute");
    }
    try {
      return proxyMembers.create(member);
    } catch (InvalidRequestException e) {
      throw cannotMix(member, error, String.valueOf(e.getMessage()));
    }
  }

  private static ApiException cannotMix(ClassicMember member, Errors error, String reason) {
    return error.exception(
        "Classic member %s cannot share a group with group.protocol=consumer. %s. Stop all members before you switch, or use another group.id"
            .formatted(member.id(), reason));
  }

  /** Drives the proxy members, and makes a group classic again if only classic members remain. */
  void tick() {
    if (!classic.isBrokerAssigned() || !isStoredAsConsumerGroup()) {
      return;
    }
    if (consumers.isEmpty()
        && !classic.members().isEmpty()
        && environment.nowMillis() >= noDowngradeBeforeMillis) {
      downgrade();
    } else {
      proxyMembers.tick();
    }
  }

  private void downgrade() {
    replicated.replaceNativeMembers(List.of());
    classic.endBrokerAssignment();
  }

  /**
   * Returns whether the classic group checks this sender's commits. A classic member that has lost
   * its proxy member has lost its partitions too, and is rejected as an unknown consumer member.
   */
  boolean commitsAsClassic(String id) {
    return !isStoredAsConsumerGroup() || proxyMembers.existsFor(id);
  }

  private boolean isStoredAsConsumerGroup() {
    ConsumerGroupEntry entry = environment.entry();
    return entry != null && entry.usesConsumerProtocol();
  }
}
