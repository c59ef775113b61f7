package io.millrace.broker;

/** Lets a test in another package see a broker as a module does. */
public final class BrokerInternals {
  private BrokerInternals() {}

  public static BrokerServices servicesOf(Broker broker) {
    return new BrokerServices(broker);
  }
}
