package io.millrace.broker.partition.read;

/** Listens for changes to a partition. Called on Raft's threads, so it must not block. */
public interface FetchWaiter {

  /** The high watermark has advanced. */
  void dataArrived();

  /** Leadership or a claim has changed, the replica has stopped, or a late write has finished. */
  void stateChanged();
}
