package io.millrace.broker.replica.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.inspect.CorruptRange;
import io.millrace.broker.log.inspect.SegmentReport;
import io.millrace.broker.log.inspect.SegmentVerifier;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.raft.RaftSettings;
import io.millrace.broker.raft.Replica;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads every log of a broker from begin to end, slowly, again and again: a disk loses bits in what
 * nobody reads, and they can be had from another replica only as long as that one is whole.
 *
 * <p>A replica whose log is damaged stops, and is refilled from the first damaged segment on.
 *
 * <p>Owns: one daemon thread. What the page cache holds is read from there, so a bit that the disk
 * lost may be found only later.
 */
public final class Scrubber implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(Scrubber.class);

  private final Disk disk;
  private final Supplier<Collection<Replica>> running;
  private final RaftSettings settings;
  private final RateThrottler pacer;
  private final LongAdder checked = new LongAdder();
  private final LongAdder damaged = new LongAdder();
  private final Thread thread;
  private volatile boolean closed;

  /**
   * @param running the replicas whose logs are open now
   */
  public Scrubber(
      int brokerId, Disk disk, Supplier<Collection<Replica>> running, RaftSettings settings) {
    this.disk = disk;
    this.running = running;
    this.settings = settings;
    this.pacer = RateThrottler.ofSystem(settings.scrubBytesPerSecond());
    thread = new Thread(this::run, "scrub-" + brokerId);
    thread.setDaemon(true);
    thread.start();
  }

  /** Bytes that were read and found good or bad. */
  public long checkedBytes() {
    return checked.sum();
  }

  /** Segments in which damage was found. */
  public long damagedSegments() {
    return damaged.sum();
  }

  private void run() {
    while (!closed) {
      try {
        Thread.sleep(settings.scrubIntervalMillis());
        for (Replica replica : running.get()) {
          scrub(replica);
        }
      } catch (InterruptedException e) {
        return; // Only close interrupts, and only while nothing is read.
      } catch (RuntimeException | Error e) {
        LOG.error("scrubbing failed and goes on with the next pass", e);
      }
    }
  }

  private void scrub(Replica replica) {
    for (Path segment : replica.log().segmentFiles()) {
      RuntimeException problem = closed ? null : problemOf(replica, segment);
      if (problem != null) {
        damaged.increment();
        replica.storageFailed(problem);
        return;
      }
    }
  }

  /** Null also if the segment has left the log, or cannot be looked at now. */
  private RuntimeException problemOf(Replica replica, Path segment) {
    try {
      CorruptRange bad = damageIn(replica, segment);
      // Once more: what is cut off or deleted in the middle of the reading looks like damage.
      return bad == null || damageIn(replica, segment) == null
          ? null
          : new CorruptLogException(segment, bad.index(), bad.reason());
    } catch (LogFormatException e) {
      return e;
    } catch (NoSuchFileException e) {
      return replica.log().corruptionIfMissing(segment);
    } catch (IOException e) {
      if (!closed) {
        LOG.warn("{}: the scrub cannot read {}: {}", replica.name(), segment, e.getMessage());
      }
      return null;
    }
  }

  /** The first bad place that was on the device before it was read; null = none. */
  private CorruptRange damageIn(Replica replica, Path segment) throws IOException {
    PartitionLog log = replica.log();
    long synced = log.recoveryPoint().index();
    SegmentReport report = SegmentVerifier.verify(disk, segment, this::beforeRead);
    checked.add(report.fileBytes());
    for (CorruptRange bad : report.corrupt()) {
      if (bad.index() <= Math.min(synced, log.recoveryPoint().index())
          && bad.index() >= log.firstIndex()) {
        return bad;
      }
    }
    return null;
  }

  private void beforeRead(int bytes) throws IOException {
    if (closed) {
      throw new IOException("the broker stops");
    }
    pacer.beforeRead(bytes);
  }

  @Override
  public void close() {
    closed = true;
    // Wakes it from a pause. A file it is just reading is its own, so nobody else loses it.
    thread.interrupt();
  }
}
