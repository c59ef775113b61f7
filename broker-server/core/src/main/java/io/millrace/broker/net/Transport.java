package io.millrace.broker.net;

/** The encryption of an accepted connection. */
enum Transport {
  PLAINTEXT,
  /** Plaintext, although clients must use TLS. Only a broker may continue. */
  MISSING_TLS,
  /** TLS with the {@code tls.*} files. A certificate identifies a user, never a broker. */
  CLIENT_TLS,
  /** TLS with the {@code peer.tls.*} files. The certificate identifies a broker, never a user. */
  PEER_TLS
}
