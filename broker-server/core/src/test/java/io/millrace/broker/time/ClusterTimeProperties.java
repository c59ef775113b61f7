package io.millrace.broker.time;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;

/**
 * Compares the brokers' cluster time with real time, under clock steps, restarts and failovers. Any
 * broker may be the next leader, so every check covers all of them. If cluster time gains on real
 * time, records are deleted early and jobs expire early. If it loses, durations are prolonged.
 */
class ClusterTimeProperties {

  private static final Path DATA = Path.of("/data");
  private static final long START = 1_800_000_000_000L;

  private final class Node {
    final SimulatedDisk disk = new SimulatedDisk(1);
    long wallError;
    long bootTime = realTime - random.nextInt(1_000_000);
    ClusterClock clock;
    ClockFile file;

    Node() throws IOException {
      disk.createDirectory(DATA);
      disk.syncDirectory(DATA.getParent());
    }

    void start() throws IOException {
      if (clock == null) {
        clock = new ClusterClock(() -> realTime + wallError, () -> realTime - bootTime);
        file = new ClockFile(disk, DATA, clock);
      }
    }

    void stop() {
      if (clock != null && random.nextBoolean()) {
        file.save();
      }
      clock = null;
    }

    void reboot() {
      stop();
      disk.powerLoss();
      bootTime = realTime;
    }
  }

  private final List<Node> nodes = new ArrayList<>();
  private Random random;
  private long realTime;

  @Property(tries = 300)
  void stepsThatAMajoritySeesChangeNoDuration(@ForAll long seed) throws IOException {
    form(seed);
    for (int i = 0; i < 60; i++) {
      switch (random.nextInt(6)) {
        case 0 -> {
          if (hasMajority()) {
            stepClocks();
          }
        }
        case 1 -> {
          if (running().size() == 3) {
            rebootWithAWrongClock(anyNode());
          }
        }
        default -> restartOrWait();
      }
      tick();
      assertThat(errors()).allMatch(error -> error == 0);
    }
  }

  @Property(tries = 300)
  void noStepProlongsADurationAcrossRestarts(@ForAll long seed) throws IOException {
    form(seed);
    long previous = 0;
    for (int i = 0; i < 60; i++) {
      if (random.nextInt(3) == 0) {
        stepClocks();
      } else {
        restartOrWait();
      }
      tick();
      if (hasMajority()) {
        assertThat(errors()).hasSize(1);
        assertThat(errors().get(0)).isGreaterThanOrEqualTo(previous);
        previous = errors().get(0);
      }
    }
  }

  /** This is what a broker cannot know: only the wall clock runs while the machine is off. */
  @Property(tries = 300)
  void afterARebootOfAllBrokersTheWallClockTellsTheDowntime(@ForAll long seed) throws IOException {
    form(seed);
    stepClocks();
    tick();
    realTime += anyDuration();
    tick();
    nodes.forEach(Node::reboot);
    long downtime = anyDuration();
    realTime += downtime;
    long unseenStep = random.nextInt(-1, 2) * anyDuration();
    nodes.forEach(node -> node.wallError += unseenStep);
    if (nodes.size() > 1) {
      anyNode().wallError += anyDuration(); // One fast clock is outvoted.
    }
    startAll();
    if (unseenStep >= -downtime) {
      assertThat(errors()).containsExactly(unseenStep);
    } else {
      assertThat(errors().get(0)).isBetween(-downtime - ClockFile.SAVE_INTERVAL_MILLIS, -downtime);
    }
  }

  @Property(tries = 100)
  void fastClocksThatAreCorrectedBeforeTheBrokersMeetDoNoHarm(@ForAll long seed)
      throws IOException {
    form(seed);
    nodes.forEach(Node::reboot);
    realTime += anyDuration();
    long error = anyDuration();
    for (Node node : nodes) {
      node.wallError = error;
      node.start();
      node.file.saveIfDue();
      node.wallError = 0;
      if (random.nextBoolean()) {
        node.stop();
      }
    }
    startAll();
    assertThat(errors()).containsExactly(0L);
  }

  private void form(long seed) throws IOException {
    random = new Random(seed);
    realTime = START;
    nodes.clear();
    for (int i = random.nextInt(4) == 0 ? 1 : 3; i > 0; i--) {
      nodes.add(new Node());
    }
    startAll();
  }

  private void startAll() throws IOException {
    for (Node node : nodes) {
      node.start();
    }
    tick();
  }

  private void restartOrWait() throws IOException {
    switch (random.nextInt(5)) {
      case 0 -> anyNode().stop();
      case 1 -> realTime += anyDuration();
      default -> anyNode().start();
    }
  }

  /** Steps one clock or all of them, in either direction. */
  private void stepClocks() {
    long step = anyStep();
    (random.nextBoolean() ? nodes : List.of(anyNode())).forEach(node -> node.wallError += step);
  }

  private void rebootWithAWrongClock(Node node) throws IOException {
    node.reboot();
    node.wallError += anyStep();
    if (random.nextBoolean()) {
      node.disk.flip(DATA.resolve("clock"), 20, 1);
    }
    node.start();
  }

  /** Does what running brokers do several times a second. */
  private void tick() {
    exchangePings();
    if (hasMajority()) {
      running().get(random.nextInt(running().size())).clock.acceptDowntime();
      exchangePings();
    }
    running().forEach(node -> node.file.saveIfDue());
  }

  private void exchangePings() {
    for (Node from : running()) {
      for (Node to : running()) {
        if (from != to) {
          to.clock.updatePeer(nodes.indexOf(from), from.clock.read());
        }
      }
    }
  }

  /** Returns the distinct amounts by which the brokers that may lead are ahead of real time. */
  private List<Long> errors() {
    return running().stream()
        .filter(node -> node.clock.isSynchronized())
        .map(node -> node.clock.clusterMillis() - realTime)
        .distinct()
        .toList();
  }

  private List<Node> running() {
    return nodes.stream().filter(node -> node.clock != null).toList();
  }

  private boolean hasMajority() {
    return running().size() > nodes.size() / 2;
  }

  private Node anyNode() {
    return nodes.get(random.nextInt(nodes.size()));
  }

  private long anyStep() {
    return random.nextBoolean() ? anyDuration() : -anyDuration();
  }

  /** Returns from two seconds to 68 years. */
  private long anyDuration() {
    return 2000L << random.nextInt(31);
  }
}
