package io.millrace.broker.raft.election;

import static io.millrace.broker.raft.election.ElectionPolicy.NO_BROKER;

import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Passes failures, starts and the time to the {@link ElectionPolicy} of each replica on a broker.
 * If many groups need a leader at once, it lines up their elections.
 *
 * <p>Thread-safe and non-blocking. The work runs on the scheduler, because it takes node locks.
 */
public final class ElectionDriver implements AutoCloseable {

  /** The approximate cost of one election. */
  private static final int MILLIS_PER_GROUP = 2;

  private static final int TICK_MILLIS = 100;

  private static final Logger LOG = LoggerFactory.getLogger(ElectionDriver.class);

  private final Supplier<List<ElectionPolicy>> replicas;
  private final ScheduledExecutorService scheduler;
  private final LongSupplier nowMillis;
  private final Set<ElectionPolicy> ticking = new LinkedHashSet<>();

  /**
   * Takes ownership of the scheduler. It must have one thread, and discard tasks once shut down.
   */
  public ElectionDriver(
      Supplier<List<ElectionPolicy>> replicas,
      ScheduledExecutorService scheduler,
      LongSupplier nowMillis) {
    this.replicas = replicas;
    this.scheduler = scheduler;
    this.nowMillis = nowMillis;
  }

  /** Begins fast elections in the groups that the failed broker led, and in leaderless groups. */
  public void brokerDown(int broker) {
    scheduler.execute(() -> begin(needingLeader(broker), broker));
  }

  /** Begins fast elections in leaderless groups, which may have a quorum again. */
  public void brokerUp(int broker) {
    scheduler.execute(
        () -> {
          ticking.forEach(replica -> replica.brokerReturned(broker, nowMillis.getAsLong()));
          begin(needingLeader(NO_BROKER), NO_BROKER);
        });
  }

  /** Lets a replica that has just started campaign early if no leader contacts it. */
  public void started(ElectionPolicy replica) {
    scheduler.execute(() -> begin(List.of(replica), NO_BROKER));
  }

  private List<ElectionPolicy> needingLeader(int failedBroker) {
    // Use the same order on every broker, so that the replicas of a group time out together.
    List<ElectionPolicy> found =
        replicas.get().stream()
            .filter(replica -> replica.needsLeader(failedBroker))
            .sorted(Comparator.comparing(ElectionPolicy::group))
            .toList();
    if (!found.isEmpty()) {
      LOG.info("Starting fast elections in {} leaderless Raft groups", found.size());
    }
    return found;
  }

  private void begin(List<ElectionPolicy> affected, int failedBroker) {
    boolean tickIsScheduled = !ticking.isEmpty();
    long now = nowMillis.getAsLong();
    int ahead = (int) ticking.stream().filter(ElectionPolicy::hasFastTimer).count();
    for (ElectionPolicy replica : affected) {
      replica.beginFastElection(failedBroker, ahead++ * MILLIS_PER_GROUP, now);
      ticking.add(replica);
    }
    if (!tickIsScheduled) {
      scheduleTick();
    }
  }

  private void tick() {
    long now = nowMillis.getAsLong();
    ticking.removeIf(replica -> !replica.tick(now));
    scheduleTick();
  }

  private void scheduleTick() {
    if (!ticking.isEmpty()) {
      scheduler.schedule(this::tick, TICK_MILLIS, TimeUnit.MILLISECONDS);
    }
  }

  @Override
  public void close() {
    scheduler.shutdownNow();
  }
}
