package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.EnumOutter.ErrorType;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.error.RaftException;
import com.alipay.sofa.jraft.option.RaftMetaStorageOptions;
import com.alipay.sofa.jraft.storage.RaftMetaStorage;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.HardStateStore;
import java.io.IOException;

/**
 * Implements JRaft's storage of one group's term and vote on the {@link HardStateStore}. JRaft
 * calls it under the node lock.
 *
 * <p>JRaft ignores a failed save when it steps down, so a failure also stops the node. All later
 * saves fail as well. Otherwise a vote could be stored with the previous term, and the replica
 * could vote twice after a restart.
 */
final class HardStateMetaStorage implements RaftMetaStorage {

  private final HardStateStore store;
  private final String group;
  private volatile long term;
  private volatile PeerId votedFor = PeerId.emptyPeer();

  @SuppressWarnings("NullAway.Init") // Set by init.
  private NodeImpl node;

  private boolean failed;

  public HardStateMetaStorage(HardStateStore store, String group) {
    this.store = store;
    this.group = group;
    HardState state = store.state(group);
    term = state.term();
    if (!state.votedFor().isEmpty()) {
      votedFor = PeerId.parsePeer(state.votedFor());
    }
  }

  @Override
  public boolean init(RaftMetaStorageOptions options) {
    node = options.getNode();
    return true;
  }

  @Override
  public void shutdown() {
    // Every update is already durable.
  }

  @Override
  public boolean setTerm(long newTerm) {
    return setTermAndVotedFor(newTerm, votedFor);
  }

  @Override
  public long getTerm() {
    return term;
  }

  @Override
  public boolean setVotedFor(PeerId peer) {
    return setTermAndVotedFor(term, peer);
  }

  @Override
  public PeerId getVotedFor() {
    return votedFor;
  }

  @Override
  public boolean setTermAndVotedFor(long newTerm, PeerId peer) {
    if (failed) {
      return false;
    }
    assert newTerm >= term : "the term never decreases (Raft section 5.1)";
    assert newTerm > term || votedFor.isEmpty() || votedFor.equals(peer)
        : "a replica votes only once in a term (Raft section 5.2)";
    try {
      store.saveVote(group, newTerm, peer.isEmpty() ? "" : peer.toString());
    } catch (IOException e) {
      failed = true; // Set first, because onError may call this method again.
      node.onError(
          new RaftException(ErrorType.ERROR_TYPE_META, RaftError.EIO, "%s", e.getMessage()));
      return false;
    }
    term = newTerm;
    votedFor = peer.copy();
    return true;
  }
}
