package io.millrace.client.internal.group;

import io.millrace.client.consumer.PausedKey;
import io.millrace.client.internal.util.Ticks;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Keys of which nothing is handled, and why.
 *
 * <p>A record of a paused key is parked: it uses no credit, so other keys go on, and it stays open
 * in its partition, so it is never committed. How many can be parked is bounded by the gaps that a
 * commit can hold.
 *
 * <p>A pause that a failure brought ends with the partition it came from: the next owner tries
 * again. One that the application asked for stays.
 *
 * <p>Threads: guarded by the consumer's lock.
 */
final class PausedKeys {

  /**
   * @param cause the partition of the record whose failure did it; null = the application
   */
  private record Pause(
      String topic,
      byte[] key,
      Owned cause,
      long offset,
      long sinceNanos,
      String reason,
      boolean quarantine) {}

  private final KeyQueues<Task> lanes;
  private final Map<OrderingKey, Pause> pauses = new LinkedHashMap<>();

  PausedKeys(KeyQueues<Task> lanes) {
    this.lanes = lanes;
  }

  /** The application does not want it handled. */
  void pause(String topic, byte[] key) {
    OrderingKey lane = new OrderingKey(topic, key);
    put(lane, new Pause(topic, key, null, -1, Ticks.now(), "by the application", false));
  }

  /** It failed for good. */
  void pause(Task task, String reason) {
    put(task.lane, because(task, reason, false));
  }

  private void put(OrderingKey lane, Pause pause) {
    pauses.putIfAbsent(lane, pause);
    lanes.pause(lane);
    for (Task task : lanes.items(lane)) {
      if (!task.out) {
        park(task);
      }
    }
  }

  private static Pause because(Task task, String reason, boolean quarantine) {
    return new Pause(
        task.owned.baseTopic,
        task.record.key(),
        task.owned,
        task.record.offset(),
        Ticks.now(),
        reason,
        quarantine);
  }

  /** From now on records of this key go to the dead-letter topic unhandled. */
  void quarantine(Task task, String reason) {
    pauses.putIfAbsent(task.lane, because(task, reason, true));
  }

  boolean isQuarantined(OrderingKey lane) {
    Pause pause = pauses.get(lane);
    return pause != null && pause.quarantine();
  }

  /** Why its records are not handled. */
  String reason(OrderingKey lane) {
    Pause pause = pauses.get(lane);
    return pause == null ? "" : "offset " + pause.offset() + " failed: " + pause.reason();
  }

  /** Gives its credit back while it waits. */
  void park(Task task) {
    if (!task.parked && !task.over) {
      task.parked = true;
      task.part.release(1, 0);
    }
  }

  boolean resume(String topic, byte[] key) {
    boolean any = false;
    for (Map.Entry<OrderingKey, Pause> each : new ArrayList<>(pauses.entrySet())) {
      Pause pause = each.getValue();
      if (pause.topic().equals(topic) && Arrays.equals(pause.key(), key)) {
        any = true;
        resume(each.getKey());
      }
    }
    return any;
  }

  private void resume(OrderingKey lane) {
    pauses.remove(lane);
    for (Task task : lanes.items(lane)) {
      task.tries = 0;
    }
    lanes.resume(lane);
  }

  /** The partition is in other hands, or begins anew. */
  void forget(Owned owned) {
    for (Map.Entry<OrderingKey, Pause> each : new ArrayList<>(pauses.entrySet())) {
      if (each.getValue().cause() == owned) {
        resume(each.getKey());
      }
    }
  }

  List<PausedKey> list() {
    List<PausedKey> list = new ArrayList<>();
    long now = Ticks.now();
    pauses.forEach(
        (lane, pause) -> {
          List<Task> waiting = lanes.items(lane);
          Task first = waiting.isEmpty() ? null : waiting.get(0);
          list.add(
              new PausedKey(
                  pause.topic(),
                  pause.key(),
                  first == null ? -1 : first.record.partition(),
                  first == null ? pause.offset() : first.record.offset(),
                  waiting.size(),
                  TimeUnit.NANOSECONDS.toMillis(now - pause.sinceNanos()),
                  pause.reason(),
                  pause.quarantine()));
        });
    return list;
  }

  void addTo(MemberNotes notes) {
    long now = Ticks.now();
    pauses.forEach(
        (lane, pause) -> {
          List<Task> waiting = lanes.items(lane);
          if (!waiting.isEmpty()) {
            notes.ofRecord(
                waiting.get(0),
                now - pause.sinceNanos(),
                (pause.quarantine() ? "key in quarantine: " : "key paused: ") + pause.reason());
          }
        });
  }
}
