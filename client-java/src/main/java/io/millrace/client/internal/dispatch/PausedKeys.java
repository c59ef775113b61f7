package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.PausedKey;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.MemberNotes;
import io.millrace.client.internal.util.Ticks;
import java.time.Duration;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Tracks paused and quarantined keys.
 *
 * <p>The records of a paused key are parked: they stay uncommitted but use no credit, so other keys
 * continue. A pause caused by a failure ends when its partition is revoked, and the next owner
 * retries the record. A pause requested by the application lasts until it is resumed.
 *
 * <p>Guarded by the session lock.
 */
final class PausedKeys {

  private static final int MAX_PRINTED_KEY_BYTES = 64;

  /**
   * @param source the partition of the failed record, or null if the application paused the key
   */
  private record Pause(
      String topic,
      byte[] key,
      AssignedPartition source,
      long offset,
      long sinceNanos,
      String reason,
      boolean quarantine) {}

  private final KeyQueues<Task> queues;
  private final Map<OrderingKey, Pause> pauses = new LinkedHashMap<>();

  PausedKeys(KeyQueues<Task> queues) {
    this.queues = queues;
  }

  void pause(String topic, byte[] key) {
    pause(
        new OrderingKey(topic, key),
        new Pause(topic, key, null, -1, Ticks.now(), "by the application", false));
  }

  void pause(Task failed, String reason) {
    pause(failed.key, causedBy(failed, reason, false));
  }

  private void pause(OrderingKey key, Pause pause) {
    pauses.putIfAbsent(key, pause);
    queues.pause(key);
    for (Task task : queues.items(key)) {
      if (!task.inFlight) {
        task.pending.park();
      }
    }
  }

  void quarantine(Task failed, String reason) {
    pauses.putIfAbsent(failed.key, causedBy(failed, reason, true));
  }

  private static Pause causedBy(Task task, String reason, boolean quarantine) {
    return new Pause(
        task.partition().originTopic(),
        task.record().key(),
        task.partition(),
        task.record().offset(),
        Ticks.now(),
        reason,
        quarantine);
  }

  boolean isQuarantined(OrderingKey key) {
    Pause pause = pauses.get(key);
    return pause != null && pause.quarantine();
  }

  /** Describes the failure that quarantined a key. */
  String reason(OrderingKey key) {
    Pause pause = pauses.get(key);
    return "offset " + pause.offset() + " failed: " + pause.reason();
  }

  boolean resume(String topic, byte[] key) {
    return resumeIf(pause -> pause.topic().equals(topic) && Arrays.equals(pause.key(), key));
  }

  void resumeFailedKeysOf(AssignedPartition partition) {
    resumeIf(pause -> pause.source() == partition);
  }

  private boolean resumeIf(Predicate<Pause> filter) {
    List<OrderingKey> keys =
        pauses.keySet().stream().filter(key -> filter.test(pauses.get(key))).toList();
    for (OrderingKey key : keys) {
      pauses.remove(key);
      queues.items(key).forEach(task -> task.failures = 0);
      queues.resume(key);
    }
    return !keys.isEmpty();
  }

  List<PausedKey> list() {
    return pauses.keySet().stream().map(this::describe).toList();
  }

  private PausedKey describe(OrderingKey key) {
    Pause pause = pauses.get(key);
    List<Task> waiting = queues.items(key);
    return new PausedKey(
        pause.topic(),
        pause.key(),
        waiting.isEmpty() ? -1 : waiting.get(0).record().partition(),
        waiting.isEmpty() ? pause.offset() : waiting.get(0).record().offset(),
        waiting.size(),
        Duration.ofNanos(Ticks.now() - pause.sinceNanos()),
        pause.reason(),
        pause.quarantine());
  }

  void addNotes(MemberNotes notes) {
    pauses.forEach(
        (key, pause) -> {
          List<Task> waiting = queues.items(key);
          if (!waiting.isEmpty()) {
            String state = pause.quarantine() ? "key quarantined: " : "key paused: ";
            notes.add(waiting.get(0).pending, pause.sinceNanos(), state + pause.reason());
          }
        });
  }

  void addHealth(List<String> lines) {
    for (PausedKey paused : list()) {
      String key = paused.key() == null ? "null" : printable(paused.key());
      String state = paused.quarantined() ? "quarantined" : "paused";
      String position = paused.offset() < 0 ? "" : " at offset " + paused.offset();
      lines.add(
          "key %s of %s is %s%s, %d records waiting (%s)"
              .formatted(key, paused.topic(), state, position, paused.records(), paused.reason()));
    }
  }

  private static String printable(byte[] key) {
    StringBuilder text = new StringBuilder("'");
    for (int i = 0; i < Math.min(key.length, MAX_PRINTED_KEY_BYTES); i++) {
      boolean ascii = key[i] >= ' ' && key[i] <= '~';
      text.append(ascii ? Character.toString(key[i]) : String.format("\\x%02x", key[i]));
    }
    return text.append(key.length > MAX_PRINTED_KEY_BYTES ? "...'" : "'").toString();
  }
}
