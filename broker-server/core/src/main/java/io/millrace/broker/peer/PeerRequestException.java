package io.millrace.broker.peer;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/**
 * A request to another broker received no response. Its outcome is unknown unless it was certainly
 * not sent.
 */
public final class PeerRequestException extends MillraceException {

  private static final long serialVersionUID = 1L;

  private final boolean timeout;

  private PeerRequestException(String message, boolean certainlyNotSent, boolean timeout) {
    super(certainlyNotSent ? ErrorCode.NOT_READY : ErrorCode.OUTCOME_UNKNOWN, message);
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

  public boolean isTimeout() {
    return timeout;
  }

  /** Records no stack trace, because every heartbeat to a dead broker fails. */
  @Override
  public Throwable fillInStackTrace() {
    return this;
  }
}
