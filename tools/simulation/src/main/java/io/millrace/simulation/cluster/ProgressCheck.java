package io.millrace.simulation.cluster;

import io.millrace.tools.fault.Violation;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Checks that every client keeps working while a majority of each Raft group does. That is the case
 * while all brokers but one are unharmed and connected to each other, whatever the last one does.
 */
final class ProgressCheck {

  private static final double MAX_STALL_SECONDS = 40;

  private final Run run;
  private final Map<String, Double> lastProgress = new TreeMap<>();
  private double expectedSince;

  ProgressCheck(Run run) {
    this.run = run;
  }

  void made(String client) {
    lastProgress.put(client, run.history.seconds());
  }

  void forget(String client) {
    lastProgress.remove(client);
  }

  /** Starts the time limit anew, because the faults have changed. */
  void restart() {
    expectedSince = run.history.seconds();
  }

  void check() {
    long dispensable = run.brokers.stream().filter(this::allOthersWork).count();
    // A topic with one replica needs all brokers.
    if (dispensable
        < (run.topics.stream().anyMatch(topic -> topic.replicas == 1) ? run.brokers.size() : 1)) {
      restart();
    }
    if (lastProgress.values().stream().allMatch(last -> stalledSeconds(last) < MAX_STALL_SECONDS)) {
      return;
    }
    // The clients that got stuck a little later show how far the stall reaches.
    lastProgress.forEach(
        (client, last) ->
            run.checker.check(
                stalledSeconds(last) < MAX_STALL_SECONDS / 2,
                Violation.UNAVAILABLE,
                "%s has been stuck since %.3f s, although a majority has been connected since %.3f s",
                client,
                last,
                expectedSince));
  }

  private double stalledSeconds(double lastProgress) {
    return run.history.seconds() - Math.max(lastProgress, expectedSince);
  }

  boolean allOthersWork(SimulatedBroker excluded) {
    List<SimulatedBroker> others = run.brokers.stream().filter(each -> each != excluded).toList();
    return others.stream()
        .allMatch(
            one ->
                run.faults.isUnharmed(one)
                    && others.stream()
                        .allMatch(other -> run.network.connects(one.id(), other.id())));
  }
}
