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

/**
 * Who waits to be let into one group, in the order of coming.
 *
 * <p>Owns: their newest heartbeats and the tickets of these. Threads: one.
 */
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

  boolean contains(String member) {
    return waiting.containsKey(member);
  }

  /** By name. */
  Set<String> members() {
    return new TreeSet<>(waiting.keySet());
  }

  Collection<Waiting> all() {
    return waiting.values();
  }

  /** Of two that join with one instance id the later one counts. */
  void add(Heartbeat newest, RequestHandle handle, List<Effect> out) {
    waiting.put(newest.member(), new Waiting(newest, handle));
    if (newest.instance().isEmpty()) {
      return;
    }
    waiting
        .values()
        .removeIf(
            each -> {
              boolean older =
                  each.heartbeat.instance().equals(newest.instance())
                      && !each.heartbeat.member().equals(newest.member());
              if (older) {
                out.add(
                    new Effect.Respond(
                        each.handle, GroupResponses.memberFenced(group, newest.instance())));
              }
              return older;
            });
  }

  /** One that waits already was heard again; the older heartbeat is answered. */
  void replace(Heartbeat heartbeat, RequestHandle handle, List<Effect> out) {
    Waiting older = waiting.put(heartbeat.member(), new Waiting(heartbeat, handle));
    out.add(
        new Effect.Respond(
            older.handle,
            GroupResponses.error(
                ErrorCode.NOT_READY,
                "a newer heartbeat of member " + heartbeat.member() + " has come")));
  }

  /** It waits no more; null = it did not. */
  Waiting remove(String member) {
    return waiting.remove(member);
  }

  /** Nobody waits any more. */
  void respondToAll(Function<Waiting, Message> response, List<Effect> out) {
    waiting
        .values()
        .forEach(each -> out.add(new Effect.Respond(each.handle, response.apply(each))));
    waiting.clear();
  }
}
