package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.common.ErrorCode;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** The joins that wait for a consumer group's next log entry, in arrival order. Not thread-safe. */
final class PendingJoins {

  record Waiting(Heartbeat heartbeat, RequestHandle handle) {}

  private final String group;
  private final Map<String, Waiting> waiting = new LinkedHashMap<>();

  PendingJoins(String group) {
    this.group = group;
  }

  boolean isEmpty() {
    return waiting.isEmpty();
  }

  int size() {
    return waiting.size();
  }

  /** Returns whether a Kafka client, or else a native one, is waiting. */
  boolean hasKind(boolean kafka) {
    return waiting.values().stream().anyMatch(each -> each.heartbeat.kafka() == kafka);
  }

  /** Returns the heartbeat of a waiting member, or null. */
  @Nullable Heartbeat heartbeatOf(String member) {
    Waiting join = waiting.get(member);
    return join == null ? null : join.heartbeat;
  }

  /** Returns a sorted copy of the member ids. */
  Set<String> members() {
    return new TreeSet<>(waiting.keySet());
  }

  Collection<Waiting> all() {
    return waiting.values();
  }

  /** Adds a join, and fences an earlier one with the same instance id. */
  void add(Heartbeat newest, RequestHandle handle, List<Effect> effects) {
    waiting.put(newest.member(), new Waiting(newest, handle));
    for (Waiting other : List.copyOf(waiting.values())) {
      String instance = other.heartbeat.instance();
      if (!instance.isEmpty() && instance.equals(newest.instance()) && other.heartbeat != newest) {
        waiting.remove(other.heartbeat.member());
        effects.add(new Effect.Respond(other.handle, GroupResponses.memberFenced(group, instance)));
      }
    }
  }

  /** Replaces a waiting member's heartbeat, and responds to the replaced heartbeat. */
  void replace(Heartbeat heartbeat, RequestHandle handle, List<Effect> effects) {
    Waiting older = waiting.put(heartbeat.member(), new Waiting(heartbeat, handle));
    String text = "Member " + heartbeat.member() + " sent a newer heartbeat";
    effects.add(Effect.fail(older.handle, ErrorCode.NOT_READY, text));
  }

  /** Removes and returns a member's join, or returns null. */
  @Nullable Waiting remove(String member) {
    return waiting.remove(member);
  }

  void respondToAll(Function<Waiting, Message> response, List<Effect> effects) {
    waiting
        .values()
        .forEach(each -> effects.add(new Effect.Respond(each.handle, response.apply(each))));
    waiting.clear();
  }
}
