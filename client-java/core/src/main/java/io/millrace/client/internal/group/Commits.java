package io.millrace.client.internal.group;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.errors.CommitFailedException;
import io.millrace.client.errors.RequestFailedException;
import io.millrace.client.internal.group.AssignedPartition.State;
import io.millrace.client.internal.metadata.GroupFormats;
import io.millrace.client.internal.metadata.PartitionCall;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitResult;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Commits the progress of a member's partitions. Each partition has at most one commit in flight,
 * so its commits cannot be reordered. Commits are sent once per commit interval, or immediately
 * when something is waiting for them. Guarded by the session lock.
 */
final class Commits {

  private final GroupSession session;
  private final PartitionCall.Format<CommitPartition, ?, CommitResult> format;

  /** Partitions whose acknowledged records were lost since the application's last commit call. */
  private final Set<TopicPartition> unreportedLosses = new LinkedHashSet<>();

  private boolean flushScheduled;

  Commits(GroupSession session) {
    this.session = session;
    this.format = newFormat();
  }

  /** Returns a format whose calls share no request with those of other formats. */
  PartitionCall.Format<CommitPartition, ?, CommitResult> newFormat() {
    return GroupFormats.commit(session.config.group(), session.memberId);
  }

  /** Arranges for the partition's new progress to be committed. */
  void onProgress(AssignedPartition partition) {
    if (partition.isSeeking()) {
      session.fetcher().wakeup(); // The seek may have waited for this record.
    }
    Duration interval = session.config.commitInterval(session.partitions.size());
    if (partition.state == State.RELEASING || interval.isZero()) {
      flush();
    } else if (!flushScheduled) {
      flushScheduled = true;
      session.schedule(
          () -> {
            flushScheduled = false;
            flush();
          },
          interval.toNanos());
    }
  }

  void onProgressLost(AssignedPartition partition) {
    unreportedLosses.add(partition.name);
  }

  /** Commits all new progress now. A partition that cannot commit yet does so as soon as it can. */
  void flush() {
    flush(session.partitions.values());
    session.revocations.check();
  }

  private void flush(Collection<AssignedPartition> partitions) {
    List<CommitCall> calls = new ArrayList<>();
    for (AssignedPartition partition : partitions) {
      if (partition.predecessor != null && partition.predecessor.request == null) {
        partition.predecessor = null;
      }
      partition.commitDue =
          partition.request != null || partition.predecessor != null || partition.commitBackoff;
      if (partition.commitDue || !partition.isClaimed()) {
        continue;
      }
      // The final commit also releases the claim, so it is sent even without new progress.
      boolean release =
          partition.state == State.RELEASING
              && partition.pendingRecords == 0
              && !partition.awaitsNotice
              && !partition.isSeeking();
      if (release || partition.committedVersion != partition.progress().version()) {
        CommitCall call = new CommitCall(partition, Snapshot.of(partition, release), 0);
        partition.request = call;
        calls.add(call);
        if (partition.lastError().isEmpty()) {
          partition.waitingSinceNanos = Ticks.now();
        }
      }
    }
    if (!calls.isEmpty()) {
      session.lock.defer(() -> session.context.requests().submit(calls));
    }
  }

  /** Implements {@link GroupMember#commit}. Called without the lock. */
  void commitAndWait(long timeoutMillis) {
    Map<AssignedPartition, Long> versions = new HashMap<>();
    session.lock.run(
        () -> {
          for (AssignedPartition partition : session.partitions.values()) {
            if (partition.isClaimed()) {
              versions.put(partition, partition.progress().version());
            }
          }
          flush();
        });
    session.lock.run(() -> awaitVersions(versions, timeoutMillis));
  }

  private void awaitVersions(Map<AssignedPartition, Long> versions, long timeoutMillis) {
    Set<AssignedPartition> partitions = versions.keySet();
    Predicate<AssignedPartition> waiting =
        partition ->
            partition.isClaimed()
                && partition.committedVersion < requireNonNull(versions.get(partition));
    boolean finished = session.await(() -> partitions.stream().noneMatch(waiting), timeoutMillis);
    session.checkNotFailed();
    // A concurrent call may already have cleared these losses.
    partitions.stream().filter(p -> p.lost && p.hasUncommittedAcks()).forEach(this::onProgressLost);
    if (!unreportedLosses.isEmpty()) {
      CommitFailedException failure = new CommitFailedException(unreportedLosses);
      unreportedLosses.clear();
      throw failure;
    }
    if (!finished) {
      throw new RequestFailedException(
          Thread.currentThread().isInterrupted()
              ? ErrorCode.INTERRUPTED
              : ErrorCode.REQUEST_TIMEOUT,
          "the commit is still in progress: "
              + partitions.stream().filter(waiting).map(AssignedPartition::health).toList(),
          Outcome.UNKNOWN,
          null);
    }
  }

  /** A partition's progress at one version, and the commits that store it, one after the other. */
  private record Snapshot(
      ProcessedOffsets progress, long version, List<ProcessedOffsets> parts, boolean release) {
    static Snapshot of(AssignedPartition partition, boolean release) {
      ProcessedOffsets progress = partition.progress().current();
      // A leader that was short of memory has dropped ranges, so the final commit sends all again.
      ProcessedOffsets stored = release ? new ProcessedOffsets(0, List.of()) : partition.stored;
      return new Snapshot(
          progress, partition.progress().version(), progress.commitsAfter(stored), release);
    }
  }

  /** Commits one part of a snapshot. Only the first part can rewind, and only the last release. */
  private final class CommitCall extends SessionCall<CommitPartition, CommitResult> {
    private final Snapshot snapshot;
    private final int part;
    private final CommitPartition entry;

    CommitCall(AssignedPartition partition, Snapshot snapshot, int part) {
      super(format, session, partition);
      this.snapshot = snapshot;
      this.part = part;
      boolean rewind = partition.rewind || (snapshot.release && partition.rewindOnRelease);
      this.entry =
          partition
              .commitOf(snapshot.parts.get(part))
              .setRewind(rewind && part == 0)
              .setRelease(snapshot.release && isLast())
              .build();
    }

    private boolean isLast() {
      return part == snapshot.parts.size() - 1;
    }

    @Override
    protected CommitPartition entry(ByteString topicId) {
      return entry;
    }

    /**
     * A commit in flight must finish even after a seek. Otherwise it could arrive late and undo the
     * seek.
     */
    @Override
    protected boolean isWanted() {
      return session.lock.get(
          () -> {
            AssignedPartition current = session.partitions.get(target.name);
            return current == target || (current != null && current.predecessor == target);
          });
    }

    @Override
    void succeeded(CommitResult result) {
      if (!isLast()) {
        new CommitCall(target, snapshot, part + 1).submit();
        return;
      }
      target.rewind = false;
      target.stored = snapshot.progress;
      target.committedVersion = snapshot.version;
      session.onCommitted(target);
      if (entry.getRelease()) {
        session.onReleased(target);
      } else if (target.commitDue) {
        flush(List.of(target));
      }
    }

    @Override
    void rejected(MillraceException error) {
      if (snapshot.release) {
        session.lose(target, error.getMessage());
        return;
      }
      target.commitBackoff = true;
      session.schedule(
          () -> {
            target.commitBackoff = false;
            flush(List.of(target));
          },
          REJECTED_RETRY_NANOS);
    }
  }
}
