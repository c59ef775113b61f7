package io.millrace.kafka.group;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.ClassicMemberImage;
import io.millrace.broker.limit.Limit;
import io.millrace.kafka.protocol.Futures;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.message.JoinGroupResponseData;
import org.apache.kafka.common.message.JoinGroupResponseData.JoinGroupResponseMember;
import org.apache.kafka.common.message.LeaveGroupRequestData.MemberIdentity;
import org.apache.kafka.common.message.SyncGroupRequestData;
import org.apache.kafka.common.message.SyncGroupRequestData.SyncGroupRequestAssignment;
import org.apache.kafka.common.message.SyncGroupResponseData;
import org.apache.kafka.common.protocol.Errors;

/**
 * Runs model clients against a {@link ClassicGroup} with a manual clock and log, and checks every
 * response that a client receives.
 */
final class GroupSimulation implements ClassicGroup.Environment {

  static final int SESSION_MILLIS = 10_000;
  static final int REBALANCE_MILLIS = 30_000;

  private record Append(ClassicGroupImage image, CompletableFuture<Void> done) {}

  final List<Client> clients = new ArrayList<>();
  ClassicGroup group = new ClassicGroup(ClassicGroupImage.getDefaultInstance(), this);

  private final Deque<Append> appends = new ArrayDeque<>();
  private final List<ClassicGroupImage> log =
      new ArrayList<>(List.of(ClassicGroupImage.getDefaultInstance()));
  private final Map<Integer, ByteString> assignmentByGeneration = new HashMap<>();
  private int newestGeneration = -1;
  private long nowMillis;
  private int ids;

  /** Follows the protocol like a Kafka consumer, one request per step. */
  final class Client {
    final String instance;
    List<String> protocols = List.of("range", "sticky");
    String id = "";
    int generation = -1;
    ByteString assignment;
    JoinGroupResponseData joined;
    boolean mustJoin = true;

    private final short version;
    private CompletableFuture<?> pending;

    private Client(String instance, int version) {
      this.instance = instance;
      this.version = (short) version;
    }

    void step() {
      try {
        if (pending == null) {
          send();
        }
        if (pending != null && pending.isDone()) {
          receive();
        }
      } catch (ApiException | CompletionException e) {
        failed(Errors.forCode(Futures.errorCode(e)));
      }
    }

    private void send() {
      if (mustJoin) {
        pending = group.join("test", image().build(), version);
      } else if (assignment == null) {
        pending = group.sync(syncRequest());
      } else {
        group.heartbeat(id, instance, generation);
      }
    }

    ClassicMemberImage.Builder image() {
      var image = ClassicMemberImage.newBuilder().setMember(id).setInstance(instance);
      protocols.forEach(name -> image.addProtocolsBuilder().setName(name));
      return image
          .setSessionTimeoutMillis(SESSION_MILLIS)
          .setRebalanceTimeoutMillis(REBALANCE_MILLIS);
    }

    /** A leader gives all members the same token, which identifies this run of its assignor. */
    private SyncGroupRequestData syncRequest() {
      var request =
          new SyncGroupRequestData()
              .setMemberId(id)
              .setGroupInstanceId(instance)
              .setGenerationId(generation);
      byte[] token = ByteString.copyFromUtf8("assignment-" + ids++).toByteArray();
      for (var member :
          joined.skipAssignment() ? List.<JoinGroupResponseMember>of() : joined.members()) {
        request
            .assignments()
            .add(
                new SyncGroupRequestAssignment()
                    .setMemberId(member.memberId())
                    .setAssignment(token));
      }
      return request;
    }

    private void receive() {
      Object response = pending.join();
      pending = null;
      if (response instanceof SyncGroupResponseData synced) {
        assignment = ByteString.copyFrom(synced.assignment());
        assignmentByGeneration.putIfAbsent(generation, assignment);
        assertThat(assignment).isNotEmpty().isEqualTo(assignmentByGeneration.get(generation));
        assertThat(log).anyMatch(image -> includesThis(image) && image.getStable());
        return;
      }
      joined = (JoinGroupResponseData) response;
      id = joined.memberId();
      if (joined.errorCode() == 0) {
        assertThat(joined.generationId()).isGreaterThanOrEqualTo(generation);
        generation = joined.generationId();
        newestGeneration = Math.max(newestGeneration, generation);
        assignment = null;
        mustJoin = false;
        assertThat(protocols).contains(joined.protocolName());
        assertThat(log).anyMatch(this::includesThis);
      }
    }

    private boolean includesThis(ClassicGroupImage image) {
      return image.getGeneration() == generation
          && image.getMembersList().stream().anyMatch(member -> member.getMember().equals(id));
    }

    private void failed(Errors error) {
      assertThat(error)
          .isIn(
              Errors.UNKNOWN_MEMBER_ID,
              Errors.ILLEGAL_GENERATION,
              Errors.REBALANCE_IN_PROGRESS,
              Errors.NOT_COORDINATOR);
      pending = null;
      mustJoin = true;
      if (error == Errors.UNKNOWN_MEMBER_ID) {
        id = "";
      }
    }

    /**
     * Rejoins with other protocols, as a cooperative consumer does after it has revoked partitions.
     */
    void resubscribe() {
      if (pending == null) {
        protocols = protocols.size() == 1 ? List.of("range", "sticky") : List.of("sticky");
        mustJoin = true;
      }
    }

    Errors commit() {
      try {
        group.checkCommit(id, instance, Math.max(0, generation), 1);
      } catch (ApiException e) {
        return Errors.forException(e);
      }
      assertThat(generation)
          .as("the generation of an accepted commit")
          .isGreaterThanOrEqualTo(newestGeneration);
      return Errors.NONE;
    }

    void leave() {
      clients.remove(this);
      group.leave(List.of(new MemberIdentity().setMemberId(id).setGroupInstanceId(instance)));
    }
  }

  /** Starts a client. A static one first kills its predecessor. */
  Client start(String instance, int version) {
    clients.removeIf(client -> !instance.isEmpty() && client.instance.equals(instance));
    Client client = new Client(instance, version);
    clients.add(client);
    return client;
  }

  void advance(long millis) {
    nowMillis += millis;
    group.tick();
  }

  void commitAppend() {
    if (!appends.isEmpty()) {
      log.add(appends.peek().image);
      appends.remove().done.complete(null);
    }
  }

  /** Moves to a new coordinator. The oldest unacknowledged append may have been committed. */
  void failOver(boolean appendSurvives) {
    if (appendSurvives && !appends.isEmpty()) {
      log.add(appends.peek().image);
    }
    appends.forEach(
        append -> append.done.completeExceptionally(Errors.NOT_COORDINATOR.exception()));
    appends.clear();
    group.close();
    assertThat(clients).allMatch(client -> client.pending == null || client.pending.isDone());
    group = new ClassicGroup(log.get(log.size() - 1), this);
  }

  /** Runs without faults, in steps of half a second. */
  void run(long millis) {
    for (long end = nowMillis + millis; nowMillis < end; advance(500)) {
      clients.forEach(Client::step);
      while (!appends.isEmpty()) {
        commitAppend();
      }
    }
  }

  List<String> memberIds() {
    return group.members().stream().map(ClassicMember::id).toList();
  }

  @Override
  public long nowMillis() {
    return nowMillis;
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
    return prefix + "-" + ids++;
  }

  @Override
  public void reserve(long bytes) {
    if (bytes > Limit.GROUP_BYTES.max()) {
      throw Errors.GROUP_MAX_SIZE_REACHED.exception();
    }
  }

  @Override
  public CompletableFuture<Void> store(ClassicGroupImage image) {
    appends.add(new Append(image, new CompletableFuture<>()));
    return appends.getLast().done;
  }
}
