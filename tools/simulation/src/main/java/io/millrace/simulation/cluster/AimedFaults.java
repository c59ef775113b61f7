package io.millrace.simulation.cluster;

import io.millrace.broker.common.Mark;
import io.millrace.inspect.Formats;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;

/**
 * Strikes a broker just after it has reached one of the scenario's {@link Mark}s. A fault at a
 * random time would nearly always miss such a moment. The broker is back within seconds, without
 * the faults of its disk, and its start may be struck again.
 */
final class AimedFaults {

  private static final int MAX_STRIKES = 12;
  private static final int MAX_STRIKES_PER_MARK = 2;

  private enum Strike {
    CRASH,
    /**
     * Follows every failure of the journal that is struck. Each log must then fsync the appends of
     * the failed commit by itself, and only a power loss shows whether it has.
     */
    POWER_CUT,
    CASCADE,
    DEPOSE,
    /** Stretches the moment, so that other requests fall into it. */
    SLOW_DOWN
  }

  /** Half of the strikes are crashes, because those have the most variants. */
  private static final List<Strike> STRIKES =
      List.of(
          Strike.CRASH,
          Strike.CRASH,
          Strike.CRASH,
          Strike.CASCADE,
          Strike.DEPOSE,
          Strike.SLOW_DOWN);

  private final Run run;
  private final Client self;
  private final List<Mark> struck = new ArrayList<>();

  /** The marks just after which all brokers have lost power. */
  final Set<Mark> blackouts = EnumSet.noneOf(Mark.class);

  private boolean armed;
  private boolean striking;

  AimedFaults(Run run) {
    this.run = run;
    self = run.newClient("saboteur");
  }

  void arm() {
    armed = true;
  }

  /** Waits for the end of the current strike, and makes no further one. */
  void disarm(Client operator) {
    armed = false;
    operator.waitUntil(() -> !striking, Integer.MAX_VALUE);
  }

  int finishedStrikes() {
    return struck.size() - (striking ? 1 : 0);
  }

  /**
   * Runs inside the broker's task. The n-th time that a mark is reached has a chance of 1 in n, so
   * that frequent marks do not use up the strikes.
   */
  void reached(SimulatedBroker broker, Mark mark, int times) {
    if (!armed
        || striking
        || !run.scenario.aims().contains(mark)
        || struck.size() == MAX_STRIKES
        || Collections.frequency(struck, mark) == MAX_STRIKES_PER_MARK
        || run.random.nextInt(times) > 0) {
      return;
    }
    struck.add(mark);
    striking = true;
    run.tell("saboteur", "aims at %s, which has reached %s", broker, Formats.of(mark));
    run.hurryClients();
    boolean cutsPower = mark == Mark.FAILED_JOURNAL && run.faults.admitsPowerLoss(List.of(broker));
    Strike strike = cutsPower ? Strike.POWER_CUT : run.anyOf(STRIKES);
    // The task that has reached the mark cannot be interrupted, except by its disk and its links.
    if (strike == Strike.CRASH) {
      disturbDisk(broker);
    } else if (strike == Strike.SLOW_DOWN) {
      delayPeers(broker, 250);
    }
    self.start(
        () -> {
          sleepEither(5, 100);
          switch (strike) {
            case CRASH -> crash(broker, mark);
            case POWER_CUT -> cutPower(broker);
            case CASCADE -> cascade(broker);
            case DEPOSE -> depose(broker);
            case SLOW_DOWN -> {
              keepClientsBusy();
              delayPeers(broker, 0);
            }
          }
          run.progress.restart();
          striking = false;
        });
  }

  private void disturbDisk(SimulatedBroker broker) {
    int choice = run.random.nextInt(3);
    if (choice == 0) {
      broker.host.disk().killAfter(run.random.nextInt(1, run.random.nextBoolean() ? 4 : 20));
    } else if (choice == 1 && broker.isRunning() && run.faults.admitFailedFsync(broker)) {
      run.tell("saboteur", "will fail the next fsync of %s", broker);
      broker.host.disk().failSync(1);
    }
  }

  private void delayPeers(SimulatedBroker broker, int maxMillis) {
    run.tell("saboteur", "delays what %s sends to its peers by up to %d ms", broker, maxMillis);
    run.peersOf(broker).forEach(peer -> run.network.delay(broker.id(), peer, maxMillis));
  }

  private void crash(SimulatedBroker broker, Mark mark) {
    List<SimulatedBroker> victims = List.of(broker);
    if (run.random.nextInt(4) > 0 && run.faults.admitsPowerLoss(victims)) {
      if (run.faults.admitsPowerLoss(run.brokers) && run.random.nextInt(3) == 0) {
        blackouts.add(mark);
        victims = run.brokers.stream().filter(each -> each == broker || each.isAlive()).toList();
      }
      run.tell("saboteur", "cuts the power of %s", victims);
      run.faults.losePower(victims);
    } else {
      run.tell("saboteur", "kills %s", broker);
      broker.kill();
    }
    sleepEither(50, 2000);
    // Some machines boot with a wrong clock, which lasts until the next heal, and reach their peers
    // late.
    boolean bootsBadly = run.progress.allOthersWork(broker) && run.random.nextInt(4) == 0;
    if (bootsBadly) {
      run.faults.setClocks(List.of(broker), run.random);
    }
    victims.forEach(run.faults::startIfDown);
    if (bootsBadly) {
      depose(broker);
    }
  }

  private void cutPower(SimulatedBroker broker) {
    run.tell("saboteur", "cuts the power of %s", broker);
    run.faults.losePower(List.of(broker));
    sleepEither(50, 2000);
    run.faults.startIfDown(broker);
  }

  /**
   * Takes all brokers down, one after another, and starts them in the same order. So those that
   * know the least are alone for a while.
   */
  private void cascade(SimulatedBroker first) {
    var victims = new ArrayList<>(run.brokers);
    Collections.rotate(victims, -victims.indexOf(first));
    victims.removeIf(each -> !each.isAlive());
    boolean isSlow = run.random.nextInt(3) == 0; // Timeouts then expire between the failures.
    for (SimulatedBroker victim : victims) {
      if (run.random.nextBoolean() && run.faults.admitsPowerLoss(List.of(victim))) {
        run.tell("saboteur", "cuts the power of %s", victim);
        run.faults.losePower(List.of(victim));
      } else {
        run.tell("saboteur", "kills %s", victim);
        victim.kill();
      }
      if (isSlow) {
        self.sleep(run.random.nextInt(8000));
      } else {
        sleepEither(300, 1000);
      }
    }
    for (SimulatedBroker victim : victims) {
      sleepEither(1000, 4000);
      run.faults.startIfDown(victim);
    }
  }

  /**
   * Cuts a broker off so that its peers take it for dead and elect new leaders at once. Until its
   * election timeout, it believes that it still leads, and the clients can still reach it.
   */
  private void depose(SimulatedBroker broker) {
    run.tell("saboteur", "puts a firewall between %s and its peers", broker);
    run.network.addFirewall(broker.id(), run.peersOf(broker));
    keepClientsBusy();
    self.sleep(run.random.nextInt(1000));
    run.network.removeFirewall();
  }

  private void keepClientsBusy() {
    for (int i = 0; i < 3; i++) {
      self.sleep(run.random.nextInt(300, 800));
      run.hurryClients();
    }
  }

  /** Sleeps for a random time up to one of two limits. */
  private void sleepEither(int shortMillis, int longMillis) {
    self.sleep(1 + run.random.nextInt(run.random.nextBoolean() ? shortMillis : longMillis));
  }
}
