package io.millrace.broker.replica.repair;

/**
 * How far a refill is, shared by its parts.
 *
 * <p>Threads: written by the refill's, read by any.
 */
final class ResyncStatus {

  private volatile String step = "begins";
  private volatile int fromBroker;
  private volatile long target;
  private volatile long copiedBytes;

  /** What it does or waits for, in words. */
  String step() {
    return step;
  }

  void step(String newStep) {
    step = newStep;
  }

  /** Broker whose entries it takes, 0 = none. */
  int fromBroker() {
    return fromBroker;
  }

  void fromBroker(int broker) {
    fromBroker = broker;
  }

  /** The last entry that is needed, 0 = not known yet. */
  long target() {
    return target;
  }

  void target(long index) {
    target = index;
  }

  long copiedBytes() {
    return copiedBytes;
  }

  void copied(long bytes) {
    copiedBytes += bytes; // One writer.
  }
}
