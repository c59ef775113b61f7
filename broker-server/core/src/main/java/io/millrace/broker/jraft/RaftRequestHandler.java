package io.millrace.broker.jraft;

import static io.millrace.broker.jraft.RaftMessages.error;

import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.rpc.Connection;
import com.alipay.sofa.jraft.rpc.RaftServerService;
import com.alipay.sofa.jraft.rpc.RpcContext;
import com.alipay.sofa.jraft.rpc.RpcRequestClosure;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowResponse;
import com.google.protobuf.Message;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.raft.RaftMember;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Validates Raft requests and passes them to a JRaft node, which trusts its input.
 *
 * <p>A request must name the authenticated broker as its sender and this exact replica as its
 * recipient. The second check keeps a replacement replica from voting as its predecessor. Requests
 * are handled one at a time.
 */
record RaftRequestHandler(
    PeerId self,
    RaftServerService node,
    AppendEntriesGuard guard,
    InstallSnapshotGuard snapshots,
    RemovedVoter removedVoter,
    DiskSpace diskSpace,
    Observer observer)
    implements RaftMessageHandler {

  /** Follows the valid requests that a replica receives. */
  interface Observer {
    /** Called before the node handles a request for a vote or pre-vote. */
    void voteRequested(int candidate, RequestVoteRequest request);

    void voteAnswered(int candidate, RequestVoteRequest request, boolean granted);

    /** See {@link RaftMessageHandler#requireFsyncUpTo}. */
    void requireFsyncUpTo(long index);

    /** Called for each AppendEntries request, before the node handles it. */
    void commitIndexReceived(int leader, long commitIndex);

    /** The log now reaches the commit index of a request. */
    void caughtUp();

    /** Entries that a commit may be waiting for are stored. They arrived at the given time. */
    void acknowledged(long startNanos);
  }

  @Override
  public void handle(int sender, Message request, Consumer<Message> responder) {
    if (request instanceof AppendEntriesRequest append) {
      if (accepts(sender, append.getServerId(), append.getPeerId(), responder)) {
        observer.commitIndexReceived(sender, append.getCommittedIndex());
        append(append, reportingSuccess(append, responder));
      }
    } else if (request instanceof RequestVoteRequest vote) {
      if (accepts(sender, vote.getServerId(), vote.getPeerId(), responder)) {
        responder.accept(vote(sender, removedVoter.adjust(vote)));
      }
    } else if (request instanceof TimeoutNowRequest timeoutNow) {
      if (accepts(sender, timeoutNow.getServerId(), timeoutNow.getPeerId(), responder)) {
        RpcRequestClosure done = closure(responder, TimeoutNowResponse.getDefaultInstance());
        Message response = node.handleTimeoutNowRequest(timeoutNow, done);
        if (response != null) {
          responder.accept(response);
        }
      }
    } else if (request instanceof InstallSnapshotRequest install) {
      if (accepts(sender, install.getServerId(), install.getPeerId(), responder)) {
        responder.accept(snapshots.handle(install));
      }
    } else {
      throw new IllegalArgumentException("no handler for " + request.getClass());
    }
  }

  @Override
  public void requireFsyncUpTo(long index) {
    observer.requireFsyncUpTo(index);
  }

  /**
   * Reports accepted entries to the probe. If they reach the leader's commit index, it also reports
   * that this follower has caught up.
   */
  private Consumer<Message> reportingSuccess(
      AppendEntriesRequest request, Consumer<Message> responder) {
    int count = request.getEntriesCount();
    long lastIndex = request.getPrevLogIndex() + count;
    long startNanos = Platform.current().nanoTime();
    return response -> {
      if (response instanceof AppendEntriesResponse result && result.getSuccess()) {
        if (count > 0) {
          long term = request.getEntries(count - 1).getTerm();
          Probe.current().acknowledges(request.getGroupId(), request.getPeerId(), lastIndex, term);
        }
        if (count > 0 && lastIndex > request.getCommittedIndex()) {
          observer.acknowledged(startNanos);
        }
        if (lastIndex >= request.getCommittedIndex()) {
          observer.caughtUp();
        }
      }
      responder.accept(response);
    };
  }

  private Message vote(int sender, RequestVoteRequest vote) {
    observer.voteRequested(sender, vote);
    Message response =
        vote.getPreVote() ? node.handlePreVoteRequest(vote) : node.handleRequestVoteRequest(vote);
    if (response instanceof RequestVoteResponse answer) {
      observer.voteAnswered(sender, vote, answer.getGranted());
      if (answer.getGranted() && !vote.getPreVote()) {
        Probe.mark(Mark.VOTE);
        Probe.current()
            .votes(vote.getGroupId(), vote.getPeerId(), vote.getTerm(), vote.getServerId());
      }
    }
    return response;
  }

  private void append(AppendEntriesRequest request, Consumer<Message> responder) {
    if (guard.validate(request) instanceof Failure rejection) {
      responder.accept(error(RaftError.EINVAL, rejection.message()));
      return;
    }
    if (!diskSpace.admitsReplicated(request.getData().size())
        && AppendEntriesGuard.hasRecords(request)) {
      // The leader retries. Running out of disk space would stop the replica.
      responder.accept(error(RaftError.EBUSY, "the disk of " + self + " is full"));
      return;
    }
    RpcRequestClosure done = closure(responder, AppendEntriesResponse.getDefaultInstance());
    Message response = node.handleAppendEntriesRequest(guard.skipTruncatedPrefix(request), done);
    if (response != null) {
      responder.accept(response);
    }
  }

  private boolean accepts(int sender, String from, String to, Consumer<Message> responder) {
    PeerId named = new PeerId();
    if (!named.parse(from) || !isBroker(named, sender)) {
      responder.accept(
          error(RaftError.EINVAL, "broker " + sender + " sent a message in the name of " + from));
      return false;
    }
    if (!to.equals(self.toString())) {
      responder.accept(
          error(RaftError.ENOENT, "replica " + to + " is not on this broker, which hosts " + self));
      return false;
    }
    return true;
  }

  private static boolean isBroker(PeerId peer, int brokerId) {
    return peer.getEndpoint().equals(PeerIds.of(new RaftMember(brokerId, 0)).getEndpoint());
  }

  private static RpcRequestClosure closure(Consumer<Message> responder, Message defaultResponse) {
    return new RpcRequestClosure(
        new RpcContext() {
          @Override
          public void sendResponse(Object response) {
            responder.accept((Message) response);
          }

          @Override
          public @Nullable Connection getConnection() {
            return null;
          }

          @Override
          public String getRemoteAddress() {
            return "peer";
          }
        },
        defaultResponse);
  }
}
