package io.millrace.broker.api;

import io.millrace.broker.common.Account;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.credentials.PeerTranscript;
import java.net.InetAddress;
import java.util.Set;
import java.util.concurrent.ScheduledExecutorService;
import org.jspecify.annotations.Nullable;

/** The view of a connection that handlers get. Use it on the event loop unless noted otherwise. */
public interface Connection {

  /** Returns the remote address, for messages. */
  String remote();

  /** Returns the remote IP address. Thread-safe. */
  InetAddress address();

  /** Returns the connection's event loop. Thread-safe. */
  ScheduledExecutorService eventLoop();

  /** Returns whether a client must log in to complete its handshake. */
  boolean requiresLogin();

  /** Closes the connection for lack of a valid login. Thread-safe. */
  void disconnect();

  /** Returns a positive number that is higher for connections opened later. Thread-safe. */
  long id();

  /** Returns whether the connection arrived at an address for port forwards. */
  boolean isForwarded();

  /** Returns the address that the client says it has connected to, or null. */
  @Nullable HostPort dialedAddress();

  void setDialedAddress(HostPort address);

  Role role();

  /** Returns where to note who the client is, and what it writes and reads. Thread-safe. */
  ClientActivity activity();

  /** Returns the remote broker's id, or 0 unless the role is PEER. */
  int peerBrokerId();

  /** Notes that the client wants the cluster's status, so that no limit keeps it out. */
  void markAsStatusClient();

  /** Like {@link #acceptUser}, for a broker without logins. The connection has its own account. */
  void acceptClient();

  /**
   * Completes a client's handshake, and charges the connection and its requests to an account.
   *
   * @throws RejectedException if the account has too many connections. The caller must report that
   *     and close the connection.
   */
  void acceptUser(Account account);

  /** Returns the account that this connection's requests are charged to. Thread-safe. */
  Account account();

  /** Returns the names in the remote certificate, or null unless the connection uses peer TLS. */
  @Nullable Set<String> certificateNames();

  /** Returns the user that the client's verified certificate names, or null without one. */
  @Nullable String certificatePrincipal();

  /** Stores the challenge for a PEER_HELLO. Only PEER_PROOF is allowed next. */
  void challengePeer(PeerTranscript challenge);

  /** Removes and returns the challenge, so that it can be attempted only once. */
  @Nullable PeerTranscript takeChallenge();

  /** Completes a broker's handshake and moves the connection to the peer event loops. */
  void acceptPeer(int brokerId);

  /**
   * Runs an action when the connection closes, or immediately if it is closed. Thread-safe.
   *
   * @return a callback that deregisters the action
   */
  Runnable onClose(Runnable action);

  /**
   * Enforces the wait that a THROTTLED response asks for, if the client is at its limit of
   * in-flight requests. The waits add up, and no request is read meanwhile (compare KIP-219). Call
   * it before responding, on any thread.
   */
  void throttle(int millis);

  /** The handshake state. */
  enum Role {
    /** Only HELLO, AUTHENTICATE and PEER_HELLO are allowed. */
    NEW,
    /** Only PEER_PROOF is allowed. */
    CHALLENGED,
    CLIENT,
    PEER;

    /** Returns whether the handshake is complete. */
    public boolean isAdmitted() {
      return this == CLIENT || this == PEER;
    }
  }
}
