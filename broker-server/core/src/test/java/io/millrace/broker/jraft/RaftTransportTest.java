package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.RaftOutter.EntryMeta;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.ErrorResponse;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.netty.buffer.ByteBuf;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the follower's side of the transport. */
class RaftTransportTest {

  private record Sent(List<RaftBatch.Item> responses, boolean last) {}

  private final ScheduledExecutorService controlLoop = Executors.newSingleThreadScheduledExecutor();
  private final RaftTransport transport = new RaftTransport(2, sender -> {}, controlLoop, null);
  private final BlockingQueue<Sent> sent = new LinkedBlockingQueue<>();

  @AfterEach
  void stop() {
    controlLoop.shutdownNow();
  }

  /** Returns a heartbeat if there are no entries. */
  static AppendEntriesRequest append(String group, long term, int entries) {
    var entry = EntryMeta.newBuilder().setTerm(1).setType(EntryType.ENTRY_TYPE_NO_OP).build();
    return AppendEntriesRequest.newBuilder()
        .setGroupId(group)
        .setServerId("a")
        .setPeerId("b")
        .setTerm(term)
        .setPrevLogTerm(1)
        .setPrevLogIndex(40)
        .setCommittedIndex(40)
        .addAllEntries(Collections.nCopies(entries, entry))
        .build();
  }

  static Message success(long term) {
    return AppendEntriesResponse.newBuilder().setTerm(term).setSuccess(true).build();
  }

  static List<RaftBatch.Item> decodeAndRelease(ByteBuf payload) {
    try {
      return RaftBatch.decode(payload);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } finally {
      payload.release();
    }
  }

  private void receive(boolean fsync, Message... requests) throws IOException {
    ByteBuf payload =
        RaftBatch.encode(
            IntStream.range(0, requests.length)
                .mapToObj(i -> new RaftBatch.Item(i, requests[i], fsync))
                .toList());
    try {
      transport.handle(
          1, payload, (responses, last) -> sent.add(new Sent(decodeAndRelease(responses), last)));
    } finally {
      payload.release();
    }
  }

  /** Entries have no timeout, so their leader would otherwise wait for the response forever. */
  @Test
  void rejectsTheUnansweredRequestsOfAStoppedReplica() throws IOException {
    var responder = new CompletableFuture<Consumer<Message>>();
    transport.add("g", (sender, request, respond) -> responder.complete(respond));
    receive(false, append("g", 1, 1));
    responder.join();

    transport.remove("g");
    responder.join().accept(success(1));

    assertThat(sent).hasSize(1);
    assertThat(sent.remove().responses().get(0).message()).isInstanceOf(ErrorResponse.class);
  }

  @ParameterizedTest
  @CsvSource({"true, 42", "false, 0"})
  void leaderCanRequireAnFsyncOfItsEntries(boolean fsync, long expectedIndex) throws IOException {
    var requiredOnArrival = new CompletableFuture<Long>();
    transport.add(
        "g",
        new RaftMessageHandler() {
          private long required;

          @Override
          public void requireFsyncUpTo(long index) {
            required = index;
          }

          @Override
          public void handle(int sender, Message request, Consumer<Message> responder) {
            requiredOnArrival.complete(required);
          }
        });
    receive(fsync, append("g", 1, 2));
    assertThat(requiredOnArrival.join()).isEqualTo(expectedIndex);
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1})
  void busyGroupDelaysOnlyItsOwnResponse(int entries) throws Exception {
    var disk = new CompletableFuture<Message>();
    transport.add("fast", (sender, request, responder) -> responder.accept(success(1)));
    transport.add("busy", (sender, request, responder) -> responder.accept(disk.join()));
    receive(false, append("fast", 1, entries), append("busy", 2, entries));
    assertThat(sent.take())
        .isEqualTo(new Sent(List.of(new RaftBatch.Item(0, success(1), false)), false));
    disk.complete(success(2));
    assertThat(sent.take())
        .isEqualTo(new Sent(List.of(new RaftBatch.Item(1, success(2), false)), true));
  }

  @Test
  void responsesShareAFrameUntilTheFlusherRuns() {
    var responses =
        new ResponseCollector(
            3, (payload, last) -> sent.add(new Sent(decodeAndRelease(payload), last)), flush -> {});
    List.of(2, 0, 1).forEach(number -> responses.add(number, success(1)));
    assertThat(sent).hasSize(1).allMatch(frame -> frame.last() && frame.responses().size() == 3);
  }

  @Test
  void groupGetsItsRequestsInTheOrderOfArrival() throws Exception {
    BlockingQueue<Long> terms = new LinkedBlockingQueue<>();
    transport.add(
        "g", (sender, request, responder) -> terms.add(((AppendEntriesRequest) request).getTerm()));
    for (int term = 0; term < 200; term++) {
      receive(false, append("g", term, term % 2));
    }
    for (long term = 0; term < 200; term++) {
      assertThat(terms.take()).isEqualTo(term);
    }
  }

  @Test
  void failedRequestsDoNotAffectOthers() throws Exception {
    transport.add("good", (sender, request, responder) -> responder.accept(success(1)));
    transport.add(
        "stopping",
        (sender, request, responder) -> {
          throw new IllegalStateException();
        });
    receive(
        false, append("stopping", 1, 0), append("unknown", 1, 0), success(1), append("good", 1, 0));
    Map<Integer, Message> responses = new TreeMap<>();
    while (responses.size() < 4) {
      sent.take().responses().forEach(item -> responses.put(item.number(), item.message()));
    }
    assertThat(responses.remove(3)).isEqualTo(success(1));
    assertThat(responses.values()).hasOnlyElementsOfType(ErrorResponse.class);
  }

  @Test
  void respondsToAnEmptyFrame() throws IOException {
    receive(false);
    assertThat(sent).containsExactly(new Sent(List.of(), true));
  }

  @Test
  void rejectsTruncatedAndOversizedFrames() {
    ByteBuf whole = RaftBatch.encode(List.of(new RaftBatch.Item(0, append("g", 1, 2), false)));
    for (int length = 1; length < whole.readableBytes(); length++) {
      ByteBuf part = whole.slice(0, length);
      assertThatThrownBy(() -> transport.handle(1, part, null)).isInstanceOf(IOException.class);
    }
    whole.release();
    var tooMany = Collections.nCopies(RaftBatch.MAX_ITEMS + 1, append("g", 1, 0));
    assertThatThrownBy(() -> receive(false, tooMany.toArray(new Message[0])))
        .hasMessageContaining("more than 512");
    assertThat(transport.parsedCount()).isZero();
  }

  @Test
  void distinguishesHeartbeatsFromProbes() {
    AppendEntriesRequest heartbeat = append("g", 1, 0);
    assertThat(Lane.of(heartbeat)).isEqualTo(Lane.HEARTBEATS);
    assertThat(Lane.of(heartbeat.toBuilder().setData(ByteString.EMPTY).build()))
        .isEqualTo(Lane.PROBES);
  }
}
