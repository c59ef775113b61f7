package io.millrace.client.internal.group;

import io.millrace.client.consumer.PausedKey;
import io.millrace.client.internal.group.Owned.State;
import io.millrace.client.internal.util.Ticks;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Says in lines what a consumer does, or why nothing arrives. Under the consumer's lock. */
final class ConsumerHealth {

  private ConsumerHealth() {}

  static String text(
      GroupSession core,
      PolicyLanes policy,
      HandlerPool poolOrNull,
      LateHandlers lateOrNull,
      boolean closed) {
    List<String> lines = new ArrayList<>();
    lines.add("group " + core.config.group() + ": " + member(core, lateOrNull, closed));
    long now = Ticks.now();
    circuit(policy.circuit(), poolOrNull != null, now, lines);
    if (!policy.failures().trouble().isEmpty()) {
      lines.add(policy.failures().trouble());
    }
    if (poolOrNull != null) {
      handlers(poolOrNull, now, lines);
    }
    policy.paused().list().forEach(key -> lines.add(paused(key)));
    long inHand = core.feed.unacknowledged();
    if (inHand >= core.config.prefetch().records()) {
      lines.add(
          "all of the prefetch of " + core.config.prefetch().records() + " records is in hand");
    }
    int idle = 0;
    for (Owned owned : core.partitions.values()) {
      if (isIdle(owned)) {
        idle++;
      } else {
        lines.add(partition(owned));
      }
    }
    if (idle > 0) {
      lines.add(idle + " partitions are processed to their ends and wait for new records");
    }
    return String.join("\n", lines);
  }

  private static String member(GroupSession core, LateHandlers lateOrNull, boolean closed) {
    if (closed) {
      return "closed";
    }
    if (core.fatal != null) {
      return "stopped: " + core.fatal.getMessage();
    }
    if (lateOrNull != null && lateOrNull.isFenced()) {
      return "out of the group until late handlers have returned";
    }
    String trouble = core.talk().heartbeats().trouble();
    Membership membership = core.membership;
    if (!membership.isJoined()) {
      return "joining" + because(trouble);
    }
    String state =
        membership.holdsNothing()
            ? "member, no partition is assigned"
            : "member with " + membership.held() + " partitions";
    if (membership.pending() > 0) {
      state += "; " + membership.pending() + " more come when others have released them";
    }
    return trouble.isEmpty()
        ? state
        : state + "; without a coordinator, going on with what is held" + because(trouble);
  }

  private static void circuit(CircuitState circuit, boolean handler, long now, List<String> lines) {
    String what = handler ? "the handler failed too often" : "too many of the records failed";
    long waitMillis = TimeUnit.NANOSECONDS.toMillis(Math.max(0, circuit.retryNanos() - now));
    switch (circuit.state()) {
      case CLOSED -> {}
      case HALF_OPEN ->
          lines.add(
              what
                  + (handler
                      ? ": a few calls are tried"
                      : ": poll returns a few, and more when these are processed"));
      case OPEN ->
          lines.add(
              what
                  + (handler ? ": not called for " : ": poll returns none for ")
                  + waitMillis
                  + " ms more");
    }
  }

  private static void handlers(HandlerPool pool, long now, List<String> lines) {
    for (Task task : pool.running()) {
      if (task.lateReported || now - task.startedNanos >= LateHandlers.NOTED_NANOS) {
        lines.add(LateHandlers.text(task, now));
      }
    }
  }

  private static String paused(PausedKey key) {
    return "key "
        + (key.key() == null ? "-" : printable(key.key()))
        + " of "
        + key.topic()
        + (key.quarantined() ? " is in quarantine" : " is paused")
        + " since "
        + key.sinceMillis()
        + " ms, "
        + key.records()
        + " records wait"
        + (key.offset() < 0 ? "" : ", the first at offset " + key.offset())
        + because(key.reason());
  }

  private static String printable(byte[] key) {
    StringBuilder text = new StringBuilder("'");
    for (int i = 0; i < Math.min(key.length, 64); i++) {
      boolean plain = key[i] >= ' ' && key[i] < 127;
      text.append(plain ? Character.toString(key[i]) : String.format("\\x%02x", key[i]));
    }
    return text.append(key.length > 64 ? "...'" : "'").toString();
  }

  private static boolean isIdle(Owned owned) {
    return owned.state == State.ACTIVE
        && owned.trouble.isEmpty()
        && !owned.paused
        && !owned.full
        && owned.commitTrouble().isEmpty()
        && owned.progress.open() == 0
        && owned.part != null
        && owned.part.isIdle();
  }

  private static String partition(Owned owned) {
    if (owned.state == State.CLAIMING) {
      String trouble = owned.claim == null ? "" : owned.claim.trouble();
      return owned.partition
          + ": claiming with epoch "
          + owned.claimEpoch
          + because(owned.trouble.isEmpty() ? trouble : owned.trouble);
    }
    if (owned.state == State.RELEASING) {
      return owned.partition
          + ": is given back; "
          + owned.withApplication
          + " records are finished first";
    }
    String text = owned.part == null ? owned.partition + ": no feed" : owned.part.health();
    text += "; " + owned.progress;
    if (owned.paused) {
      text += "; paused";
    }
    if (owned.full) {
      text +=
          "; stopped: "
              + owned.progress.open()
              + " records are open and a commit can hold no more gaps, the oldest is offset "
              + owned.progress.oldestOpen();
    }
    return text + because(owned.trouble) + because(owned.commitTrouble());
  }

  private static String because(String trouble) {
    return trouble.isEmpty() ? "" : " (" + trouble + ")";
  }
}
