package io.millrace.simulation.cluster;

import io.millrace.broker.Broker;
import io.millrace.broker.Extensions;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.simulation.platform.Host;
import io.millrace.simulation.platform.SimulatedDisk;
import io.millrace.simulation.platform.SimulatedProcess;
import io.millrace.tools.fault.torture.cluster.Fault;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Starts and stops the real {@link Broker} on a simulated host. */
final class SimulatedBroker {

  static final Path DATA = Path.of("/data");

  final Host host;

  /** Whether a fault has ever changed or dropped bytes of this disk behind the broker's back. */
  boolean hasCorruptDisk;

  private final Run run;
  private final Properties settings = new Properties();

  /** Null before the first start. */
  private SimulatedProcess process;

  /** Null until the current process has started it. */
  private Broker broker;

  private boolean hasLostPower;

  SimulatedBroker(Run run, int id, Properties common) {
    this.run = run;
    host = new Host(id, new SimulatedDisk(run.random.nextLong()));
    settings.putAll(common);
    settings.put("broker.id", String.valueOf(id));
    settings.put("listen", addressOf(id));
  }

  /** Chooses the settings of a cluster. Short intervals make rare work happen within a minute. */
  static Properties randomSettings(Run run, int brokers, Path secret) {
    var settings = new Properties();
    settings.put("data.dir", DATA);
    settings.put("cluster.secret.file", secret);
    settings.put(
        "cluster.brokers",
        IntStream.rangeClosed(1, brokers)
            .mapToObj(id -> id + "@" + addressOf(id))
            .collect(Collectors.joining(",")));
    settings.put("faults.allowed", "true");
    settings.put("disk.low.bytes", "1MiB");
    settings.put("raft.election.timeout.millis", run.anyOf(List.of("1000", "2000")));
    settings.put("leader.balancing.enabled", run.anyOf(List.of("true", "false")));
    settings.put("checkpoint.interval.millis", run.anyOf(List.of("500", "5000", "60000")));
    settings.put("retention.check.interval.millis", run.anyOf(List.of("300", "2000")));
    settings.put("segment.delete.delay.millis", run.anyOf(List.of("500", "60000")));
    settings.put("scrub.interval.millis", run.anyOf(List.of("20000", "21600000")));
    // The lowest rate must still copy all records within the time allowed for a recovery.
    String slowResync = run.scenario.hasFault(Fault.SLOW_LINK) ? "2MiB" : "128KiB";
    settings.put("resync.bytes.per.second", run.anyOf(List.of(slowResync, "64MiB")));
    settings.put("journal.enabled", String.valueOf(run.random.nextInt(8) > 0));
    return settings;
  }

  static String addressOf(int id) {
    return Host.addressOf(id).getHostString() + ":" + Host.addressOf(id).getPort();
  }

  int id() {
    return host.id();
  }

  /**
   * Replaces the disk of a broker that is down. Without voters, it will join the running cluster.
   */
  void replaceDisk(List<Integer> voters) {
    host.replaceDisk(new SimulatedDisk(run.random.nextLong()));
    hasCorruptDisk = false;
    run.lastCopies.forget(this);
    BrokerStorage.format(host.disk(), DATA, "simulated", id(), voters);
  }

  void losePower() {
    kill();
    run.lastCopies.forget(this);
    hasLostPower = true;
  }

  void start() {
    if (hasLostPower) {
      if (run.random.nextInt(4) == 0) {
        run.tell(toString(), "has its volume mounted again, without a reboot");
        host.disk().remount();
      } else {
        host.reboot(run.random);
      }
      hasLostPower = false;
    }
    host.disk().restart();
    broker = null;
    process =
        new SimulatedProcess(
            run.network,
            host,
            run.invariants.probeOf(this),
            failure -> run.reportBug(toString(), failure));
    process.start(this::main);
  }

  private void main() {
    try {
      BrokerConfig config =
          BrokerConfig.of(settings, process.maxHeapBytes(), Extensions.settings());
      broker = Broker.start(config, host.disk(), this::halt);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void halt(String reason) {
    process.failed(new IllegalStateException("halted: " + reason));
    throw new SimulatedProcess.Killed();
  }

  /** Begins a clean shutdown, at the end of which the process exits. */
  void stop() {
    process.start(
        () -> {
          broker.close();
          process.kill();
        });
  }

  void kill() {
    if (process != null) {
      process.kill();
    }
  }

  void setPaused(boolean paused) {
    if (isAlive()) {
      process.setPaused(paused);
    }
  }

  boolean isAlive() {
    return process != null && process.isAlive();
  }

  boolean isStarting() {
    return isAlive() && broker == null;
  }

  /** Returns whether the broker has started, and is neither dead nor paused. */
  boolean isRunning() {
    return isAlive() && broker != null && !process.isPaused();
  }

  boolean knowsClusterTime() {
    return isAlive() && broker != null && broker.knowsClusterTime();
  }

  @Override
  public String toString() {
    return "broker " + id();
  }
}
