package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.RaftOutter.EntryMeta;
import com.alipay.sofa.jraft.error.RemotingException;
import com.alipay.sofa.jraft.rpc.InvokeCallback;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.millrace.broker.raft.RaftMember;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.function.BiConsumer;
import org.junit.jupiter.api.Test;

/** The client has no network, so every request fails when it is sent. */
class PeerRpcClientTest {

  private static final AppendEntriesRequest HEARTBEAT = AppendEntriesRequest.getDefaultInstance();
  private static final AppendEntriesRequest ENTRIES =
      HEARTBEAT.toBuilder()
          .addEntries(EntryMeta.newBuilder().setTerm(1).setType(EntryType.ENTRY_TYPE_DATA))
          .buildPartial();

  private final PeerRpcClient client = new PeerRpcClient();

  private void send(int brokerId, AppendEntriesRequest request, BiConsumer<Object, Throwable> end) {
    client.invokeAsync(
        PeerIds.of(new RaftMember(brokerId, 0)).getEndpoint(),
        request,
        null,
        new InvokeCallback() {
          @Override
          public void complete(Object response, Throwable error) {
            end.accept(response, error);
          }

          @Override
          public Executor executor() {
            return task -> {
              throw new AssertionError("a thread of JRaft's own");
            };
          }
        },
        1000);
  }

  /** JRaft would never send anything to that follower again. */
  @Test
  void reportsSendFailuresThroughTheCallback() {
    CompletableFuture<Throwable> reported = new CompletableFuture<>();
    send(2, HEARTBEAT, (response, error) -> reported.complete(error));
    assertThat(reported.join()).isInstanceOf(RemotingException.class);
  }

  /** A response callback takes its replicator's lock, whose holder may be reading from disk. */
  @Test
  void slowCallbackDoesNotDelayOtherBrokers() {

    CompletableFuture<Void> read = new CompletableFuture<>();
    List<Integer> order = new CopyOnWriteArrayList<>();
    for (int i = 0; i < 20; i++) {
      int number = i;
      send(
          2,
          ENTRIES,
          (response, error) -> {
            read.join();
            order.add(number);
          });
    }
    for (int broker = 2; broker <= 9; broker++) {
      CompletableFuture<Void> completed = new CompletableFuture<>();
      send(
          broker, broker == 2 ? HEARTBEAT : ENTRIES, (response, error) -> completed.complete(null));
      completed.join();
    }
    assertThat(order).isEmpty();
    read.complete(null);
    await().until(() -> order.size() == 20);
    assertThat(order).isSorted();
  }
}
