package io.millrace.broker.replica.lifecycle;

/** Thrown when a replica must not start with its current files. Retrying alone does not help. */
final class ReplicaNotStartedException extends Exception {

  private static final long serialVersionUID = 1L;

  ReplicaNotStartedException(String reason) {
    super(reason);
  }
}
