package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.rpc.RpcRequests.ErrorResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteResponse;
import com.google.protobuf.Message;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import java.lang.reflect.Proxy;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class RaftRequestHandlerTest {

  private static final PeerId PREDECESSOR = PeerIds.of(new RaftMember(1, 0));
  private static final PeerId REPLACEMENT = PeerIds.of(new RaftMember(1, 1));
  private static final int CANDIDATE = 2;

  private int votes;

  /** Like a real node, it does not look at the recipient. */
  private final class Node extends NodeImpl {
    @Override
    public Message handleRequestVoteRequest(RequestVoteRequest request) {
      votes++;
      return RequestVoteResponse.newBuilder().setTerm(request.getTerm()).setGranted(true).build();
    }
  }

  /** The predecessor may have voted for another candidate in the same term. */
  @Test
  void replacementDoesNotVoteAsItsPredecessor() {
    assertThat(requestVoteOf(PREDECESSOR))
        .isInstanceOfSatisfying(
            ErrorResponse.class,
            error -> assertThat(error.getErrorCode()).isEqualTo(RaftError.ENOENT.getNumber()));
    assertThat(votes).isZero();

    assertThat(requestVoteOf(REPLACEMENT)).isInstanceOf(RequestVoteResponse.class);
    assertThat(votes).isEqualTo(1);
  }

  @SuppressWarnings("NullAway") // A vote needs none of the parts that handle entries.
  private Message requestVoteOf(PeerId recipient) {
    var observer =
        (RaftRequestHandler.Observer)
            Proxy.newProxyInstance(
                getClass().getClassLoader(),
                new Class<?>[] {RaftRequestHandler.Observer.class},
                (proxy, method, arguments) -> null);
    var neverRemoved = new RemovedVoter("", new ConfigurationHistory(), LogId::new, index -> 0);
    var messages =
        new RaftRequestHandler(REPLACEMENT, new Node(), null, null, neverRemoved, null, observer);
    var request =
        RequestVoteRequest.newBuilder()
            .setGroupId("g")
            .setServerId(new RaftMember(CANDIDATE, 0).toString())
            .setPeerId(recipient.toString())
            .setTerm(5)
            .setLastLogTerm(4)
            .setLastLogIndex(10)
            .setPreVote(false);
    CompletableFuture<Message> response = new CompletableFuture<>();
    messages.handle(CANDIDATE, request.build(), response::complete);
    return response.join();
  }
}
