package io.millrace.tools.fault;

import java.util.EnumSet;
import java.util.Set;

/** A broken guarantee. */
public enum Violation {
  LOST("acknowledged but missing"),
  DUPLICATED("stored more than once"),
  REORDERED("stored after a later record of the same key"),
  MISPLACED("not at the acknowledged partition and offset"),
  ABORTED("stored although reported as not stored"),
  CHANGED("different from the bytes sent"),
  PHANTOM("stored but never sent"),
  GAP("offsets were skipped"),
  REREAD("the reader returned an offset twice"),
  UNREADABLE("the reader failed permanently"),
  STALE("a lookup missed an earlier write"),
  REWOUND("a committed offset went back"),
  UNFENCED("a fenced group member or producer committed"),
  CREDIT_EXCEEDED("a consumer exceeded its prefetch credit"),
  REDELIVERED("a queue delivered a record after confirming its ack"),
  SHARED("two live leases held the same record or ordered key"),
  EARLY("a queue delivered or dead-lettered a record too soon"),
  TORN("only a part of a transaction took effect"),
  STUCK("a transaction holds back the readers of a partition for good"),
  DIVERGED("replicas hold different entries"),
  INVARIANT("a replica broke a rule of Raft or of its state machine"),
  UNBOUNDED("a broker queued too many bytes on a connection"),
  INTERNAL_ERROR("a request caused an unexpected exception in a broker"),
  UNAVAILABLE("a broker or client failed, or did not recover in time");

  /** The violations that {@link LoadVerifier} detects. The others need a torture run. */
  static final Set<Violation> OF_RECORDS = EnumSet.range(LOST, UNREADABLE);

  private final String description;

  Violation(String description) {
    this.description = description;
  }

  String description() {
    return description;
  }
}
