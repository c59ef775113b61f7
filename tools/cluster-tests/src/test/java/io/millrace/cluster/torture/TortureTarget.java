package io.millrace.cluster.torture;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import io.millrace.auth.CertificateAuthority;
import io.millrace.embedded.ClusterFixture;
import io.millrace.simulation.platform.SimulatedDisk;
import io.millrace.tools.FreePorts;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.fault.torture.cluster.ClientProxy;
import io.millrace.tools.fault.torture.cluster.Fault;
import io.millrace.tools.fault.torture.cluster.Login;
import io.millrace.tools.fault.torture.cluster.Setup;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.slf4j.LoggerFactory;

/** Embedded brokers on simulated disks, as the target of a torture run. */
final class TortureTarget implements TestCluster, AutoCloseable {

  /** Only a process can be paused. */
  static final Set<Fault> FAULTS = EnumSet.complementOf(EnumSet.of(Fault.PAUSE));

  private static final String HOST =
      ClientProxy.isSupported() ? ClientProxy.BROKER_HOST : "127.0.0.1";
  private static final Logger ROOT_LOGGER =
      (Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME);
  private static final long DISK_BYTES = 256 << 20;
  private static final Duration FSYNC = Duration.ofMillis(1);
  private static final Duration SLOW_FSYNC = Duration.ofMillis(300);

  private final Map<Integer, SimulatedDisk> disks = new HashMap<>();
  private final List<String> loggedErrors = new CopyOnWriteArrayList<>();
  private final AppenderBase<ILoggingEvent> errorLog =
      new AppenderBase<>() {
        @Override
        protected void append(ILoggingEvent event) {
          if (event.getLevel().isGreaterOrEqual(Level.ERROR)) {
            loggedErrors.add(event.getFormattedMessage());
          }
        }
      };
  private final Login adminOrNull;
  private final Random seeds;
  private final ClusterFixture cluster;
  private final List<String> addresses;
  private final List<String> kafkaAddresses;

  TortureTarget(int brokers, Setup setup, Path directory) throws IOException {
    long seed = setup.seed();
    seeds = new Random(seed);
    int basePort = FreePorts.find(2 * brokers);
    addresses = loopback(basePort, brokers);
    kafkaAddresses = loopback(basePort + brokers, brokers);
    var members = IntStream.range(0, brokers).mapToObj(i -> (i + 1) + "@" + addresses.get(i));
    var builder = ClusterFixture.builder();
    SETTINGS.forEach(builder::setting);
    if (HOST.equals(ClientProxy.BROKER_HOST)) {
      builder
          .perBrokerSetting("forwarded.listen", id -> ClientProxy.forwarded(addresses.get(id - 1)))
          .perBrokerSetting(
              "kafka.forwarded.listen", id -> ClientProxy.forwarded(kafkaAddresses.get(id - 1)));
    }
    adminOrNull = setup.secure() ? secure(builder, brokers, directory.resolve("security")) : null;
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
    errorLog.start();
    ROOT_LOGGER.addAppender(errorLog);
  }

  private static Login secure(ClusterFixture.Builder builder, int brokers, Path directory)
      throws IOException {
    var authority = new CertificateAuthority(directory);
    for (int id = 1; id <= brokers; id++) {
      authority.issue("broker-" + id, "broker-" + id, "127.0.0.1", HOST);
    }
    for (String tls : List.of("tls.", "peer.tls.")) {
      builder
          .perBrokerSetting(
              tls + "certificate", id -> authority.filesOf("broker-" + id).certificate())
          .perBrokerSetting(tls + "key", id -> authority.filesOf("broker-" + id).key())
          .setting(tls + "trust", authority.certificate());
    }
    var admin = new Login(authority.certificate(), "admin", "a password for tests");
    builder.admin(admin.user(), admin.password());
    return admin;
  }

  private static List<String> loopback(int firstPort, int count) {
    return IntStream.range(0, count).mapToObj(i -> HOST + ":" + (firstPort + i)).toList();
  }

  @Override
  public List<String> addresses() {
    return addresses;
  }

  @Override
  public List<String> kafkaAddresses() {
    return kafkaAddresses;
  }

  @Override
  public Login adminOrNull() {
    return adminOrNull;
  }

  @Override
  public void requireAlive(int broker) {
    if (!fatalErrors().isEmpty()) {
      throw new CommandException("a broker has halted: %s", fatalErrors());
    }
  }

  @Override
  public List<String> loggedErrors() {
    return loggedErrors;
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
  public Undo inject(Fault fault, int broker) {
    SimulatedDisk disk = disk(broker);
    switch (fault) {
      case SLOW_FSYNC -> delayFsync(disk, SLOW_FSYNC);
      case FAILED_FSYNC -> disk.failSync(1);
      case FULL_DISK -> disk.capacity(disk.usedBytes());
      default -> throw new IllegalArgumentException(fault + " needs broker processes");
    }
    return () -> disks.values().forEach(TortureTarget::restore);
  }

  /** Slows the disks down first, so that there are unsynced writes to lose. */
  @Override
  public void losePower(List<Integer> brokers) throws InterruptedException {
    List<SimulatedDisk> affected = brokers.stream().map(this::disk).toList();
    affected.forEach(disk -> delayFsync(disk, SLOW_FSYNC));
    Thread.sleep(SLOW_FSYNC.toMillis() / 2 + seeds.nextLong(SLOW_FSYNC.toMillis()));
    affected.forEach(SimulatedDisk::kill);
    affected.forEach(TortureTarget::restore);
    brokers.stream().filter(cluster::isRunning).forEach(cluster::kill);
    affected.forEach(SimulatedDisk::powerLoss);
  }

  private static void restore(SimulatedDisk disk) {
    disk.capacity(DISK_BYTES);
    disk.failSync(0); // A failure that is still pending could coincide with the next loss of data.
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
    ROOT_LOGGER.detachAppender(errorLog);
    cluster.close();
  }
}
