package io.millrace.broker.api;

import io.millrace.broker.common.Account;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.credentials.PeerTranscript;
import io.netty.channel.embedded.EmbeddedChannel;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ScheduledExecutorService;

/** Records the calls that handlers make. */
public final class FakeConnection implements Connection {

  final List<Runnable> closeActions = new ArrayList<>();
  Role role = Role.NEW;
  private HostPort dialedAddress;
  int peerBrokerId;
  Set<String> certificateNames;
  PeerTranscript challenge;

  private final ClientActivity activity = new ClientActivity();

  @Override
  public ClientActivity activity() {
    return activity;
  }

  @Override
  public long id() {
    return 1;
  }

  @Override
  public void throttle(int millis) {}

  @Override
  public InetAddress address() {
    return InetAddress.getLoopbackAddress();
  }

  @Override
  public boolean requiresLogin() {
    return false;
  }

  @Override
  public void disconnect() {}

  @Override
  public String remote() {
    return "10.0.0.1:99";
  }

  @Override
  public boolean isForwarded() {
    return false;
  }

  @Override
  public HostPort dialedAddress() {
    return dialedAddress;
  }

  @Override
  public void setDialedAddress(HostPort address) {
    dialedAddress = address;
  }

  @Override
  public Role role() {
    return role;
  }

  @Override
  public int peerBrokerId() {
    return peerBrokerId;
  }

  @Override
  public void markAsStatusClient() {}

  @Override
  public void acceptClient() {
    role = Role.CLIENT;
  }

  @Override
  public void acceptUser(Account account) {
    role = Role.CLIENT;
  }

  @Override
  public Account account() {
    return Account.NEW_CONNECTIONS;
  }

  @Override
  public String certificatePrincipal() {
    return null;
  }

  @Override
  public Set<String> certificateNames() {
    return certificateNames;
  }

  @Override
  public void challengePeer(PeerTranscript newChallenge) {
    role = Role.CHALLENGED;
    challenge = newChallenge;
  }

  @Override
  public PeerTranscript takeChallenge() {
    PeerTranscript taken = challenge;
    challenge = null;
    return taken;
  }

  @Override
  public void acceptPeer(int brokerId) {
    role = Role.PEER;
    peerBrokerId = brokerId;
  }

  /** Runs its tasks when a test asks it to. */
  public final EmbeddedChannel channel = new EmbeddedChannel();

  private final ScheduledExecutorService loop = channel.eventLoop();

  @Override
  public Runnable onClose(Runnable action) {
    closeActions.add(action);
    return () -> closeActions.remove(action);
  }

  @Override
  public ScheduledExecutorService eventLoop() {
    return loop;
  }
}
