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
  private static final int SCAN_MILLIS = 3000;

  private final Supplier<List<ElectionPolicy>> replicas;
  private final ScheduledExecutorService scheduler;
  private final LongSupplier nowMillis;
  private final Set<ElectionPolicy> ticking = new LinkedHashSet<>();
  private final ElectionWave wave = new ElectionWave();

  /** The replicas that knew no leader at the last scan. */
  private Set<ElectionPolicy> leaderless = Set.of();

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
    scheduler.scheduleWithFixedDelay(this::scan, SCAN_MILLIS, SCAN_MILLIS, TimeUnit.MILLISECONDS);
  }

  /** Begins fast elections in the groups that the failed broker led, and in leaderless groups. */
  public void brokerDown(int broker) {
    scheduler.execute(
        () -> begin(needingLeader(broker), broker, "broker " + broker + " went down"));
  }

  /** Begins fast elections in leaderless groups, which may have a quorum again. */
  public void brokerUp(int broker) {
    scheduler.execute(
        () -> {
          ticking.forEach(replica -> replica.brokerReturned(broker, nowMillis.getAsLong()));
          begin(needingLeader(NO_BROKER), NO_BROKER, "broker " + broker + " came up");
        });
  }

  /** Lets a replica that has just started campaign early if no leader contacts it. */
  public void started(ElectionPolicy replica) {
    scheduler.execute(() -> begin(List.of(replica), NO_BROKER, "replicas started"));
  }

  private List<ElectionPolicy> needingLeader(int failedBroker) {
    // Use the same order on every broker, so that the replicas of a group time out together.
    return replicas.get().stream()
        .filter(replica -> replica.needsLeader(failedBroker))
        .sorted(Comparator.comparing(ElectionPolicy::group))
        .toList();
  }

  private void begin(List<ElectionPolicy> affected, int failedBroker, String cause) {
    if (affected.isEmpty()) {
      return;
    }
    long now = nowMillis.getAsLong();
    addToWave(affected, cause);
    int ahead = (int) ticking.stream().filter(ElectionPolicy::hasFastTimer).count();
    for (ElectionPolicy replica : affected) {
      replica.beginFastElection(failedBroker, ahead++ * MILLIS_PER_GROUP, now);
      ticking.add(replica);
    }
  }

  private void addToWave(List<ElectionPolicy> affected, String cause) {
    boolean tickIsScheduled = needsTicks();
    wave.add(affected, cause, nowMillis.getAsLong());
    if (!tickIsScheduled) {
      scheduleTick();
    }
  }

  /** Adds the elections that no broker's failure has caused to the wave, unless they are short. */
  private void scan() {
    List<ElectionPolicy> found = needingLeader(NO_BROKER);
    List<ElectionPolicy> lasting =
        found.stream().filter(each -> leaderless.contains(each) && !wave.contains(each)).toList();
    leaderless = Set.copyOf(found);
    if (!lasting.isEmpty()) {
      addToWave(lasting, "leaders fell silent or stepped down");
    }
  }

  private void tick() {
    long now = nowMillis.getAsLong();
    ticking.removeIf(replica -> !replica.tick(now));
    wave.tick(now);
    scheduleTick();
  }

  private boolean needsTicks() {
    return !ticking.isEmpty() || wave.isOpen();
  }

  private void scheduleTick() {
    if (needsTicks()) {
      scheduler.schedule(this::tick, TICK_MILLIS, TimeUnit.MILLISECONDS);
    }
  }

  @Override
  public void close() {
    scheduler.shutdownNow();
  }
}
