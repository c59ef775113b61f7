package io.millrace.journal;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.pools.RaftPools;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.ExecutorService;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Puts a {@link Journal} between a broker's logs and its disk. */
public final class JournalExtension implements Extension {

  static final ConfigKey<Boolean> ENABLED =
      new ConfigKey<>(
          "journal.enabled",
          ConfigKey::parseBoolean,
          config -> true,
          "Whether small appends to different partitions share one fsync, in a journal of up to 32"
              + " MiB. They are equally durable without it. Default: true.");

  private static final long MIN_BYTES = 16 << 10;

  /** The file system combines concurrent fsyncs. */
  private static final int SYNC_THREADS = 16;

  private static final Logger LOG = LoggerFactory.getLogger(JournalExtension.class);

  @SuppressWarnings("NullAway.Init") // Set by wrapDisk.
  private Journal journal;

  private @Nullable ExecutorService background;
  private @Nullable ExecutorService syncPool;

  @Override
  public String name() {
    return "millrace-journal";
  }

  @Override
  public List<ConfigKey<?>> settings() {
    return List.of(ENABLED);
  }

  @Override
  public Disk wrapDisk(Disk disk, Path dataDir) {
    journal = new Journal(disk, dataDir, sync -> requireNonNull(syncPool).execute(sync));
    return new JournaledDisk(disk, dataDir, journal);
  }

  /** Replays even if the journal is disabled, because the previous process may have used it. */
  @Override
  public void install(BrokerServices broker) throws IOException {
    syncPool = broker.executors().newPool("journal-sync", SYNC_THREADS);
    journal.recover(broker::reportLostAcks);
    if (broker.config().get(ENABLED)) {
      background = broker.executors().newBackgroundScheduler("journal", 1);
      // A commit waits for its turn among Raft's tasks, so that the appends before it can join.
      journal.start(
          () -> sizeFor(broker.diskSpace()), RaftPools.newPool(1), background, broker.diskLane());
    }
  }

  /** Takes half as much as the disk's reserve, so that releasing that makes room for a replay. */
  private static long sizeFor(DiskSpace space) {
    long bytes = space.limits().reserveBytes() / 2;
    return bytes >= MIN_BYTES && space.freeBytes() > 2 * space.limits().lowBytes() ? bytes : 0;
  }

  @Override
  public void close() {
    if (background != null) {
      background.shutdown();
    }
    try {
      journal.close();
    } catch (IOException e) {
      LOG.error("Failed to flush the journal; the next start will replay it: {}", e.toString());
    }
    if (syncPool != null) {
      syncPool.shutdown();
    }
  }
}
