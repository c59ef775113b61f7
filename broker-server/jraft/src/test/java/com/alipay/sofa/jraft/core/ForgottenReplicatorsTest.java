package com.alipay.sofa.jraft.core;

import static io.millrace.jraft.Fakes.fake;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.rpc.RaftClientService;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotResponse;
import com.alipay.sofa.jraft.rpc.RpcResponseClosure;
import com.alipay.sofa.jraft.storage.LogManager;
import com.alipay.sofa.jraft.storage.SnapshotStorage;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.util.ThreadId;
import com.google.protobuf.Message;
import io.millrace.jraft.Fakes;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Runs JRaft's real replicator. The test plays its log, its timers and the follower. */
class ForgottenReplicatorsTest {

  private static final PeerId LEADER = new PeerId("b1", 0);
  private static final PeerId FOLLOWER = new PeerId("b2", 0);

  private record Sent(Message request, RpcResponseClosure<Message> callback) {
    void respond(Message response) {
      callback.setResponse(response);
      callback.run(Status.OK());
    }
  }

  private final BlockingQueue<Sent> sent = new LinkedBlockingQueue<>();
  private final BlockingQueue<Runnable> timers = new LinkedBlockingQueue<>();
  private volatile long firstIndex = 1;
  private ReplicatorGroup group;
  private int stalls;

  @BeforeEach
  void startReplicator() {
    var options = Fakes.replicatorOptions(LEADER, FOLLOWER);
    options.setLogManager(fake(LogManager.class, this::callLog));
    options.setRaftRpcService(fake(RaftClientService.class, this::callFollower));
    options.setSnapshotStorage(fake(SnapshotStorage.class, (name, arguments) -> new Snapshot()));
    options.setTimerManager(
        fake(
            Scheduler.class,
            (name, arguments) -> {
              timers.add((Runnable) arguments[0]);
              return fake(ScheduledFuture.class, (method, none) -> false);
            }));
    ThreadId id = Replicator.start(options, new RaftOptions());
    group = fake(ReplicatorGroup.class, (name, arguments) -> id);
  }

  @Test
  void resumesAfterAProbeIsRejectedDuringInstallSnapshot() throws InterruptedException {
    Sent probe = sent.take();
    timers.take().run();
    Sent heartbeat = sent.take();
    firstIndex = 121;
    heartbeat.respond(rejection()); // JRaft probes again, and finds the entries gone.
    Sent snapshot = sent.take();
    assertThat(snapshot.request()).isInstanceOf(InstallSnapshotRequest.class);
    timers.clear();

    probe.respond(rejection());
    snapshot.respond(InstallSnapshotResponse.newBuilder().setTerm(1).setSuccess(false).build());
    // If this fails after an upgrade, JRaft has fixed the stall.
    assertThat(List.of(sent, timers)).allMatch(BlockingQueue::isEmpty);

    ForgottenReplicators.resumeIfStalled(group, FOLLOWER, () -> stalls++);
    ForgottenReplicators.resumeIfStalled(group, FOLLOWER, () -> stalls++);

    assertThat(stalls).isOne();
    assertThat(timers).hasSize(1);
    timers.take().run();
    assertThat(sent.take().request()).isInstanceOf(InstallSnapshotRequest.class);
  }

  @Test
  void beginsNoSecondInstallSnapshotAfterAFailedHeartbeat() throws InterruptedException {
    sent.take(); // The first probe.
    timers.take().run();
    Sent heartbeat = sent.take();
    firstIndex = 121;
    heartbeat.respond(rejection());
    assertThat(sent.take().request()).isInstanceOf(InstallSnapshotRequest.class);
    timers.take().run();
    sent.take().callback().run(new Status(RaftError.ENOENT, "the replica does not run"));
    Runnable probe =
        () ->
            Replicator.continueSending(
                group.getReplicator(FOLLOWER), RaftError.ETIMEDOUT.getNumber());
    // If this fails after an upgrade, JRaft has fixed the bug.
    assertThatThrownBy(probe::run).hasMessageContaining("already has a snapshot reader");

    ForgottenReplicators.rememberInstallSnapshot(group, FOLLOWER);
    probe.run();

    assertThat(sent).isEmpty();
  }

  @Test
  void leavesAReplicatorAloneWhileItsProbeIsInFlight() throws InterruptedException {
    assertThat(sent.take().request()).isInstanceOf(AppendEntriesRequest.class);
    timers.clear();

    ForgottenReplicators.resumeIfStalled(group, FOLLOWER, () -> stalls++);

    assertThat(List.of(sent, timers)).allMatch(BlockingQueue::isEmpty);
  }

  private static AppendEntriesResponse rejection() {
    return AppendEntriesResponse.newBuilder()
        .setTerm(1)
        .setSuccess(false)
        .setLastLogIndex(90)
        .build();
  }

  private Object callLog(String method, Object[] arguments) {
    return switch (method) {
      case "getLastLogIndex" -> 100L;
      case "getFirstLogIndex" -> firstIndex;
      case "getTerm" -> (Long) arguments[0] < firstIndex ? 0L : 1L;
      default -> throw new UnsupportedOperationException(method);
    };
  }

  @SuppressWarnings("unchecked") // Each request has the closure for its own response.
  private Object callFollower(String method, Object[] arguments) {
    if (method.equals("connect")) {
      return true;
    }
    Object callback = arguments[arguments.length - 1];
    sent.add(new Sent((Message) arguments[1], (RpcResponseClosure<Message>) callback));
    return new CompletableFuture<>();
  }

  private static final class Snapshot extends SnapshotReader {
    @Override
    public SnapshotMeta load() {
      return SnapshotMeta.newBuilder().setLastIncludedIndex(120).setLastIncludedTerm(1).build();
    }

    @Override
    public String generateURIForCopy() {
      return "uri";
    }

    @Override
    public String getPath() {
      return "";
    }

    @Override
    public Set<String> listFiles() {
      return Set.of();
    }

    @Override
    public Message getFileMeta(String name) {
      return null;
    }

    @Override
    public boolean init(Void none) {
      return true;
    }

    @Override
    public void shutdown() {}

    @Override
    public void close() {}
  }
}
