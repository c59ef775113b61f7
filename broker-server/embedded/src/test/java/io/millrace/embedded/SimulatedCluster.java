package io.millrace.embedded;

import io.millrace.broker.io.SimulatedDisk;
import io.millrace.tools.FreePorts;
import io.millrace.tools.fault.torture.Fault;
import io.millrace.tools.fault.torture.TestCluster;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;

/** Embedded brokers on simulated disks, as the target of a torture run. */
final class SimulatedCluster implements TestCluster, AutoCloseable {

  /** Only a process can be paused. */
  static final Set<Fault> FAULTS = EnumSet.complementOf(EnumSet.of(Fault.PAUSE));

  private static final long DISK_BYTES = 256 << 20;
  private static final Duration FSYNC = Duration.ofMillis(1);
  private static final Duration SLOW_FSYNC = Duration.ofMillis(300);

  private final Map<Integer, SimulatedDisk> disks = new HashMap<>();
  private final Random seeds;
  private final EmbeddedCluster cluster;
  private final List<String> addresses;
  private final List<String> kafkaAddresses;

  SimulatedCluster(int brokers, long seed) throws IOException {
    seeds = new Random(seed);
    int basePort = FreePorts.find(2 * brokers);
    addresses = loopback(basePort, brokers);
    kafkaAddresses = loopback(basePort + brokers, brokers);
    var members = IntStream.range(0, brokers).mapToObj(i -> (i + 1) + "@" + addresses.get(i));
    var builder = EmbeddedCluster.builder();
    SETTINGS.forEach(builder::setting);
    cluster =
        builder
            .brokers(brokers)
            .stableLeaders(false)
            .disks(this::disk)
            .perBrokerSetting("listen", id -> addresses.get(id - 1))
            .perBrokerSetting("kafka.listen", id -> kafkaAddresses.get(id - 1))
            .setting("cluster.brokers", String.join(",", members.toList()))
            .setting("raft.election.timeout.millis", 1000)
            // Frequent checkpoints race with faults, and rare ones make restarts replay old state.
            .setting("checkpoint.interval.millis", seed % 2 == 0 ? 5_000 : 60_000)
            .setting("segment.delete.delay.millis", 2000)
            .start();
  }

  private static List<String> loopback(int firstPort, int count) {
    return IntStream.range(0, count).mapToObj(i -> "127.0.0.1:" + (firstPort + i)).toList();
  }

  @Override
  public List<String> addresses() {
    return addresses;
  }

  @Override
  public String kafkaBootstrap() {
    return String.join(",", kafkaAddresses);
  }

  @Override
  public void start(List<Integer> brokers) throws IOException {
    for (int broker : brokers) {
      cluster.start(broker);
    }
  }

  @Override
  public void stop(int broker) {
    cluster.stop(broker);
    disk(broker).restart();
  }

  @Override
  public void kill(int broker) {
    // The disk stops first, because an embedded broker would still flush its logs.
    cluster.broker(broker).faults().isolateFromAll();
    disk(broker).kill();
    cluster.kill(broker);
    disk(broker).restart();
  }

  @Override
  public void wipe(int broker) throws IOException {
    disks.remove(broker);
    cluster.wipe(broker);
  }

  @Override
  public SimulatedDisk disk(int broker) {
    return disks.computeIfAbsent(
        broker,
        id -> {
          var disk = new SimulatedDisk(seeds.nextLong());
          restore(disk);
          return disk;
        });
  }

  @Override
  public Path dataDirectory(int broker) {
    return cluster.dataDirectory(broker);
  }

  @Override
  public Undo inject(Fault fault, int broker) throws InterruptedException {
    SimulatedDisk disk = disk(broker);
    switch (fault) {
      case SLOW_FSYNC -> delayFsync(disk, SLOW_FSYNC);
      case FAILED_FSYNC -> disk.failSync(1);
      case FULL_DISK -> disk.capacity(disk.usedBytes());
      case POWER_LOSS -> losePower();
      default -> throw new IllegalArgumentException(fault + " needs broker processes");
    }
    return () -> disks.values().forEach(SimulatedCluster::restore);
  }

  /** Slows the disks down first, so that there are unsynced writes to lose. */
  private void losePower() throws InterruptedException {
    disks.values().forEach(disk -> delayFsync(disk, SLOW_FSYNC));
    Thread.sleep(SLOW_FSYNC.toMillis() / 2 + seeds.nextLong(SLOW_FSYNC.toMillis()));
    disks.values().forEach(SimulatedDisk::kill);
    disks.values().forEach(SimulatedCluster::restore);
    cluster.ids().stream().filter(cluster::isRunning).forEach(cluster::kill);
    disks.values().forEach(SimulatedDisk::powerLoss);
  }

  private static void restore(SimulatedDisk disk) {
    disk.capacity(DISK_BYTES);
    delayFsync(disk, FSYNC);
  }

  private static void delayFsync(SimulatedDisk disk, Duration delay) {
    disk.beforeSync(path -> LockSupport.parkNanos(delay.toNanos()));
  }

  List<String> fatalErrors() {
    return cluster.fatalErrors();
  }

  @Override
  public void close() throws IOException {
    cluster.close();
  }
}
