package io.millrace.broker.common;

/** Executors for tests that run components without a broker. Fatal errors are only logged. */
public final class TestExecutors {

  private TestExecutors() {}

  public static BrokerExecutors of(int brokerId) {
    return new BrokerExecutors(brokerId, new FatalErrorHandler(reason -> {}));
  }
}
