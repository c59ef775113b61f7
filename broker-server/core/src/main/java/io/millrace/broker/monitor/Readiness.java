package io.millrace.broker.monitor;

import io.millrace.broker.io.DiskSpace;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.BooleanSupplier;

/** Decides whether this broker can serve clients. Thread-safe, and does no I/O. */
public final class Readiness {

  private final BooleanSupplier replicasOpen;
  private final BooleanSupplier caughtUp;
  private final BooleanSupplier hasMetadataLeader;
  private final BooleanSupplier isRejected;
  private final BooleanSupplier diskHangs;
  private final DiskSpace diskSpace;
  private final Map<String, BooleanSupplier> startupWork = new ConcurrentSkipListMap<>();
  private volatile boolean started;
  private volatile boolean shuttingDown;

  /**
   * Creates the check.
   *
   * @param replicasOpen whether the broker knows the time, has loaded the metadata and opened its
   *     replicas
   * @param caughtUp see {@link CatchUp}
   * @param isRejected whether a handshake with a peer fails its checks
   */
  public Readiness(
      BooleanSupplier replicasOpen,
      BooleanSupplier caughtUp,
      BooleanSupplier hasMetadataLeader,
      BooleanSupplier isRejected,
      BooleanSupplier diskHangs,
      DiskSpace diskSpace) {
    this.replicasOpen = replicasOpen;
    this.caughtUp = caughtUp;
    this.hasMetadataLeader = hasMetadataLeader;
    this.isRejected = isRejected;
    this.diskHangs = diskHangs;
    this.diskSpace = diskSpace;
  }

  /**
   * Returns the reasons why the broker is not ready, or an empty list if it is. Anyone can read
   * them without a login, so they contain no names or numbers.
   */
  public List<String> problems() {
    List<String> problems = new ArrayList<>();
    // Checked only until it first holds, so that creating a topic does not make a broker unready.
    if (!started) {
      if (!replicasOpen.getAsBoolean()) {
        problems.add("the broker is starting");
      } else if (!caughtUp.getAsBoolean()) {
        problems.add("replicas are catching up (see cluster status)");
      } else {
        startupWork.forEach(
            (problem, isPending) -> {
              if (isPending.getAsBoolean()) {
                problems.add(problem);
              }
            });
        if (problems.isEmpty()) {
          started = true;
        }
      }
    }
    if (shuttingDown) {
      problems.add("the broker is shutting down");
    }
    if (!hasMetadataLeader.getAsBoolean()) {
      problems.add("no contact with a metadata quorum");
      if (isRejected.getAsBoolean()) {
        problems.add("the handshake with another broker is rejected (see the log)");
      }
    }
    if (diskSpace.level() != DiskSpace.Level.NORMAL) {
      problems.add("the disk is full (see disk.low.bytes)");
    }
    if (diskHangs.getAsBoolean()) {
      problems.add("the disk does not respond");
    }
    return problems;
  }

  /**
   * Keeps a starting broker unready until a module has done some work.
   *
   * @param problem the reason to report meanwhile, without names or numbers
   * @param isPending must be thread-safe and must not block
   */
  public void waitAtStartup(String problem, BooleanSupplier isPending) {
    startupWork.put(problem, isPending);
  }

  public void beginShutdown() {
    shuttingDown = true;
  }
}
