package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.util.Endpoint;
import io.millrace.broker.raft.RaftMember;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Converts between a {@link RaftMember} and JRaft's peer id, which has the same text. */
final class PeerIds {

  private static final char PREFIX = 'b';

  private PeerIds() {}

  static PeerId of(RaftMember member) {
    return new PeerId(PREFIX + Integer.toString(member.broker()), 0, member.generation());
  }

  static List<PeerId> of(Collection<RaftMember> members) {
    return members.stream().map(PeerIds::of).toList();
  }

  static RaftMember memberOf(PeerId peer) {
    return new RaftMember(brokerOf(peer), peer.getIdx());
  }

  static PeerId parse(String name) {
    return of(RaftMember.parse(name));
  }

  /** Returns the broker id, or 0 for the empty peer. */
  static int brokerOf(@Nullable PeerId peer) {
    return peer == null || peer.isEmpty() ? 0 : brokerOf(peer.getEndpoint());
  }

  /**
   * Returns the broker id.
   *
   * @throws IllegalArgumentException if the endpoint was not created by {@link #of}
   */
  static int brokerOf(Endpoint endpoint) {
    String host = endpoint.getIp();
    try {
      if (host.charAt(0) == PREFIX && endpoint.getPort() == 0) {
        return Integer.parseInt(host, 1, host.length(), 10);
      }
    } catch (NumberFormatException e) {
      throw new IllegalArgumentException("'" + endpoint + "' is not a symbolic broker name", e);
    }
    throw new IllegalArgumentException("'" + endpoint + "' is not a symbolic broker name");
  }
}
