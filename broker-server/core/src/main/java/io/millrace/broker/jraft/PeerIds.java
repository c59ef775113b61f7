package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.util.Endpoint;
import org.jspecify.annotations.Nullable;

/**
 * Symbolic JRaft peer ids of the form {@code b<brokerId>:0:<generation>}.
 *
 * <p>JRaft persists peer ids in configuration entries and votes. Keeping addresses out of them lets
 * a broker move to another host or port.
 */
public final class PeerIds {

  private static final char PREFIX = 'b';

  private PeerIds() {}

  public static PeerId of(int brokerId, int generation) {
    return new PeerId(PREFIX + Integer.toString(brokerId), 0, generation);
  }

  /** Returns a replica's id in the form in which configurations store it. */
  public static String nameOf(int brokerId, int generation) {
    return of(brokerId, generation).toString();
  }

  public static PeerId parse(String text) {
    PeerId peer = new PeerId();
    if (!peer.parse(text)) {
      throw new IllegalArgumentException(
          "'" + text + "' is not a peer id; expected b<broker>:0:<generation>");
    }
    brokerOf(peer.getEndpoint());
    return peer;
  }

  /** Returns the broker id, or 0 for the empty peer. */
  public static int brokerOf(@Nullable PeerId peer) {
    return peer == null || peer.isEmpty() ? 0 : brokerOf(peer.getEndpoint());
  }

  /**
   * Returns the broker id.
   *
   * @throws IllegalArgumentException if the endpoint was not created by {@link #of}
   */
  public static int brokerOf(Endpoint endpoint) {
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
