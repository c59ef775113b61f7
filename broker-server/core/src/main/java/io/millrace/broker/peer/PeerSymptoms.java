package io.millrace.broker.peer;

import static java.util.Objects.requireNonNull;

import io.millrace.protocol.message.PeerPingRequest.Symptom;
import java.util.Collections;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;

/**
 * The troubles that each broker observes in itself, and reports in its pings. The last report is
 * kept while a broker is down. Thread-safe.
 */
public final class PeerSymptoms {

  private record Source(Symptom symptom, BooleanSupplier holds) {}

  private final List<Source> sources = new CopyOnWriteArrayList<>();
  private final Map<Symptom, Set<Integer>> peers = new EnumMap<>(Symptom.class);

  PeerSymptoms() {
    for (Symptom symptom : Symptom.values()) {
      peers.put(symptom, ConcurrentHashMap.newKeySet());
    }
  }

  /** Has this broker report a symptom while a condition holds. Testing that must not block. */
  public void reportWhile(Symptom symptom, BooleanSupplier holds) {
    sources.add(new Source(symptom, holds));
  }

  public Set<Symptom> own() {
    Set<Symptom> own = EnumSet.noneOf(Symptom.class);
    sources.stream()
        .filter(each -> each.holds.getAsBoolean())
        .forEach(each -> own.add(each.symptom));
    return own;
  }

  public Set<Symptom> of(int peer) {
    Set<Symptom> reported = EnumSet.allOf(Symptom.class);
    reported.removeIf(symptom -> !peersWith(symptom).contains(peer));
    return reported;
  }

  /** Returns a live view of the other brokers that report a symptom. */
  public Set<Integer> peersWith(Symptom symptom) {
    return Collections.unmodifiableSet(requireNonNull(peers.get(symptom)));
  }

  void update(int peer, List<Symptom> reported) {
    peers.forEach(
        (symptom, affected) -> {
          if (reported.contains(symptom)) {
            affected.add(peer);
          } else {
            affected.remove(peer);
          }
        });
  }
}
