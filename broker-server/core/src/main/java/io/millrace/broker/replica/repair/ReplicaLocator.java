package io.millrace.broker.replica.repair;

import java.util.Collection;

/** Tells a repair where the other replicas of its Raft group are. Thread-safe and non-blocking. */
public interface ReplicaLocator {

  /** Returns the brokers assigned to a Raft group, or nothing if they are unknown. */
  Collection<Integer> brokersOf(String raftGroup);

  /** Returns whether {@link #brokersOf} includes every change made before this broker started. */
  boolean isCurrent(String raftGroup);
}
