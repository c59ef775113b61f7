package io.millrace.broker;

import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.ThreadScheduler;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.credentials.CertificateExpiry;
import io.millrace.broker.credentials.PeerCredentials;
import io.millrace.broker.credentials.ServerTls;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskLane;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.time.ClockFile;
import io.millrace.broker.time.ClusterClock;
import io.millrace.pools.RaftPools;
import io.millrace.protocol.batch.BatchPermit;
import io.millrace.protocol.message.ReachedLimit;
import io.netty.util.Timer;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The configuration, storage and threads that all layers of a broker share. */
final class BrokerContext {

  private static final int MAX_TIMER_TICK_MILLIS = 200;

  final BrokerConfig config;
  final PeerCredentials credentials;

  /** Null unless clients use TLS. */
  final @Nullable ServerTls tls;

  final Disk disk;
  final DataDirectory directory;
  final LocalBroker self;
  final DiskSpace diskSpace;
  final BrokerExecutors executors;
  final NetworkFaults faults = new NetworkFaults();
  final ClusterClock clock = ClusterClock.ofSystem(faults::clockSkewMillis);
  final ClockFile clockFile;
  final EventLog events = new EventLog(clock::wallMillis);

  final MeterRegistry meters;

  /** The sources of the limits that the broker's status reports as reached. */
  final List<Supplier<Stream<ReachedLimit>>> reachedLimits = new CopyOnWriteArrayList<>();

  final List<Supplier<Optional<String>>> notices = new CopyOnWriteArrayList<>();

  /** A coarse timer for request deadlines. */
  final Timer timer;

  /** A precise timer for short, non-blocking tasks. */
  final ThreadScheduler scheduler;

  final DiskLane diskLane;

  /** Reads logs for clients. */
  final ExecutorService readPool;

  /** Runs bulk disk work, such as serving a resync. */
  final ExecutorService diskPool;

  /** Runs operator commands, which wait for other brokers. */
  final ExecutorService adminPool;

  /** Validates compressed batches. */
  final ExecutorService decompressionPool;

  BrokerContext(
      BrokerConfig config,
      PeerCredentials credentials,
      Disk disk,
      DataDirectory directory,
      FatalErrorHandler fatalErrorHandler,
      MeterRegistry meters)
      throws IOException {
    this.config = config;
    this.credentials = credentials;
    this.tls = ServerTls.load(config, Instant.ofEpochMilli(clock.wallMillis()));
    this.disk = disk;
    this.directory = directory;
    this.meters = meters;
    self = directory.identity();
    clockFile = new ClockFile(disk, directory.path(), clock);

    disk.createDirectory(directory.topics());
    long lowBytes = config.get(BrokerConfig.DISK_LOW_BYTES);
    DiskSpace.Limits limits =
        lowBytes == 0
            ? DiskSpace.Limits.forDiskOf(disk.totalBytes(directory.path()))
            : DiskSpace.Limits.withLow(lowBytes);
    diskSpace = new DiskSpace(disk, directory.path(), limits);
    diskSpace.check();

    executors = new BrokerExecutors(self.id(), fatalErrorHandler);
    // Keep the tick well below the leader lease, because it can delay heartbeat responses.
    int electionTimeoutMillis = config.get(BrokerConfig.RAFT_ELECTION_TIMEOUT_MILLIS);
    timer =
        executors.newTimer("timer", Math.min(MAX_TIMER_TICK_MILLIS, electionTimeoutMillis / 10));
    scheduler = new ThreadScheduler(executors, "cluster");
    diskLane = new DiskLane(scheduler, RaftPools.backgroundWrites());
    readPool = executors.newPool("readers", 4);
    diskPool = executors.newPool("disk", 2);
    adminPool = executors.newPool("admin", 8);
    int processors = Platform.current().processors();
    decompressionPool =
        executors.newPool(
            "decompress",
            Math.min(BatchPermit.countFor(Platform.current().maxHeapBytes()), processors));
  }

  void stopThreads() {
    readPool.shutdownNow();
    diskPool.shutdownNow();
    adminPool.shutdownNow();
    decompressionPool.shutdownNow();
    scheduler.close();
    timer.stop();
  }

  /** Returns the certificates in use for clients and peers, with the first to expire first. */
  List<CertificateExpiry> certificates() {
    List<CertificateExpiry> all = new ArrayList<>();
    if (tls != null) {
      all.addAll(tls.expiries());
    }
    if (credentials.tls() != null) {
      all.addAll(credentials.tls().expiries());
    }
    return all.stream().distinct().sorted(Comparator.comparing(CertificateExpiry::time)).toList();
  }
}
