package io.millrace.kafka.group;

import static io.millrace.kafka.group.MixedGroupSimulation.PARTITIONS;
import static io.millrace.kafka.group.MixedGroupSimulation.TOPIC;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.metadata.message.ClassicMemberImage;
import io.millrace.kafka.config.GroupSettings;
import io.millrace.kafka.group.GroupSimulation.Client;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.Ids;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Subscription;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData.TopicPartitions;
import org.apache.kafka.common.message.JoinGroupResponseData;
import org.apache.kafka.common.message.JoinGroupResponseData.JoinGroupResponseMember;
import org.apache.kafka.common.message.LeaveGroupRequestData.MemberIdentity;
import org.apache.kafka.common.message.SyncGroupRequestData;
import org.apache.kafka.common.message.SyncGroupRequestData.SyncGroupRequestAssignment;
import org.apache.kafka.common.protocol.Errors;

/**
 * Restarts model clients with a random protocol, while responses get lost, commits are delayed and
 * the coordinator fails over.
 */
class ProtocolMigrationProperties {

  private static final int CLIENTS = 3;

  /** Longer than the random part of a run, so that only stopped clients expire. */
  private static final int TIMEOUT_MILLIS = 200_000;

  private record Commit(String member, int epoch, int partition) {}

  private final List<Client> clients = new ArrayList<>();
  private MixedGroupSimulation group;
  private Random random;
  private boolean cooperative;
  private boolean losesResponses;

  private abstract class Client {
    final Set<Integer> owned = new TreeSet<>();
    String instance;
    String id = "";
    int epoch;
    boolean waiting;

    /** Sends the next request. */
    abstract CompletableFuture<?> send();

    abstract void leave();

    abstract void onError(Errors error);

    void step() {
      if (!waiting) {
        waiting = true;
        Futures.orError(() -> send().thenApply(done -> Errors.NONE), error -> error.error())
            .thenAccept(
                error -> {
                  waiting = false;
                  if (error != Errors.NONE) {
                    onError(error);
                  }
                });
      }
    }

    <T> T orLost(T response) {
      if (losesResponses && random.nextInt(12) == 0) {
        throw Errors.NETWORK_EXCEPTION.exception();
      }
      return response;
    }
  }

  private final class ClassicClient extends Client {
    private boolean mustJoin = true;

    /** The response to the last JoinGroup until it has sent SyncGroup, and otherwise null. */
    private JoinGroupResponseData joined;

    @Override
    CompletableFuture<?> send() {
      if (joined != null) {
        return sync();
      }
      if (mustJoin) {
        return join();
      }
      group.classic.heartbeat(id, instance, epoch);
      return completedFuture(null);
    }

    private CompletableFuture<?> join() {
      if (!cooperative) {
        owned.clear();
      }
      var subscription = new Subscription(List.of("t"), null, named(owned.stream()));
      var request =
          ClassicMemberImage.newBuilder()
              .setMember(id)
              .setInstance(instance == null ? "" : instance)
              .setSessionTimeoutMillis(TIMEOUT_MILLIS)
              .setRebalanceTimeoutMillis(TIMEOUT_MILLIS);
      request
          .addProtocolsBuilder()
          .setName("model")
          .setMetadata(ByteString.copyFrom(ConsumerProtocol.serializeSubscription(subscription)));
      group.migration.admitClassic("consumer", request.build(), topic -> {});
      return group
          .classic
          .join("consumer", request.build(), (short) 9)
          .thenApply(this::orLost)
          .thenAccept(
              response -> {
                id = response.memberId();
                epoch = response.generationId();
                joined = response.errorCode() == 0 ? response : null;
              });
    }

    private CompletableFuture<?> sync() {
      var request =
          new SyncGroupRequestData()
              .setMemberId(id)
              .setGenerationId(epoch)
              .setAssignments(assign(joined.members()));
      joined = null;
      return group
          .classic
          .sync(request)
          .thenApply(this::orLost)
          .thenAccept(
              response -> {
                var next =
                    ConsumerPayloads.partitions(
                            "consumer", ByteString.copyFrom(response.assignment()))
                        .stream()
                        .map(TopicPartition::partition)
                        .toList();
                mustJoin = owned.retainAll(next);
                owned.addAll(next);
              });
    }

    @Override
    void onError(Errors error) {
      mustJoin = true;
      if (error == Errors.UNKNOWN_MEMBER_ID) {
        owned.clear();
        id = "";
      }
    }

    @Override
    void leave() {
      if (instance == null) {
        group.classic.leave(List.of(new MemberIdentity().setMemberId(id)));
      }
    }
  }

  /** Assigns in turn, and withholds a partition that another member still has. */
  private static List<SyncGroupRequestAssignment> assign(List<JoinGroupResponseMember> members) {
    List<SyncGroupRequestAssignment> assignments = new ArrayList<>();
    for (var member : members) {
      var share =
          new ArrayList<>(
              named(
                  Stream.iterate(
                      assignments.size(), i -> i < PARTITIONS, i -> i + members.size())));
      members.stream()
          .filter(other -> !other.equals(member))
          .forEach(
              other ->
                  share.removeAll(ConsumerPayloads.owned(ByteString.copyFrom(other.metadata()))));
      assignments.add(
          new SyncGroupRequestAssignment()
              .setMemberId(member.memberId())
              .setAssignment(ConsumerPayloads.assignment(share)));
    }
    return assignments;
  }

  private static List<TopicPartition> named(Stream<Integer> partitions) {
    return partitions.map(index -> new TopicPartition("t", index)).toList();
  }

  private final class ConsumerClient extends Client {
    ConsumerClient() {
      id = group.newMemberId("");
    }

    @Override
    CompletableFuture<?> send() {
      if (epoch != 0) {
        group.consumers.require(id, instance);
      } else if (!group.migration.admitConsumer(instance, topic -> {})) {
        return completedFuture(null);
      }
      var held =
          new TopicPartitions().setTopicId(Ids.toKafka(TOPIC)).setPartitions(List.copyOf(owned));
      var request =
          new ConsumerGroupHeartbeatRequestData()
              .setMemberId(id)
              .setMemberEpoch(epoch)
              .setTopicPartitions(List.of(held));
      var fields =
          new MemberFields(
              instance == null ? "" : instance,
              null,
              "",
              "",
              "",
              "uniform",
              TIMEOUT_MILLIS,
              List.of("t"),
              MemberFields.Matches.NONE);
      return group
          .consumers
          .heartbeat(
              request, fields, List.of("t"), new GroupSettings.Timeouts(TIMEOUT_MILLIS, 1000))
          .thenApply(this::orLost)
          .thenAccept(
              response -> {
                epoch = response.memberEpoch();
                owned.clear();
                response
                    .assignment()
                    .topicPartitions()
                    .forEach(each -> owned.addAll(each.partitions()));
              });
    }

    @Override
    void onError(Errors error) {
      if (error == Errors.UNKNOWN_MEMBER_ID) {
        owned.clear();
        epoch = 0;
      }
    }

    @Override
    void leave() {
      if (instance == null) {
        group.consumers.remove(id);
      }
    }
  }

  @Property(tries = 60)
  void partitionHasOneOwnerAndOnlyThatOwnerCommits(@ForAll long seed) {
    random = new Random(seed);
    group = new MixedGroupSimulation();
    cooperative = random.nextBoolean();
    losesResponses = true;
    clients.clear();
    for (int i = 0; i < CLIENTS; i++) {
      start(random.nextBoolean(), random.nextInt(3) == 0 ? "instance-" + i : null);
    }
    Set<Commit> commits = new HashSet<>();
    Set<Commit> overtaken = new HashSet<>();
    for (int step = 0; step < 2000; step++) {
      takeRandomStep();
      Map<Integer, String> owners = owners();
      for (Client client : clients) {
        client.owned.forEach(each -> commits.add(new Commit(client.id, client.epoch, each)));
      }
      for (Commit commit : commits) {
        if (!owners.getOrDefault(commit.partition, commit.member).equals(commit.member)
            && overtaken.add(commit)) {
          assertCommit(commit, false);
        }
      }
    }

    losesResponses = false;
    for (int second = 0; second < 3 * TIMEOUT_MILLIS / 1000; second += 5) {
      clients.forEach(Client::step);
      group.tick(5000);
      group.drain();
    }
    assertThat(owners()).hasSize(PARTITIONS);
    assertThat(group.entry().usesConsumerProtocol())
        .isEqualTo(clients.stream().anyMatch(ConsumerClient.class::isInstance));
    for (Client client : clients) {
      assertThat(client.owned).hasSize(PARTITIONS / CLIENTS);
      client.owned.forEach(each -> assertCommit(new Commit(client.id, client.epoch, each), true));
    }
    overtaken.forEach(commit -> assertCommit(commit, false));
  }

  @Example
  void partitionMovesOnlyOnceTheGenerationWithoutItIsStored() {
    group = new MixedGroupSimulation();
    Client anna = new ClassicClient();
    Client bert = new ConsumerClient();
    run(anna, group::drain);
    run(bert, group::drain);
    assertThat(anna.owned).hasSize(PARTITIONS);

    run(anna, group::runTask); // From here on, the log stores nothing.
    run(bert, group::runTask);
    assertThat(anna.owned).isEmpty();
    assertThat(bert.owned).isEmpty();

    run(bert, group::drain);
    assertThat(bert.owned).hasSize(PARTITIONS / 2);
  }

  private void run(Client client, Runnable coordinator) {
    for (int i = 0; i < 20; i++) {
      client.step();
      group.tick(300);
      coordinator.run();
    }
  }

  private void takeRandomStep() {
    Client client = clients.get(random.nextInt(CLIENTS));
    int choice = random.nextInt(200);
    if (choice < 2) {
      group.failOver();
      clients.forEach(each -> each.waiting = false);
    } else if (choice < 5 && !client.waiting && client.epoch > 0) {
      clients.remove(client);
      client.leave();
      start(client instanceof ConsumerClient || random.nextInt(4) == 0, client.instance);
    } else if (choice < 25) {
      group.tick(300);
    } else if (choice < 55) {
      group.applyProposal();
    } else if (choice < 140) {
      group.runTask();
    } else {
      client.step();
    }
  }

  private void start(boolean classic, String instance) {
    Client client = classic ? new ClassicClient() : new ConsumerClient();
    client.instance = instance;
    clients.add(client);
  }

  /** Returns the owner of each partition, and fails if one has two. */
  private Map<Integer, String> owners() {
    return clients.stream()
        .flatMap(client -> client.owned.stream().map(each -> Map.entry(each, client.id)))
        .collect(Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue));
  }

  private void assertCommit(Commit commit, boolean accepted) {
    for (boolean transactional : List.of(false, true)) {
      assertThat(group.acceptsCommit(commit.member, commit.epoch, commit.partition, transactional))
          .as("%s", commit)
          .isEqualTo(accepted);
    }
  }
}
