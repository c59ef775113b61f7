package io.millrace.broker.cluster;

/** The availability of brokers, as seen from this one. Thread-safe and non-blocking. */
public interface BrokerLiveness {

  /** Returns whether the broker is this one or is connected. */
  boolean isReachable(int brokerId);

  /** Returns whether the failure detector suspects the broker. It may still be connected. */
  boolean isSuspected(int brokerId);

  /** Returns the connected peers in round-robin order, or 0 if there is none. */
  int nextConnected();
}
