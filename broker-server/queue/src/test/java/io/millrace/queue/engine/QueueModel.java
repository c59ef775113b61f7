package io.millrace.queue.engine;

import io.millrace.protocol.message.QueueAction;
import io.millrace.protocol.message.QueueRecordState;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.protocol.message.SettleAction;
import io.millrace.queue.message.Disposition;
import java.util.ArrayList;
import java.util.List;

/**
 * The specification of a queue. It keeps every record in a list and derives states by brute force.
 */
final class QueueModel {

  static final class Job {
    long offset;
    long appendedAt;
    String key;
    String messageId;
    boolean matches;
    long expiresAt;

    /** The end of the current delay or lease. */
    long until;

    long lease;
    int attempts;
    int uncounted;
    boolean delivered;
    boolean isolated;
    boolean dead;
    boolean blocking;
    Disposition finished;
  }

  final List<Job> jobs = new ArrayList<>();
  long now = 1_000_000;

  QueueSettings settings;
  private int start;

  QueueModel(QueueSettings settings) {
    this.settings = settings;
  }

  void add(Job job) {
    long window = settings.getDedupWindowMillis();
    if (!job.matches) {
      job.finished = Disposition.FILTERED;
    } else if (window > 0
        && jobs.stream()
            .skip(start)
            .anyMatch(
                other ->
                    other.matches
                        && other.finished != Disposition.DUPLICATE
                        && other.messageId.equals(job.messageId)
                        && now - other.appendedAt < window + 1000)) {
      job.finished = Disposition.DUPLICATE;
    }
    jobs.add(job);
  }

  void runTimers() {
    for (Job job : jobs) {
      if (stateOf(job) == QueueRecordState.RECORD_IN_FLIGHT && job.until <= now) {
        job.uncounted += job.isolated ? 0 : 1;
        endLease(job, 0, job.isolated && job.attempts >= settings.getMaxAttempts());
      }
      QueueRecordState state = stateOf(job);
      if (job.expiresAt <= now
          && (state == QueueRecordState.RECORD_READY || state == QueueRecordState.RECORD_DELAYED)) {
        job.dead = settings.getDeadLetterExpired();
        job.finished = job.dead ? null : Disposition.EXPIRED;
      }
    }
  }

  void settle(Job job, SettleAction action, long millis) {
    switch (action) {
      case SETTLE_ACK -> job.finished = Disposition.ACKED;
      case SETTLE_RETRY ->
          endLease(job, millis, job.attempts - job.uncounted >= settings.getMaxAttempts());
      case SETTLE_REJECT -> endLease(job, 0, true);
      case SETTLE_EXTEND -> job.until = now + millis;
      case SETTLE_ISOLATE -> {
        job.until = now + millis;
        job.isolated = true;
      }
      case SETTLE_ABANDON -> {
        job.attempts -= job.isolated ? 0 : 1;
        endLease(job, 0, job.isolated && job.attempts >= settings.getMaxAttempts());
      }
      default -> {
        job.attempts--;
        endLease(job, millis, false);
      }
    }
  }

  private void endLease(Job job, long delay, boolean failed) {
    job.lease = 0;
    job.isolated = false;
    job.until = now + delay;
    job.blocking = failed && settings.getBlockKeyOnFailure();
    job.dead = failed && !job.blocking;
  }

  boolean allows(Job job, QueueAction action) {
    return job.finished == null
        && job.lease == 0
        && !job.dead
        && (job.delivered || action == QueueAction.ACTION_CANCEL);
  }

  void resolve(Job job, QueueAction action) {
    job.blocking = false;
    switch (action) {
      case ACTION_CANCEL -> job.finished = Disposition.PURGED;
      case ACTION_SKIP -> job.dead = true;
      default -> {
        job.attempts = 0;
        job.uncounted = 0;
        job.until = 0;
      }
    }
  }

  void purge() {
    for (Job job : jobs) {
      if (job.finished == null) {
        job.finished = Disposition.PURGED;
        start = jobs.size();
      }
    }
  }

  QueueRecordState stateOf(Job job) {
    if (job.finished != null) {
      return QueueRecordState.RECORD_FINISHED;
    } else if (job.lease != 0) {
      return QueueRecordState.RECORD_IN_FLIGHT;
    } else if (job.dead || job.blocking) {
      return QueueRecordState.RECORD_DEAD;
    } else if (settings.getOrdered()
        && job.key != null
        && jobs.stream()
            .limit(job.offset)
            .anyMatch(other -> other.finished == null && job.key.equals(other.key))) {
      return QueueRecordState.RECORD_BLOCKED;
    }
    return job.until > now ? QueueRecordState.RECORD_DELAYED : QueueRecordState.RECORD_READY;
  }

  List<Job> inState(QueueRecordState state) {
    return jobs.stream().filter(job -> stateOf(job) == state).toList();
  }

  long count(Disposition disposition) {
    return jobs.stream().filter(job -> job.finished == disposition).count();
  }
}
