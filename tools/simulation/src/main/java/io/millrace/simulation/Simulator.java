package io.millrace.simulation;

import io.millrace.broker.common.Mark;
import io.millrace.tools.fault.torture.report.Report;
import java.util.Map;
import java.util.Set;

/** Runs scenarios, one at a time. */
public interface Simulator {

  /**
   * What a run has found.
   *
   * @param hash covers the time of every event, and what the clients saw
   * @param reached how often the brokers reached each mark
   * @param strikes the number of faults that were aimed at marks
   * @param blackouts the marks just after which all brokers lost power
   * @param slowLinkBytes the bytes that crossed a link while its bandwidth was limited
   */
  record Result(
      Report report,
      long hash,
      Map<Mark, Integer> reached,
      int strikes,
      Set<Mark> blackouts,
      long slowLinkBytes) {}

  /** Receives the story of a run. */
  @FunctionalInterface
  interface Listener {
    Listener NONE = (seconds, source, text, detail) -> {};

    /**
     * @param source the broker, client or fault injector that tells it
     * @param detail whether it is a line of a broker's log or a client's operation
     */
    void tell(double seconds, String source, String text, boolean detail);
  }

  Result run(Scenario scenario, Listener listener) throws InterruptedException;

  /** Loads a simulated copy of the broker. That takes seconds, so keep the result. */
  static Simulator load() {
    try {
      Class<?> type =
          new RewritingClassLoader().loadClass("io.millrace.simulation.cluster.ClusterSimulator");
      return (Simulator) type.getConstructor().newInstance();
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("cannot load the simulation", e);
    }
  }
}
