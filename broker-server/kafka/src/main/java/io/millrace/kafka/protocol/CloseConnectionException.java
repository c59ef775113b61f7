package io.millrace.kafka.protocol;

/** Thrown by a handler when a disconnect is the only signal that the client acts on. */
public final class CloseConnectionException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  public CloseConnectionException(String reason) {
    super(reason, null, false, false);
  }
}
