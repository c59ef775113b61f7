package io.millrace.broker.jraft;

import static io.millrace.broker.jraft.RaftTransportTest.append;
import static io.millrace.broker.jraft.RaftTransportTest.decodeAndRelease;
import static io.millrace.broker.jraft.RaftTransportTest.success;
import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.error.RemotingException;
import com.alipay.sofa.jraft.rpc.InvokeCallback;
import com.google.protobuf.ByteString;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.peer.PeerRequestException;
import io.millrace.jraft.RaftTimers;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.RaftResponseHeader;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.UnpooledByteBufAllocator;
import io.netty.channel.embedded.EmbeddedChannel;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class PeerSendQueueTest {

  private record Sent(
      List<RaftBatch.Item> requests, long timeoutMillis, PeerNetwork.ResponseHandler handler) {

    /** Responds with the number of each request as the term. */
    void respond(int... numbers) {
      var items =
          IntStream.of(numbers).mapToObj(i -> new RaftBatch.Item(i, success(i), false)).toList();
      var channel = new EmbeddedChannel(new FrameDecoder(() -> 1 << 20));
      var header = RaftResponseHeader.getDefaultInstance();
      channel.writeInbound(
          Frames.encode(
              UnpooledByteBufAllocator.DEFAULT,
              ApiKind.RAFT,
              true,
              1,
              header,
              RaftBatch.encode(items)));
      handler.onResponse(channel.readInbound());
    }
  }

  private record Callback(List<Object> outcomes, Executor executor) implements InvokeCallback {
    @Override
    public void complete(Object response, Throwable error) {
      outcomes.add(error == null ? response : error.getClass());
    }
  }

  private final List<Sent> frames = new ArrayList<>();
  private final Queue<Runnable> flushes = new ArrayDeque<>();
  private final PeerSendQueue sendQueue =
      new PeerSendQueue(Lane.ENTRIES, this::request, flushes::add);
  private boolean connected = true;

  private void request(ByteBuf payload, long timeoutMillis, PeerNetwork.ResponseHandler handler) {
    var frame = new Sent(decodeAndRelease(payload), timeoutMillis, handler);
    if (!connected) {
      throw PeerRequestException.notSent("not connected");
    }
    frames.add(frame);
  }

  /** Returns a live list of the request's outcomes. */
  private List<Object> send(int bytes, long timeoutMillis) {
    var callback = new Callback(new ArrayList<>(), Runnable::run);
    var request = append("g", 1, 1).toBuilder().setData(ByteString.copyFrom(new byte[bytes]));
    sendQueue.send(request.build(), true, callback, timeoutMillis);
    return callback.outcomes();
  }

  @Test
  void requestsShareAFrameAndGetTheirOwnResponses() {
    List<Object> first = send(10, 5000);
    List<Object> second = send(10, 1000);
    flushes.remove().run();
    assertThat(frames).extracting(Sent::timeoutMillis).containsExactly(5000L);
    frames.get(0).respond(1, 0);
    assertThat(first).containsExactly(success(0));
    assertThat(second).containsExactly(success(1));
    assertThat(frames.get(0).handler().expectsMore()).isFalse();
  }

  @Test
  void eachRequestEndsOnceAfterPartialResponses() {
    List<Object> slow = send(10, 1000);
    List<Object> fast = send(10, 1000);
    flushes.remove().run();
    Sent frame = frames.get(0);
    frame.respond(1, 1, 7, -1);
    assertThat(frame.handler().expectsMore()).isTrue();
    frame.handler().onFailure(PeerRequestException.notSent("lost"));
    frame.respond(0);
    assertThat(slow).containsExactly(RemotingException.class);
    assertThat(fast).containsExactly(success(1));
  }

  @Test
  void eachRequestEndsOnceWhenSendersResponsesAndFailuresRace() {
    var pool = new ForkJoinPool(4);
    PeerSendQueue.Link link =
        (payload, timeoutMillis, handler) -> {
          var frame = new Sent(decodeAndRelease(payload), timeoutMillis, handler);
          pool.execute(() -> frame.respond(IntStream.range(0, frame.requests().size()).toArray()));
          pool.execute(() -> handler.onFailure(PeerRequestException.notSent("lost")));
        };
    var shared = new PeerSendQueue(Lane.ENTRIES, link, pool);
    List<Callback> callbacks =
        Stream.generate(() -> new Callback(new CopyOnWriteArrayList<>(), pool))
            .limit(20_000)
            .toList();

    callbacks.forEach(
        each -> pool.execute(() -> shared.send(append("g", 1, 1), false, each, 1000)));
    pool.awaitQuiescence(1, TimeUnit.MINUTES);
    pool.shutdown();

    assertThat(callbacks).allMatch(each -> each.outcomes().size() == 1);
  }

  /** There is no event loop here, so nothing but the end of the tick can send the frame. */
  @Test
  void heartbeatsOfOneTimerTickShareAFrameThatLeavesAtItsEnd() {
    var sent = new CompletableFuture<List<RaftBatch.Item>>();
    PeerSendQueue.Link link =
        (payload, timeoutMillis, handler) -> sent.complete(decodeAndRelease(payload));
    PeerSendQueue heartbeats =
        new RaftTransport(1, sender -> {}, null, (broker, channel) -> link)
            .sendQueue(2, Lane.HEARTBEATS);
    var callback = new Callback(new ArrayList<>(), Runnable::run);
    Runnable tick =
        () ->
            List.of("a", "b", "c")
                .forEach(group -> heartbeats.send(append(group, 1, 0), false, callback, 1000));

    new RaftTimers().createScheduler(1, "test").schedule(tick, 500, TimeUnit.MILLISECONDS);

    assertThat(sent.join()).hasSize(3);
  }

  @Test
  void largeRequestFollowsTheEarlierOnesInAFrameOfItsOwn() {
    send(10, 1000);
    send(10, 1000);
    send(PeerSendQueue.MAX_FRAME_BYTES, 1000);
    assertThat(frames).extracting(frame -> frame.requests().size()).containsExactly(2, 1);
  }

  @Test
  void frameHasNoMoreRequestsThanItsReceiverAccepts() {
    IntStream.rangeClosed(0, RaftBatch.MAX_ITEMS).forEach(i -> send(0, 1000));
    flushes.forEach(Runnable::run);
    assertThat(frames)
        .extracting(frame -> frame.requests().size())
        .containsExactly(RaftBatch.MAX_ITEMS, 1);
  }

  @Test
  void unsentAndRejectedFramesFailTheirRequests() {
    connected = false;
    List<Object> unsent = send(10, 1000);
    flushes.remove().run();
    connected = true;
    List<Object> rejected = send(10, 1000);
    flushes.remove().run();
    frames.get(0).respond();
    assertThat(List.of(unsent, rejected)).containsOnly(List.of(RemotingException.class));
  }
}
