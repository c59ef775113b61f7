package io.millrace.broker.replica;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.protocol.message.ElectionStep;
import io.millrace.protocol.message.ElectionStep.Kind;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Remembers what a replica did in its latest elections, so that the console can show it. Raft never
 * reads it. Thread-safe, and {@link #add} may be called under the node lock.
 */
public final class ElectionHistory {

  static final int MAX_STEPS = 32;

  @GuardedBy("this")
  private final Deque<ElectionStep> steps = new ArrayDeque<>();

  private final LongSupplier wallMillis;

  ElectionHistory(LongSupplier wallMillis) {
    this.wallMillis = wallMillis;
  }

  /**
   * Adds a step, unless it has already happened since the leader last changed. A replica that gets
   * no pre-votes asks for them forever, which would evict the steps that explain why.
   */
  public synchronized void add(Kind kind, long term, int peer, @Nullable String reason) {
    var step = ElectionStep.newBuilder().setKind(kind).setTerm(term).setPeer(peer);
    step.setReason(Objects.requireNonNullElse(reason, ""));
    for (ElectionStep earlier : steps) {
      if (earlier.equals(step.setTimeMillis(earlier.getTimeMillis()).build())) {
        return;
      } else if (earlier.getKind().compareTo(Kind.STARTED_FOLLOWING) >= 0) {
        break;
      }
    }
    steps.addFirst(step.setTimeMillis(wallMillis.getAsLong()).build());
    if (steps.size() > MAX_STEPS) {
      steps.removeLast();
    }
  }

  /** Returns the steps, newest first. */
  public synchronized List<ElectionStep> steps() {
    return List.copyOf(steps);
  }
}
