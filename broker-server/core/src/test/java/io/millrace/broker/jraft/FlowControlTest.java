package io.millrace.broker.jraft;

import static io.millrace.jraft.Fakes.fake;
import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.core.BallotBox;
import com.alipay.sofa.jraft.core.Replicator;
import com.alipay.sofa.jraft.core.Scheduler;
import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.LogEntryCorruptedException;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.rpc.RaftClientService;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcResponseClosure;
import com.alipay.sofa.jraft.storage.LogManager;
import com.alipay.sofa.jraft.storage.LogManager.NewLogCallback;
import com.alipay.sofa.jraft.util.ThreadId;
import io.millrace.broker.cluster.ManualScheduler;
import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.raft.flow.CatchUpRate;
import io.millrace.broker.raft.flow.SendBudget;
import io.millrace.jraft.Fakes;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledFuture;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Runs JRaft's real replicators behind one send budget. The test plays their logs, the link and the
 * followers, in simulated time.
 */
class FlowControlTest {

  private static final int BUDGET_BYTES = 32 << 20;
  private static final int ENTRY_BYTES = 100_000;
  private static final ByteBuffer DATA = ByteBuffer.allocate(ENTRY_BYTES);
  private static final int ROUND_TRIP_MILLIS = 40;

  private final ManualScheduler time = new ManualScheduler();
  private final SendBudget budget =
      new SendBudget(BUDGET_BYTES, time, task -> time.schedule(0, task));
  private RateThrottler rate = limitOf(Long.MAX_VALUE);
  private int linkMegabits = 20;
  private double linkFreeAtMillis;

  @ParameterizedTest
  @CsvSource({"1, 20", "1, 400", "100, 20", "100, 400"})
  void backlogFillsTheLinkAndIsSentOnce(int count, int megabits) {
    linkMegabits = megabits;
    List<Group> groups = groups(count, 2000 / count);

    long millis = millisUntil(() -> groups.stream().allMatch(Group::isCaughtUp));

    assertThat(sentBy(groups)).isEqualTo(2000);
    assertThat(transferMillis(2000 * ENTRY_BYTES) / millis).isGreaterThan(0.9);
    assertThat(budget.usedBytes()).isZero();
  }

  @Test
  void peerThatStopsRespondingGetsNoMoreThanTheBudget() {
    linkMegabits = 10_000;
    List<Group> lagging = groups(50, 1000);
    List<Group> current = groups(50, 0);
    time.advance(400);
    List<Group> all = Stream.concat(lagging.stream(), current.stream()).toList();
    all.forEach(group -> group.hung = true);

    current.forEach(group -> group.append(20));
    time.advance(60_000);

    long inFlight = sentBy(all) - all.stream().mapToLong(group -> group.stored).sum();
    assertThat(inFlight * ENTRY_BYTES)
        .isBetween(BUDGET_BYTES * 9L / 10, BUDGET_BYTES + 2L * ENTRY_BYTES);
    all.forEach(Group::endHang);
    millisUntil(() -> current.stream().allMatch(Group::isCaughtUp));
  }

  @ParameterizedTest
  @ValueSource(ints = {10, 100})
  void newEntryDoesNotWaitForTheBacklogOfOtherGroups(int megabits) {
    linkMegabits = megabits;
    groups(100, 1000);
    Group current = new Group(0);
    time.advance(5000);

    current.append(1);

    assertThat(millisUntil(current::isCaughtUp)).isLessThan(1000);
  }

  @Test
  void backlogThatACommitWaitsForGoesFirstAndIsNotThrottled() {
    rate = limitOf(64 << 10);
    groups(100, 1000);
    Group awaited = new Group(100);

    awaited.append(1);

    assertThat(millisUntil(awaited::isCaughtUp))
        .isLessThan(1000 + (long) transferMillis(101 * ENTRY_BYTES));
  }

  @Test
  void newEntriesThatFillTheLinkDoNotStarveABacklog() {
    groups(10, 0).forEach(group -> group.append(100_000));

    millisUntil(new Group(10)::isCaughtUp);
  }

  @Test
  void stuckGroupWithLargeEntriesLeavesRoomForOthers() {
    Group stuck = new Group(0);
    Group healthy = new Group(0);
    stuck.hung = true;
    stuck.data = ByteBuffer.allocate(1 << 20);
    stuck.append(100);
    time.advance(1000);

    healthy.append(1);

    millisUntil(healthy::isCaughtUp);
  }

  @Test
  void stuckBacklogDoesNotStopTheBacklogOfOthers() {
    Group stuck = new Group(100);
    stuck.hung = true;
    stuck.append(1);
    time.advance(2000);

    millisUntil(new Group(100)::isCaughtUp);
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1, 3})
  void lagShrinksAtTheRateLimitWhateverProducersWrite(int entriesPerTenMillis) {
    linkMegabits = 10_000;
    rate = limitOf(100 * ENTRY_BYTES);
    Group group = new Group(500);

    int millis = 0;
    for (; group.sent < group.last && millis < 10_000; millis += 10) {
      group.committed += entriesPerTenMillis;
      group.append(entriesPerTenMillis);
      time.advance(10);
    }

    assertThat(millis).isBetween(4500, 6000);
  }

  @Test
  void nothingIsSentAgainWhileItsFirstCopyIsQueued() {
    Group group = new Group(0);
    group.append(30);
    group.rejectNext = true;

    time.advance((long) transferMillis(30 * ENTRY_BYTES));

    assertThat(group.sent).isEqualTo(30);
    millisUntil(group::isCaughtUp);
  }

  @Test
  void readsNothingForAFollowerWhoseRequestsFail() {
    Group group = new Group(1000);
    time.advance(1000);
    group.down = true;
    time.advance(1000);
    long sent = group.sent;

    time.advance(10_000);

    assertThat(group.sent).isEqualTo(sent);
    assertThat(budget.usedBytes()).isZero();
  }

  @Test
  void sendsNothingFromAnUnreadableEntryOn() {
    Group group = new Group(0);
    group.unreadable = 2;

    group.append(3);
    time.advance(10_000);

    assertThat(group.stored).isOne();
    assertThat(budget.usedBytes()).isZero();
  }

  private RateThrottler limitOf(long bytesPerSecond) {
    return new RateThrottler(bytesPerSecond, () -> time.nowMillis() * 1_000_000, null);
  }

  private List<Group> groups(int count, int backlog) {
    return Stream.generate(() -> new Group(backlog)).limit(count).toList();
  }

  private static long sentBy(List<Group> groups) {
    return groups.stream().mapToLong(group -> group.sent).sum();
  }

  private double transferMillis(long bytes) {
    return bytes * 8.0 / linkMegabits / 1000;
  }

  private long millisUntil(BooleanSupplier condition) {
    long millis = 0;
    for (; !condition.getAsBoolean(); millis += 10) {
      assertThat(millis).as("simulated time").isLessThan(100_000);
      time.advance(10);
    }
    return millis;
  }

  /** A leader with a committed backlog, whose other follower is down, and an empty follower. */
  private final class Group {
    private final ThreadId replicator;
    private final FollowerFlow flow;
    private final Queue<Runnable> hungRequests = new ArrayDeque<>();
    private NewLogCallback waiter;
    ByteBuffer data = DATA;
    long last;
    long committed;
    long sent;
    long stored;
    long unreadable;
    boolean hung;
    boolean down;
    boolean rejectNext;

    Group(int backlog) {
      last = backlog;
      committed = backlog;
      var options = Fakes.replicatorOptions(new PeerId("b1", 0), new PeerId("b2", 0));
      options.setLogManager(fake(LogManager.class, this::callLog));
      options.setRaftRpcService(fake(RaftClientService.class, this::callFollower));
      var never = fake(ScheduledFuture.class, (method, arguments) -> false);
      options.setTimerManager(fake(Scheduler.class, (method, arguments) -> never));
      options.setBallotBox(
          new BallotBox() {
            @Override
            public long getLastCommittedIndex() {
              return Math.max(committed, stored);
            }
          });
      var raft = new RaftOptions();
      raft.setMaxBodySize(SendBudget.REQUEST_BYTES);
      raft.setMaxReplicatorInflightMsgs(16);
      replicator = Replicator.start(options, raft);
      var leader = new FollowerFlow.Leader(() -> last, () -> false, false);
      flow =
          new FollowerFlow(
              replicator,
              leader,
              budget,
              new CatchUpThrottle(new CatchUpRate(rate, false, () -> 0)),
              time::nowMillis);
      time.advance(0);
    }

    boolean isCaughtUp() {
      return stored == last;
    }

    void append(int entries) {
      last += entries;
      NewLogCallback woken = waiter;
      waiter = null;
      if (woken != null) {
        woken.onNewLog(replicator, 0);
      }
    }

    void endHang() {
      hung = false;
      hungRequests.forEach(Runnable::run);
    }

    private Object callLog(String method, Object[] arguments) {
      return switch (method) {
        case "getLastLogIndex" -> last;
        case "getFirstLogIndex", "getTerm" -> 1L;
        case "getEntry" -> entryAt((Long) arguments[0]);
        case "wait" -> {
          assertThat(arguments[0]).as("JRaft's log would end this wait at once").isEqualTo(last);
          waiter = (NewLogCallback) arguments[1];
          yield 1L;
        }
        default -> throw new AssertionError(method);
      };
    }

    private LogEntry entryAt(long index) {
      var entry =
          new LogEntry(EntryType.ENTRY_TYPE_DATA) {
            @Override
            public ByteBuffer getData() {
              if (index == unreadable) {
                throw new LogEntryCorruptedException("cannot be read");
              }
              return super.getData();
            }
          };
      entry.setId(new LogId(index, 1));
      entry.setData(data);
      return index <= last ? entry : null;
    }

    /** Entries queue on the link. Probes have their own connection, and overtake them. */
    @SuppressWarnings("unchecked") // Only AppendEntries is called.
    private Object callFollower(String method, Object[] arguments) {
      if (method.equals("connect")) {
        return true;
      }
      var request = (AppendEntriesRequest) arguments[1];
      var callback = (RpcResponseClosure<AppendEntriesResponse>) arguments[3];
      if (request.getEntriesCount() == 0) {
        time.schedule(0, () -> respond(request, callback, flow::probed));
      } else {
        Runnable release = flow.sending(request);
        sent += request.getEntriesCount();
        linkFreeAtMillis =
            Math.max(linkFreeAtMillis, time.nowMillis()) + transferMillis(request.getData().size());
        long delay = (long) linkFreeAtMillis - time.nowMillis() + ROUND_TRIP_MILLIS;
        time.schedule(delay, () -> respond(request, callback, release));
      }
      return new CompletableFuture<>();
    }

    private void respond(
        AppendEntriesRequest request,
        RpcResponseClosure<AppendEntriesResponse> callback,
        Runnable before) {
      if (hung) {
        hungRequests.add(() -> respond(request, callback, before));
        return;
      }
      boolean accepted = request.getPrevLogIndex() == stored && !rejectNext && !down;
      rejectNext = false;
      stored += accepted ? request.getEntriesCount() : 0;
      before.run();
      callback.setResponse(
          AppendEntriesResponse.newBuilder()
              .setTerm(1)
              .setSuccess(accepted)
              .setLastLogIndex(stored)
              .build());
      callback.run(down ? new Status(RaftError.EHOSTDOWN, "down") : Status.OK());
    }
  }
}
