package io.millrace.broker.replica.repair;

import java.io.IOException;

/** Thrown when a peer can no longer serve a repair, which must then be planned again. */
final class SourceChangedException extends IOException {

  private static final long serialVersionUID = 1;

  SourceChangedException(PeerLog source, String reason) {
    super("cannot continue copying from broker " + source.broker() + ": " + reason);
  }
}
