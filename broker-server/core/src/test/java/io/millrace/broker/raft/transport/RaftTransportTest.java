package io.millrace.broker.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.RaftOutter.EntryMeta;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.google.protobuf.Message;
import io.millrace.protocol.message.RaftHeader;
import io.netty.buffer.UnpooledByteBufAllocator;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RaftTransportTest {

  /** Reports up to which index an fsync had been required when the request arrived. */
  private static final class Follower implements RaftMessageHandler {
    final CompletableFuture<Long> requiredOnArrival = new CompletableFuture<>();
    private long required;

    @Override
    public void requireFsyncUpTo(long index) {
      required = index;
    }

    @Override
    public void handle(int sender, Message request, Consumer<Message> responder) {
      requiredOnArrival.complete(required);
    }
  }

  @ParameterizedTest
  @CsvSource({"true, 42", "false, 0"})
  void leaderCanRequireAnFsyncOfItsEntries(boolean fsync, long expectedIndex) {
    var entry = EntryMeta.newBuilder().setTerm(1).setType(EntryType.ENTRY_TYPE_NO_OP);
    var request =
        AppendEntriesRequest.newBuilder()
            .setGroupId("g")
            .setServerId("a")
            .setPeerId("b")
            .setTerm(1)
            .setPrevLogTerm(1)
            .setPrevLogIndex(40)
            .setCommittedIndex(40)
            .addEntries(entry)
            .addEntries(entry)
            .build();
    var header =
        RaftHeader.newBuilder()
            .setType(RaftMessageType.APPEND_ENTRIES.code())
            .setGroup("g")
            .setFsync(fsync)
            .build();
    var follower = new Follower();

    try (var transport = new RaftTransport(2, sender -> {}, null, peer -> null)) {
      transport.add("g", follower);
      transport.handle(
          1,
          header,
          RaftMessages.encode(UnpooledByteBufAllocator.DEFAULT, request),
          (response, payload) -> {});

      assertThat(follower.requiredOnArrival.join()).isEqualTo(expectedIndex);
    }
  }
}
