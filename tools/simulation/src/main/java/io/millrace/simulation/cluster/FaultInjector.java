package io.millrace.simulation.cluster;

import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.FaultsAction;
import io.millrace.protocol.message.FlowFaults;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.NetworkFaultsRequest;
import io.millrace.protocol.message.PartitionMove;
import io.millrace.protocol.message.ReassignAction;
import io.millrace.protocol.message.ReassignRequest;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.simulation.platform.SimulatedDisk;
import io.millrace.simulation.platform.SimulatedNetwork;
import io.millrace.tools.fault.torture.cluster.Fault;
import io.millrace.tools.fault.torture.cluster.Step;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeSet;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;

/**
 * Performs the steps of a schedule, within the fault model: a fault that destroys data waits until
 * the cluster has recovered from the previous one, because it could hit the last copy. Only power
 * losses may pile up, since {@link LastCopies} saves that copy.
 */
final class FaultInjector {

  private static final int MAX_START_OR_STOP_MILLIS = 120_000;

  private final Run run;
  private final SimulatedNetwork network;

  /** The brokers with a fault that ends when it is healed. */
  private final Set<Integer> impaired = new TreeSet<>();

  /** The brokers that may not vote in all of their groups until the cluster has recovered. */
  private final Set<Integer> recovering = new TreeSet<>();

  /** Those of them that have lost more than a power loss takes. */
  private final Set<Integer> damaged = new TreeSet<>();

  private final Set<Integer> losingMessages = new TreeSet<>();
  private String resizedTopic;
  private boolean hasFaults;
  private boolean hasFullDisk;
  private boolean hasStarted;
  private boolean hadWrongClock;
  private boolean timeKnowable = true;

  FaultInjector(Run run) {
    this.run = run;
    this.network = run.network;
  }

  boolean isUnharmed(SimulatedBroker broker) {
    return broker.isRunning()
        && !impaired.contains(broker.id())
        && !recovering.contains(broker.id());
  }

  /**
   * Returns false once a wrong clock has met a restart without a working majority. The brokers then
   * cannot tell the clock's step from downtime, and durations may end early or late.
   */
  boolean isTimeKnowable() {
    return timeKnowable;
  }

  /** Returns whether a failed fsync is within the fault model. If so, the caller must cause it. */
  boolean admitFailedFsync(SimulatedBroker broker) {
    if (losesData(Fault.FAILED_FSYNC)) {
      if (!Set.of(broker.id()).containsAll(recovering)) {
        return false;
      }
      recovering.add(broker.id());
      damaged.add(broker.id());
    }
    return true;
  }

  /** Returns whether these brokers may lose power now. */
  boolean admitsPowerLoss(List<SimulatedBroker> victims) {
    return !losesData(Fault.POWER_LOSS)
        || victims.stream().allMatch(victim -> Set.of(victim.id()).containsAll(damaged));
  }

  void losePower(List<SimulatedBroker> victims) {
    if (losesData(Fault.POWER_LOSS)) {
      victims.forEach(victim -> recovering.add(victim.id()));
      if (recovering.size() > 1) {
        run.lastCopies.save(victims);
      }
    }
    victims.forEach(SimulatedBroker::losePower);
  }

  boolean hasFullDisk() {
    return hasFullDisk;
  }

  double scheduledSeconds() {
    return run.scenario.steps().stream().mapToLong(Step::millis).sum() / 1000.0;
  }

  void perform(Step step, Client operator) {
    run.aimedFaults.disarm(operator);
    awaitStarts(operator);
    boolean isPowerLoss = step.fault() == Fault.POWER_LOSS;
    boolean duringChange = isPowerLoss && run.brokers.size() == 5 && step.choice() % 3 > 0;
    Set<Integer> obstacles = isPowerLoss ? damaged : recovering;
    if ((losesData(step.fault()) && !obstacles.isEmpty())
        || step.fault() == Fault.RESIZE
        || duringChange) {
      recover(operator);
    } else if (running().isEmpty()) {
      heal(operator);
    }
    SimulatedBroker broker = running().get(step.choice() % running().size());
    if (losesData(step.fault()) && !isPowerLoss) {
      recovering.add(broker.id());
      damaged.add(broker.id());
    }
    hasFaults = true;
    run.history.faultStarted(step.fault(), broker.id());
    var random = new SplittableRandom(step.choice());
    if (duringChange) {
      beginChange(broker, random, operator);
    }
    inject(step.fault(), broker, random, operator);
    run.progress.restart();
    run.aimedFaults.arm();
    operator.sleep(1 + step.millis());
    switch (step.then()) {
      case RECOVER -> recover(operator);
      case HEAL -> {
        heal(operator);
        operator.sleep(run.random.nextInt(run.random.nextBoolean() ? 20 : 1000));
      }
      case OVERLAP -> {}
    }
  }

  private boolean losesData(Fault fault) {
    return fault.losesData(run.fsync == FsyncPolicy.FSYNC_ALWAYS);
  }

  private List<SimulatedBroker> running() {
    return run.brokers.stream().filter(SimulatedBroker::isRunning).toList();
  }

  private void inject(
      Fault fault, SimulatedBroker broker, RandomGenerator random, Client operator) {
    int id = broker.id();
    List<Integer> others = new ArrayList<>(run.peersOf(broker));
    Collections.rotate(others, random.nextInt(others.size()));
    switch (fault) {
      case KILL -> kill(broker, random);
      case PAUSE -> pauseOrStarve(broker, random);
      case ROLLING_RESTART -> running().forEach(each -> restart(each, operator));
      case POWER_LOSS -> {
        if (!random.nextBoolean()) {
          cutPower(run.brokers);
        } else if (random.nextBoolean()) {
          cutPower(List.of(broker, run.brokers.get(others.get(0) - 1)));
        } else {
          cutPower(List.of(broker));
        }
      }
      case PARTITION, ONE_WAY, BRIDGE, DELAY -> disturbPeers(fault, id, others, random, operator);
      case SLOW_LINK -> {
        int kibPerSecond = 128 << random.nextInt(4);
        tell("limits the link from the other brokers to %s to %d KiB/s", broker, kibPerSecond);
        impaired.add(id);
        network.limit(others, id, 1024L * kibPerSecond);
      }
      case CLIENT_DELAY, CLIENT_RESET, CLIENT_BLACK_HOLE -> disturbClients(fault, id);
      case SLOW_FSYNC, FAILED_FSYNC, FULL_DISK -> disturbDisk(fault, broker, random);
      case WIPE, CORRUPT -> {
        if (fault == Fault.WIPE) {
          wipe(broker, operator);
        } else {
          corrupt(broker, random, operator);
        }
        if (random.nextBoolean()) {
          run.aimedFaults.arm();
          start(List.of(broker), operator); // Its repair then overlaps with the other faults.
        }
      }
      case CLOCK_SKEW -> setClocks(random.nextBoolean() ? List.of(broker) : run.brokers, random);
      case LEADER_TRANSFER -> {
        tell("has %s hand over its leaderships", broker);
        operator.tryOnce(id, ApiKind.NETWORK_FAULTS, replaceFaults().setTransferLeadership(true));
      }
      case REASSIGN -> reassign(id, others, operator);
      case RESIZE -> {
        // Any of them may have the only copy.
        run.brokers.forEach(each -> recovering.add(each.id()));
        damaged.addAll(recovering);
        resizedTopic = anyReplicatedTopic();
        setReplicas(1, operator);
      }
      case DELETE_INDEX, CORRUPT_INDEX ->
          throw new IllegalArgumentException(fault + " is not simulated");
    }
  }

  private void reassign(int id, List<Integer> others, Client operator) {
    var move =
        PartitionMove.newBuilder()
            .setTopic(anyReplicatedTopic())
            .addTo(id)
            .addAllTo(others.subList(0, 2));
    tell("moves %s-0 to the brokers %s", move.getTopic(), move.getToList());
    operator.tryOnce(
        id,
        ApiKind.REASSIGN,
        ReassignRequest.newBuilder().setAction(ReassignAction.REASSIGN_APPLY).addPartitions(move));
  }

  /**
   * Begins a move or a growth to five replicas, into which a power loss will fall. A broker that
   * has lost power before holds the change up, so that the new replicas run without being members.
   */
  private void beginChange(SimulatedBroker broker, RandomGenerator random, Client operator) {
    List<Integer> others = new ArrayList<>(run.peersOf(broker));
    Collections.rotate(others, random.nextInt(others.size()));
    if (random.nextBoolean()) {
      cutPower(List.of(run.brokers.get(others.get(0) - 1)));
    }
    if (random.nextBoolean()) {
      reassign(broker.id(), others, operator);
    } else {
      resizedTopic = anyReplicatedTopic();
      setReplicas(5, operator);
    }
    operator.sleep(1 + random.nextInt(random.nextBoolean() ? 500 : 5000));
  }

  private String anyReplicatedTopic() {
    return run.anyOf(run.topics.stream().filter(topic -> topic.replicas > 1).toList()).name;
  }

  private void kill(SimulatedBroker broker, RandomGenerator random) {
    if (random.nextBoolean()) {
      tell("kills %s", broker);
      broker.kill();
    } else {
      tell("will kill %s in the middle of a disk write", broker);
      broker.host.disk().killAfter(random.nextInt(1, 60));
    }
  }

  private void pauseOrStarve(SimulatedBroker broker, RandomGenerator random) {
    if (random.nextInt(3) > 0) {
      tell("pauses %s", broker);
      broker.setPaused(true);
    } else {
      tell("starves the processors of %s", broker);
      impaired.add(broker.id());
      broker.host.setStarved(true);
    }
  }

  private void restart(SimulatedBroker broker, Client operator) {
    stop(broker, operator);
    start(List.of(broker), operator);
  }

  private void stop(SimulatedBroker broker, Client operator) {
    tell("stops %s", broker);
    healDisk(broker);
    broker.stop();
    if (!operator.waitUntil(() -> !broker.isAlive(), MAX_START_OR_STOP_MILLIS)) {
      throw new IllegalStateException(broker + " does not shut down");
    }
  }

  /** A host without power does not even refuse connections. */
  private void cutPower(List<SimulatedBroker> brokers) {
    tell("cuts the power of %s", brokers);
    for (SimulatedBroker broker : brokers) {
      IntStream.rangeClosed(1, Run.CLIENT_HOST).forEach(other -> network.cut(broker.id(), other));
    }
    losePower(brokers);
  }

  private void disturbPeers(
      Fault fault, int id, List<Integer> others, RandomGenerator random, Client operator) {
    if (random.nextInt(4) == 0) {
      tell("resets the connections between broker %d and the others", id);
      others.forEach(other -> network.reset(id, other));
    }
    if (fault == Fault.PARTITION && random.nextBoolean()) {
      loseMessages(id, others, operator);
    } else if (fault == Fault.DELAY) {
      tell("delays the messages between broker %d and the others", id);
      impaired.add(id);
      others.forEach(other -> delayBothWays(id, other));
      if (random.nextInt(3) == 0) {
        tell("silences one connection from each of the others to broker %d", id);
        others.forEach(other -> network.silenceOneConnection(other, id));
      }
    } else if (fault == Fault.ONE_WAY && random.nextBoolean()) {
      blockConnections(id, random.nextInt(3) == 0 ? others.subList(0, 1) : others, random);
    } else if (fault == Fault.ONE_WAY) {
      boolean outbound = random.nextBoolean();
      tell("holds up the messages %s broker %d", outbound ? "from" : "to", id);
      others.forEach(other -> network.cut(outbound ? id : other, outbound ? other : id));
    } else {
      List<Integer> separated = fault == Fault.BRIDGE ? others.subList(0, 1) : others;
      tell("separates broker %d from %s", id, separated);
      separated.forEach(other -> network.cut(id, other));
      separated.forEach(other -> network.cut(other, id));
    }
  }

  private void blockConnections(int id, List<Integer> others, RandomGenerator random) {
    boolean outbound = random.nextInt(3) == 0;
    boolean refuses = random.nextBoolean();
    tell(
        "blocks the connections that %s open to %s",
        outbound ? List.of(id) : others, outbound ? others : List.of(id));
    others.forEach(other -> network.block(outbound ? id : other, outbound ? other : id, refuses));
  }

  /** Over a cut link, TCP would deliver them late. So the broker's own fault handler drops them. */
  private void loseMessages(int id, List<Integer> others, Client operator) {
    tell("drops the messages between broker %d and the others", id);
    var request = replaceFaults();
    FlowFaults dropped = FlowFaults.newBuilder().setDropped(true).build();
    others.forEach(
        other -> request.addFaultsBuilder().setBrokerId(other).setTo(dropped).setFrom(dropped));
    impaired.add(id);
    losingMessages.add(id);
    operator.tryOnce(id, ApiKind.NETWORK_FAULTS, request);
  }

  private static NetworkFaultsRequest.Builder replaceFaults() {
    return NetworkFaultsRequest.newBuilder().setAction(FaultsAction.FAULTS_REPLACE);
  }

  private void disturbClients(Fault fault, int id) {
    if (fault == Fault.CLIENT_RESET) {
      tell("resets the client connections of broker %d", id);
      network.reset(id, Run.CLIENT_HOST);
    } else if (fault == Fault.CLIENT_DELAY) {
      tell("delays the messages between broker %d and its clients", id);
      delayBothWays(id, Run.CLIENT_HOST);
    } else {
      tell("drops the responses of broker %d to its clients", id);
      network.cut(id, Run.CLIENT_HOST);
      // Its peers have no reason to replace it.
      run.brokers.forEach(each -> impaired.add(each.id()));
    }
  }

  private void delayBothWays(int one, int other) {
    network.delay(one, other, 250);
    network.delay(other, one, 250);
  }

  private void disturbDisk(Fault fault, SimulatedBroker broker, RandomGenerator random) {
    impaired.add(broker.id());
    SimulatedDisk disk = broker.host.disk();
    if (fault == Fault.SLOW_FSYNC && random.nextBoolean()) {
      int millis = random.nextInt(20, 2000);
      tell("lets the fsyncs of %s take up to %d ms", broker, millis);
      broker.host.setMaxFsyncMillis(millis);
    } else if (fault == Fault.SLOW_FSYNC) {
      // The others are slow but unharmed, so they must elect leaders and serve the clients.
      int millis = random.nextInt(100, 500);
      tell("lets all fsyncs take up to %d ms, and kills %s", millis, broker);
      run.brokers.forEach(each -> each.host.setMaxFsyncMillis(millis));
      broker.kill();
    } else if (fault == Fault.FAILED_FSYNC) {
      tell("will fail an fsync of %s", broker);
      disk.failSync(random.nextInt(1, 10));
    } else {
      tell("fills the disk of %s", broker);
      hasFullDisk = true;
      disk.capacity(disk.usedBytes());
    }
  }

  private void killAndWait(SimulatedBroker broker, Client operator) {
    tell("kills %s", broker);
    broker.kill();
    operator.sleep(1); // Its tasks unwind.
  }

  private void wipe(SimulatedBroker broker, Client operator) {
    killAndWait(broker, operator);
    tell("replaces the disk of %s", broker);
    broker.replaceDisk(List.of());
  }

  private void corrupt(SimulatedBroker broker, RandomGenerator random, Client operator) {
    var corruption = new Corruption(run, broker);
    boolean truncates = run.random.nextInt(4) == 0;
    // A broker notices a missing batch only if it has fsynced it, which a clean stop ensures.
    // A clean stop also deletes the journal, whose replay would undo most bit flips.
    boolean stopsCleanly =
        truncates
            ? run.fsync != FsyncPolicy.FSYNC_ALWAYS
            : corruption.hasJournal() && run.random.nextBoolean();
    if (stopsCleanly) {
      stop(broker, operator);
      operator.sleep(1); // Its tasks unwind.
    } else {
      killAndWait(broker, operator);
    }
    broker.hasCorruptDisk = true;
    if (run.fsync == FsyncPolicy.FSYNC_ALWAYS && random.nextBoolean()) {
      tell("cuts the power of %s", broker); // Corruption can then look like a torn write.
      broker.host.reboot(run.random);
    }
    if (truncates) {
      corruption.truncateSegments();
    } else if (corruption.hasJournal() && run.random.nextInt(3) > 0) {
      corruption.damageJournal();
    } else {
      corruption.flipBit(random);
    }
  }

  void setClocks(List<SimulatedBroker> brokers, RandomGenerator random) {
    hadWrongClock = true;
    // A step of a broker that has just restarted has the same effect as one just before that.
    long knowing = run.brokers.stream().filter(SimulatedBroker::knowsClusterTime).count();
    timeKnowable &=
        2 * knowing > run.brokers.size()
            || brokers.stream().noneMatch(each -> each.isAlive() && !each.knowsClusterTime());
    long limit = (random.nextBoolean() ? Duration.ofMinutes(2) : Duration.ofDays(60)).toSeconds();
    long seconds = random.nextLong(-limit, limit);
    tell("sets the clock of %s off by %+,d s", brokers, seconds);
    brokers.forEach(broker -> broker.host.setWallError(1000 * seconds));
  }

  private void setReplicas(int replicas, Client operator) {
    tell("sets the replicas of %s to %d", resizedTopic, replicas);
    operator.alterTopic(resizedTopic, TopicChanges.newBuilder().setReplicas(replicas));
  }

  /** Ends all faults, and starts the brokers that are down. */
  private void heal(Client operator) {
    if (hasFaults) {
      tell("ends all faults");
    }
    hasFaults = false;
    hasFullDisk = false;
    network.heal();
    for (SimulatedBroker broker : run.brokers) {
      broker.setPaused(false);
      broker.host.setWallError(0);
      broker.host.setStarved(false);
      healDisk(broker);
    }
    start(run.brokers.stream().filter(broker -> !broker.isAlive()).toList(), operator);
    losingMessages.forEach(
        id ->
            operator.retry(
                "heal", id, any -> operator.call(id, ApiKind.NETWORK_FAULTS, replaceFaults())));
    losingMessages.clear();
    impaired.clear();
    run.history.faultsEnded();
    if (resizedTopic != null) {
      setReplicas(3, operator);
      resizedTopic = null;
    }
  }

  private static void healDisk(SimulatedBroker broker) {
    broker.host.setMaxFsyncMillis(0);
    broker.host.disk().capacity(Long.MAX_VALUE);
    broker.host.disk().killAfter(0); // That operation is in the past.
    broker.host.disk().failSync(0);
  }

  private void start(List<SimulatedBroker> brokers, Client operator) {
    operator.sleep(1); // The tasks of their last processes unwind.
    brokers.forEach(this::startIfDown);
    hasStarted = true;
    if (!operator.waitUntil(
        () -> brokers.stream().allMatch(SimulatedBroker::isRunning), MAX_START_OR_STOP_MILLIS)) {
      throw new IllegalStateException("one of " + brokers + " does not start");
    }
    run.progress.restart();
  }

  /** Waits for the brokers that an aimed fault has restarted. That fault does not wait for them. */
  private void awaitStarts(Client operator) {
    operator.waitUntil(
        () -> run.brokers.stream().noneMatch(SimulatedBroker::isStarting),
        MAX_START_OR_STOP_MILLIS);
  }

  void startIfDown(SimulatedBroker broker) {
    if (!broker.isAlive()) {
      if (hasStarted) {
        tell("starts %s again", broker);
      }
      timeKnowable &= !hadWrongClock || run.progress.allOthersWork(broker);
      healDisk(broker);
      broker.start();
    }
  }

  /** Replaces all disks, and starts an empty cluster at the same addresses. */
  void rebuild(Client operator) {
    run.brokers.forEach(SimulatedBroker::losePower);
    operator.sleep(1); // Their tasks unwind.
    run.invariants.clear();
    run.brokers.forEach(
        broker -> broker.replaceDisk(run.brokers.stream().map(SimulatedBroker::id).toList()));
    recover(operator);
  }

  /** Ends all faults, and waits until every replica is healthy and has the same entries. */
  void recover(Client operator) {
    int strikes = run.aimedFaults.finishedStrikes();
    heal(operator);
    new HealthCheck(run, operator).await();
    run.aimedFaults.disarm(operator);
    if (run.aimedFaults.finishedStrikes() > strikes) {
      heal(operator);
      new HealthCheck(run, operator).await();
    }
    hadWrongClock = false;
    recovering.clear();
    damaged.clear();
    tell("sees that all replicas are healthy and equal");
  }

  private void tell(String format, Object... arguments) {
    run.tell("operator", format, arguments);
  }
}
