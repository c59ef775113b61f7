package io.millrace.kafka.group;

import static io.millrace.broker.common.Futures.byKey;
import static io.millrace.broker.common.Futures.inOrder;
import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.group.Heartbeat;
import io.millrace.broker.limit.Quota;
import io.millrace.kafka.protocol.Futures;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.HeldPartition;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.SyncGroupRequestData.SyncGroupRequestAssignment;
import org.apache.kafka.common.protocol.Errors;

/**
 * Represents the classic members of a mixed group at the native coordinator. Each has a <em>proxy
 * member</em> there: a native member that holds the partitions which the classic member may own.
 * The native coordinator thus assigns all partitions, and gives none to two members.
 *
 * <p>The {@link ClassicGroup} keeps its sessions and generations. Only its leader's assignment is
 * replaced, by what the proxy members are offered:
 *
 * <pre>
 * anna (classic)         her proxy member                  bert (consumer)
 * owns p and q           holds p and q                 joins; q is withheld
 * is told to rejoin  &lt;-  is offered only p
 * rejoins without q      generation 5 is stored
 *                        reports that q is free    -&gt;  gets q
 * </pre>
 *
 * <p>A proxy member reports only a stored generation. If it released q as soon as anna rejoined,
 * her delayed commit of generation 4 would still be accepted, and a new coordinator would restore
 * that generation and give her q again. Confined to the coordinator thread.
 */
final class ProxyMembers {

  /** A proxy member's id is its member's id with this prefix, which no client may use. */
  static final String ID_PREFIX = "classic:";

  /** A proxy member leaves with its member, so its own session is as long as possible. */
  private static final int SESSION_MILLIS = 3_600_000;

  /** A proxy member learns only from a heartbeat that a partition has become free. */
  private static final int HEARTBEAT_MILLIS = 1000;

  private final ClassicGroup classic;
  private final ConsumerMembers consumers;
  private final ProtocolMigration.Environment environment;

  private boolean roundInProgress;
  private long nextRoundMillis = Long.MIN_VALUE;

  /** The group epoch at the start of the last round. */
  private long roundEpoch;

  ProxyMembers(
      ClassicGroup classic, ConsumerMembers consumers, ProtocolMigration.Environment environment) {
    this.classic = classic;
    this.consumers = consumers;
    this.environment = environment;
  }

  static boolean isProxyMember(String nativeId) {
    return nativeId.startsWith(ID_PREFIX);
  }

  /** Returns the id by which the client behind a native member knows itself. */
  static String memberId(String nativeId) {
    return isProxyMember(nativeId) ? nativeId.substring(ID_PREFIX.length()) : nativeId;
  }

  /** Returns whether a classic member's proxy is in the committed entry. */
  boolean existsFor(String id) {
    return requireNonNull(environment.entry()).members().containsKey(ID_PREFIX + id);
  }

  /**
   * Returns a proxy member that has a member's present partitions, or throws if it can have none.
   */
  MemberEntry create(ClassicMember member) {
    Heartbeat fields = heartbeatOf(member, HeartbeatKind.HEARTBEAT_JOIN, List.of());
    long epoch = environment.entry() == null ? 1 : environment.entry().epoch();
    NavigableMap<PartitionKey, Long> target = new TreeMap<>();
    NavigableMap<PartitionKey, Long> releasing = new TreeMap<>();
    Set<PartitionKey> assigned = resolve(assigned(member));
    mayOwn(member).forEach(each -> (assigned.contains(each) ? target : releasing).put(each, epoch));
    return fields.toMember(target, releasing);
  }

  /** Starts a round of heartbeats if one is due. */
  void tick() {
    long now = environment.nowMillis();
    long epoch = requireNonNull(environment.entry()).epoch();
    if (roundInProgress || !classic.isSettled() || (now < nextRoundMillis && epoch == roundEpoch)) {
      return;
    }
    roundInProgress = true;
    nextRoundMillis = now + HEARTBEAT_MILLIS;
    roundEpoch = epoch;
    FatalErrorHandler.watch(
        round(classic.isRebalancing()).whenComplete((done, failure) -> roundInProgress = false));
  }

  /**
   * Sends a heartbeat for each member, removes the proxy members of former members, and passes the
   * offered partitions to the classic group.
   *
   * @param repeat whether to use the offers of a second round. They include what other proxy
   *     members have released in the first, which saves a rebalance.
   */
  private CompletableFuture<Void> round(boolean repeat) {
    int generation = classic.generation();
    Map<String, CompletableFuture<Offer>> offers = new LinkedHashMap<>();
    for (ClassicMember member : classic.members()) {
      offers.put(
          member.id(),
          Futures.orError(() -> heartbeat(member), error -> new Offer(List.of(), error.error())));
    }
    var removals =
        requireNonNull(environment.entry()).members().keySet().stream()
            .filter(id -> isProxyMember(id) && !offers.containsKey(memberId(id)))
            .map(id -> consumers.remove(id).handle((done, failure) -> Futures.errorCode(failure)))
            .toList();
    return inOrder(removals)
        .thenCompose(ended -> byKey(offers))
        .thenCompose(
            results -> {
              if (isCurrent(generation) && checkErrors(results)) {
                if (repeat) {
                  return round(false);
                }
                apply(results);
              }
              return completedFuture(null);
            });
  }

  /** The partitions that a member may use now, or the error of its proxy member's heartbeat. */
  private record Offer(List<TopicPartition> partitions, Errors error) {}

  private boolean isCurrent(int generation) {
    return classic.isSettled() && classic.generation() == generation && environment.entry() != null;
  }

  /** Removes the members whose proxy members were rejected. Returns whether all have an offer. */
  private boolean checkErrors(Map<String, Offer> offers) {
    offers.forEach(
        (id, offer) -> {
          if (offer.error != Errors.NONE
              && !(offer.error.exception() instanceof RetriableException)) {
            classic.evict(id, offer.error);
          }
        });
    return offers.values().stream().allMatch(offer -> offer.error == Errors.NONE);
  }

  /** Completes a rebalance with the offers, or starts one if they differ from the assignment. */
  private void apply(Map<String, Offer> offers) {
    List<SyncGroupRequestAssignment> assignments = new ArrayList<>();
    boolean changed = false;
    for (ClassicMember member : classic.members()) {
      List<TopicPartition> offered = requireNonNull(offers.get(member.id())).partitions;
      changed |= !resolve(offered).equals(resolve(assigned(member)));
      assignments.add(
          new SyncGroupRequestAssignment()
              .setMemberId(member.id())
              .setAssignment(ConsumerPayloads.assignment(offered)));
    }
    if (classic.isRebalancing()) {
      classic.completeRebalance(assignments);
    } else if (changed) {
      classic.rebalance();
    }
  }

  /**
   * A proxy member joins only during a rebalance. A member that loses it later has lost its place.
   */
  private CompletableFuture<Offer> heartbeat(ClassicMember member) {
    Heartbeat heartbeat =
        heartbeatOf(
            member,
            classic.isRebalancing() ? HeartbeatKind.HEARTBEAT_JOIN : HeartbeatKind.HEARTBEAT_STAY,
            consumers.held(ID_PREFIX + member.id(), mayOwn(member)));
    // The response to a new subscription still has the partitions of the old one.
    Set<String> topics = new HashSet<>(heartbeat.subscription().topics());
    return environment
        .send(heartbeat)
        .thenApply(
            response ->
                response.getAssignedList().stream()
                    .filter(each -> topics.contains(each.getTopic()))
                    .map(each -> new TopicPartition(each.getTopic(), each.getPartition()))
                    .toList())
        .thenApply(partitions -> new Offer(partitions, Errors.NONE));
  }

  private Heartbeat heartbeatOf(
      ClassicMember member, HeartbeatKind kind, List<HeldPartition> held) {
    Set<String> topics =
        classic
            .topics(member)
            .orElseThrow(() -> Errors.INVALID_REQUEST.exception("Its subscription is unreadable"));
    var request =
        GroupHeartbeatRequest.newBuilder()
            .setKind(kind)
            .setInstance(member.image.getInstance())
            .setAssignor(MemberFields.NATIVE_ASSIGNORS.getOrDefault(classic.protocol(), "sticky"))
            .setSessionTimeoutMillis(SESSION_MILLIS)
            // The native coordinator would read * and ? as patterns.
            .addAllTopics(topics.stream().filter(Topic::isValid).toList())
            .addAllHeld(held);
    request.getContextBuilder().setClientId(member.image.getClientId());
    return consumers.toNative(
        ID_PREFIX + member.id(), request, member.image.getHost(), Quota.ANONYMOUS);
  }

  /** A cooperative member keeps partitions while it rejoins, and lists them (KIP-429). */
  private Set<PartitionKey> mayOwn(ClassicMember member) {
    Set<PartitionKey> partitions = resolve(assigned(member));
    partitions.addAll(resolve(ConsumerPayloads.owned(member.metadata(classic.protocol()))));
    return partitions;
  }

  private List<TopicPartition> assigned(ClassicMember member) {
    return ConsumerPayloads.partitions(classic.protocolType(), member.image.getAssignment());
  }

  private Set<PartitionKey> resolve(List<TopicPartition> partitions) {
    return partitions.stream()
        .map(environment::resolve)
        .filter(Objects::nonNull)
        .collect(Collectors.toCollection(HashSet::new));
  }
}
