package io.millrace.broker.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.rpc.InvokeCallback;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.ErrorResponse;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.millrace.protocol.message.RaftHeader;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.buffer.UnpooledByteBufAllocator;
import io.netty.util.HashedWheelTimer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the follower's side through {@link RaftTransport}. */
class HeartbeatReceiverTest {

  private static final int LEADER = 1;

  private final HashedWheelTimer timer = new HashedWheelTimer(10, TimeUnit.MILLISECONDS);
  private final List<Integer> heard = Collections.synchronizedList(new ArrayList<>());
  private final List<Map<Long, Message>> responses =
      Collections.synchronizedList(new ArrayList<>());
  private final List<Map<Long, Message>> late = Collections.synchronizedList(new ArrayList<>());

  private final ScheduledExecutorService clock = Executors.newSingleThreadScheduledExecutor();
  private final HeartbeatSender toLeader =
      new HeartbeatSender(
          (header, payload, timeoutMillis, handler) -> {
            late.add(byNumber(payload));
            payload.release();
          },
          clock);
  private final RaftTransport requests =
      new RaftTransport(2, heard::add, timer, Map.of(LEADER, toLeader)::get);
  private final Map<String, List<String>> handled = new ConcurrentHashMap<>();

  @AfterEach
  void close() throws InterruptedException {
    requests.close();
    timer.stop();
    clock.shutdownNow();
  }

  private static Map<Long, Message> byNumber(ByteBuf payload) {
    Map<Long, Message> byNumber = new TreeMap<>();
    try {
      HeartbeatBatch.decode(payload).forEach(i -> byNumber.put(i.number(), i.message()));
    } catch (InvalidProtocolBufferException e) {
      throw new AssertionError(e);
    }
    return byNumber;
  }

  private static AppendEntriesRequest heartbeat(String group, long term) {
    return AppendEntriesRequest.newBuilder()
        .setGroupId(group)
        .setServerId("b1:0")
        .setPeerId("b2:0")
        .setTerm(term)
        .setPrevLogTerm(term)
        .setPrevLogIndex(7)
        .setCommittedIndex(7)
        .build();
  }

  private static AppendEntriesResponse success(Message request) {
    return AppendEntriesResponse.newBuilder()
        .setTerm(((AppendEntriesRequest) request).getTerm())
        .setSuccess(true)
        .build();
  }

  private void addGroup(String group) {
    addGroup(group, (request, reply) -> reply.accept(success(request)));
  }

  private interface Behaviour {
    void handle(Message request, Consumer<Message> reply);
  }

  private void addGroup(String group, Behaviour behaviour) {
    requests.add(
        group,
        (sender, request, reply) -> {
          handled
              .computeIfAbsent(group, g -> Collections.synchronizedList(new ArrayList<>()))
              .add(sender + " term " + ((AppendEntriesRequest) request).getTerm());
          behaviour.handle(request, reply);
        });
  }

  private void receive(HeartbeatBatch.Item... items) {
    receive(HeartbeatBatch.encode(UnpooledByteBufAllocator.DEFAULT, List.of(items)));
  }

  private void receive(ByteBuf payload) {
    requests.handle(
        LEADER,
        RaftHeader.newBuilder().setType(HeartbeatBatch.REQUESTS).build(),
        payload,
        (header, byNumber) -> {
          if (header.getType() == HeartbeatBatch.RESPONSES) {
            responses.add(byNumber(byNumber));
          } else {
            responses.add(Map.of(-1L, ErrorResponse.getDefaultInstance()));
          }
          byNumber.release();
        });
  }

  private static HeartbeatBatch.Item item(long number, Message message) {
    return new HeartbeatBatch.Item(number, message);
  }

  @Test
  void batchesResponses() {
    HeartbeatBatch.Item[] items = new HeartbeatBatch.Item[100];
    for (int i = 0; i < items.length; i++) {
      addGroup("g" + i);
      items[i] = item(1000 + i, heartbeat("g" + i, i));
    }
    receive(items);
    await().until(() -> responseCount() == 100);
    // A pause longer than the window makes some responses late.
    assertThat(responses).hasSize(1);
    for (int i = 0; i < items.length; i++) {
      assertThat(handled.get("g" + i)).containsExactly("1 term " + i);
    }
    assertThat(heard).containsExactly(LEADER);
    assertThat(requests.parsedCount()).isEqualTo(100);
  }

  private int responseCount() {
    return sizes(responses) + sizes(late);
  }

  private static int sizes(List<Map<Long, Message>> frames) {
    return List.copyOf(frames).stream().mapToInt(Map::size).sum();
  }

  @Test
  void busyGroupDelaysOnlyItsOwnResponse() {
    CountDownLatch go = new CountDownLatch(1);
    addGroup(
        "busy",
        (request, reply) -> {
          try {
            go.await();
          } catch (InterruptedException e) {
            throw new IllegalStateException(e);
          }
          reply.accept(success(request));
        });
    HeartbeatBatch.Item[] items = new HeartbeatBatch.Item[40];
    for (int i = 0; i < items.length - 1; i++) {
      addGroup("g" + i);
      items[i] = item(i, heartbeat("g" + i, i));
    }
    // The busy group is last in its pool task, so the groups before it must not wait.
    items[items.length - 1] = item(39, heartbeat("busy", 39));
    receive(items);
    await().until(() -> responseCount() == 39);
    assertThat(responses).hasSize(1);
    assertThat(responses.get(0)).doesNotContainKey(39L);
    go.countDown();
    await().until(() -> responseCount() == 40);
    Map<Long, Message> last = late.get(late.size() - 1);
    assertThat(last.get(39L)).isEqualTo(success(heartbeat("busy", 39)));
    assertThat(responses).hasSize(1);
  }

  @Test
  void heartbeatsOfAGroupKeepTheirOrderAmongItsOtherMessages() {
    addGroup("g");
    for (int i = 1; i <= 200; i += 2) {
      receive(item(i, heartbeat("g", i)));
      requests.handle(
          LEADER,
          RaftHeader.newBuilder()
              .setType(RaftMessageType.APPEND_ENTRIES.code())
              .setGroup("g")
              .build(),
          Unpooled.wrappedBuffer(heartbeat("g", i + 1).toByteArray()),
          (header, payload) -> payload.release());
    }
    await().until(() -> handled.getOrDefault("g", List.of()).size() == 200);
    for (int i = 0; i < 200; i++) {
      assertThat(handled.get("g").get(i)).isEqualTo("1 term " + (i + 1));
    }
  }

  @Test
  void failedHeartbeatDoesNotAffectOthers() {
    addGroup("good");
    addGroup(
        "stopping",
        (request, reply) -> {
          reply.accept(success(request)); // JRaft can respond and then throw.
          throw new IllegalStateException("expected by the test");
        });
    addGroup(
        "faulty",
        (request, reply) -> {
          throw new ArithmeticException("expected by the test");
        });
    AppendEntriesRequest probe = heartbeat("good", 4).toBuilder().setData(ByteString.EMPTY).build();
    receive(
        item(1, heartbeat("nowhere", 1)),
        item(2, heartbeat("stopping", 2)),
        item(3, heartbeat("faulty", 3)),
        item(4, probe),
        item(5, heartbeat("good", 5)));
    await().until(() -> responseCount() == 5);
    Map<Long, Message> all = new TreeMap<>();
    responses.forEach(all::putAll);
    late.forEach(all::putAll);
    assertThat(((ErrorResponse) all.get(1L)).getErrorCode())
        .isEqualTo(RaftError.ENOENT.getNumber());
    assertThat(all.get(2L)).isEqualTo(success(heartbeat("stopping", 2)));
    assertThat(((ErrorResponse) all.get(3L)).getErrorMsg()).contains("expected by the test");
    assertThat(((ErrorResponse) all.get(4L)).getErrorCode())
        .isEqualTo(RaftError.EINVAL.getNumber());
    assertThat(all.get(5L)).isEqualTo(success(heartbeat("good", 5)));
    assertThat(handled.get("good")).containsExactly("1 term 5");
  }

  @Test
  void rejectsMalformedBatchesAndAcceptsEmptyOnes() {
    receive(Unpooled.wrappedBuffer(new byte[] {1, 2, 3}));
    assertThat(responses).hasSize(1);
    assertThat(responses.get(0)).containsKey(-1L);
    receive(Unpooled.buffer(0));
    assertThat(responses).hasSize(2);
    assertThat(responses.get(1)).isEmpty();
  }

  @Test
  void lateResponsesCompleteTheirHeartbeats() {
    List<Object> taken = new ArrayList<>();
    toLeader.send(
        heartbeat("g", 9),
        new InvokeCallback() {
          @Override
          public void complete(Object response, Throwable error) {
            taken.add(response);
          }

          @Override
          public Executor executor() {
            return Runnable::run;
          }
        },
        60_000);
    await().until(() -> toLeader.inFlight() == 1);
    List<Integer> responseTypes = new ArrayList<>();
    ByteBuf payload =
        HeartbeatBatch.encode(
            UnpooledByteBufAllocator.DEFAULT, List.of(item(1, success(heartbeat("g", 9)))));
    requests.handle(
        LEADER,
        RaftHeader.newBuilder().setType(HeartbeatBatch.RESPONSES).build(),
        payload,
        (header, nothing) -> {
          assertThat(nothing).isNull();
          responseTypes.add(header.getType());
        });
    assertThat(taken).containsExactly(success(heartbeat("g", 9)));
    assertThat(responseTypes).containsExactly(HeartbeatBatch.RESPONSES);
    assertThat(payload.refCnt()).isZero();
  }
}
