package io.millrace.broker.net;

/** The reason why the broker closed a connection. */
public enum CloseReason {
  /** The bytes are not a Millrace frame. */
  GARBAGE,
  UNSUPPORTED_VERSION,
  FRAME_TOO_LARGE,
  /** A frame has inconsistent fields or the response flag. */
  MALFORMED_FRAME,
  /**
   * The handshake was skipped or failed, access was revoked, or a client sent an inter-broker
   * request.
   */
  UNAUTHENTICATED,
  /** A TLS handshake or record was invalid. */
  TLS,
  /** A handshake or Kafka request was rejected for a reason other than authentication. */
  REJECTED,
  TOO_MANY_CONNECTIONS,
  HANDSHAKE_TIMEOUT,
  /** The rest of a frame arrived too slowly. */
  STALLED_REQUEST,
  /** The remote side read its responses too slowly. */
  STALLED_RESPONSE,
  IO_ERROR,
  SHUTDOWN
}
