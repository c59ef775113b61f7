package io.millrace.broker.peer;

/** A request to another broker received no response. */
public final class PeerRequestException extends Exception {

  private static final long serialVersionUID = 1L;

  private final boolean certainlyNotSent;
  private final boolean timeout;

  private PeerRequestException(String message, boolean certainlyNotSent, boolean timeout) {
    super(message, null, false, false);
    this.certainlyNotSent = certainlyNotSent;
    this.timeout = timeout;
  }

  public static PeerRequestException notSent(String message) {
    return new PeerRequestException(message, true, false);
  }

  public static PeerRequestException lost(String message) {
    return new PeerRequestException(message, false, false);
  }

  public static PeerRequestException timedOut(String message) {
    return new PeerRequestException(message, false, true);
  }

  /** Returns false if the peer may have executed the request. */
  public boolean certainlyNotSent() {
    return certainlyNotSent;
  }

  public boolean isTimeout() {
    return timeout;
  }
}
