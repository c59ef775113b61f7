package io.millrace.client.internal.engine;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.internal.util.Ticks;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The handler calls that one worker makes for a record or a batch. A single record takes one call.
 *
 * <p>A batch that fails permanently is split in halves, which run in order. After an unknown
 * failure or an unavailable dependency, the cause may affect one record or all. Splitting for a
 * rate limit would turn one refused call into a thousand. So one record runs alone first, as a
 * <em>probe</em>:
 *
 * <pre>
 * a2 is bad                                   the database is down
 *
 * a1 a2 b1 a3 c1    fails                     a1 a2 b1 a3 c1    fails
 *       b1          the probe succeeds              b1          the probe fails,
 * a1 a2             fails                                       so all five wait
 * a1                the probe succeeds
 *    a2             fails alone, and waits
 *             c1    succeeds; a3 is left out, because it must wait for a2
 * </pre>
 *
 * <p>The worker alternates between {@link #nextCall} and reporting the result. It may also skip the
 * report, which leaves the records without an outcome. Guarded by the session lock.
 *
 * @param <T> how the source tracks a record
 */
final class Attempt<T extends HeldRecord> {

  final List<T> records;

  private final Engine<T> engine;
  private long startedNanos = Ticks.NEVER;

  /** The parts that have no result yet, in order. The first one is the current call. */
  private final Deque<List<T>> parts = new ArrayDeque<>(1);

  /** The keys whose remaining records have left the batch, to wait behind one that has failed. */
  private final Set<Object> stoppedKeys = new HashSet<>();

  /** Whether the first part is a probe. The second is then the rest of its batch. */
  private boolean probing;

  private boolean awaitingResult;

  Attempt(Engine<T> engine, List<T> records) {
    this.engine = engine;
    this.records = records;
    parts.add(records);
  }

  /** Returns the records of the next call. If there are none, the attempt has ended. */
  List<T> nextCall() {
    if (awaitingResult) {
      engine.callEnded(parts.getFirst().get(0));
    }
    while (!awaitingResult && !parts.isEmpty()) {
      List<T> part = withoutStoppedKeys(parts.pop());
      if (!part.isEmpty()) {
        parts.push(part);
        if (!engine.mayStart() || !mayRun(part)) {
          break;
        }
        awaitingResult = true;
        engine.callStarted(part);
        startedNanos = Math.min(startedNanos, part.get(0).startedNanos);
        return part;
      }
    }
    parts.forEach(part -> engine.source.release(stopKeys(part)));
    engine.source.workerFinished(records, Math.max(0, engine.clock.getAsLong() - startedNanos));
    return List.of();
  }

  boolean mayRun(List<T> part) {
    for (T record : part) {
      if (!engine.source.mayRun(record)) {
        return false;
      }
    }
    return true;
  }

  void succeeded() {
    finish(endCall());
    if (probing) {
      probing = false;
      split(parts.pop());
    }
  }

  /** Reports a failure of the whole call. */
  void failed(Failure failure) {
    List<T> call = endCall();
    FailureKind kind = failure.kind();
    engine.callFailed(kind == FailureKind.UNAVAILABLE);
    boolean mayAffectAll = kind == FailureKind.UNKNOWN || kind == FailureKind.UNAVAILABLE;
    boolean wasProbe = probing;
    probing = false;
    if (call.size() == 1 || kind == FailureKind.POSTPONED) {
      Map<T, Failure> failures = new LinkedHashMap<>();
      stopKeys(call).forEach(record -> failures.put(record, failure));
      engine.failed(
          failure, failures, wasProbe && mayAffectAll ? stopKeys(parts.pop()) : List.of());
    } else if (!mayAffectAll) {
      split(call);
    } else if (kind == FailureKind.UNAVAILABLE
        && failure.retryAfterNanos() > 0
        && !call.get(0).isRetry()) {
      // Only a batch that is refused again is probed, because the probe runs before the pause.
      engine.failed(failure, Map.of(), stopKeys(call));
    } else {
      engine.log.warn(
          "failed to process a batch of " + call.size() + " records; trying one of them alone",
          failure.cause());
      probe(call);
    }
  }

  /** Reports that the handler has named the records that failed, and has done the others. */
  void failed(Map<T, Failure> named) {
    if (parts.getFirst().size() == 1) {
      failed(named.values().iterator().next()); // This may be a probe.
      return;
    }
    List<T> done = new ArrayList<>();
    Map<FailureKind, Map<T, Failure>> byKind = new LinkedHashMap<>();
    for (T record : endCall()) {
      Failure failure = named.get(record);
      if (failure == null && !stoppedKeys.contains(record.orderingKey)) {
        done.add(record);
      } else if (failure != null && stoppedKeys.add(record.orderingKey)) {
        byKind.computeIfAbsent(failure.kind(), kind -> new LinkedHashMap<>()).put(record, failure);
      }
    }
    if (done.isEmpty()) {
      engine.callFailed(byKind.keySet().equals(Set.of(FailureKind.UNAVAILABLE)));
    } else {
      finish(done);
    }
    for (Map<T, Failure> failures : byKind.values()) {
      engine.failed(failures.values().iterator().next(), failures, List.of());
    }
  }

  private List<T> endCall() {
    awaitingResult = false;
    engine.callEnded(parts.getFirst().get(0));
    return parts.pop();
  }

  private void finish(List<T> done) {
    engine.succeeded(done);
    engine.source.succeeded(done);
  }

  private void split(List<T> batch) {
    parts.push(batch.subList(batch.size() / 2, batch.size()));
    parts.push(batch.subList(0, batch.size() / 2));
  }

  /**
   * Chooses a record that is the first of its key, and has failed least often. The choice is
   * random, because bad records often come in runs.
   */
  private void probe(List<T> batch) {
    Set<Object> keys = new HashSet<>();
    List<T> heads = batch.stream().filter(record -> keys.add(record.orderingKey)).toList();
    int fewest = heads.stream().mapToInt(Attempt::suspicion).min().orElseThrow();
    List<T> candidates = heads.stream().filter(record -> suspicion(record) == fewest).toList();
    T probe = candidates.get(engine.random.nextInt(candidates.size()));
    parts.push(batch.stream().filter(record -> record != probe).toList());
    parts.push(List.of(probe));
    probing = true;
  }

  private static int suspicion(HeldRecord record) {
    return record.failures + (record.failedAlone ? 1 : 0);
  }

  private List<T> withoutStoppedKeys(List<T> part) {
    return stoppedKeys.isEmpty()
        ? part
        : part.stream().filter(record -> !stoppedKeys.contains(record.orderingKey)).toList();
  }

  /** Takes the keys of these records out of the batch, and returns the first record of each. */
  private List<T> stopKeys(List<T> part) {
    return part.stream().filter(record -> stoppedKeys.add(record.orderingKey)).toList();
  }
}
