package io.millrace.broker.peer;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.datadir.MirroredProperties;
import io.millrace.broker.io.Disk;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.PeerHelloRequest;
import java.io.IOException;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Remembers which data directory (incarnation) each broker is registered with, so that connections
 * from any other directory can be rejected. A wiped broker has forgotten its votes and log entries.
 * If it took part as its former self, it could elect a leader that lacks acknowledged records.
 *
 * <p>Each registration is stored with a metadata index at which it was valid, and the higher index
 * wins. An old checkpoint or a log replay therefore cannot undo a disk replacement. A replacement
 * also presents its index in the handshake, so that a broker that missed the change can still
 * follow it as a leader. See decision 2 in docs/decisions.
 *
 * <p>Registrations are persisted, because they are needed before a metadata leader is elected.
 * Thread-safe.
 */
public final class KnownPeers implements PeerNetwork.PeerCheck {

  private static final String INDEX_SUFFIX = ".index";
  private static final Logger LOG = LoggerFactory.getLogger(KnownPeers.class);

  private record Registration(String incarnation, long metadataIndex) {
    boolean wasReplacedBy(@Nullable Registration other) {
      return other != null
          && other.metadataIndex > metadataIndex
          && !other.incarnation.equals(incarnation);
    }
  }

  private final DataDirectory directory;
  private final MirroredProperties file;
  private final Map<Integer, Registration> registrations = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private Map<Integer, Registration> stored;

  private KnownPeers(Disk disk, DataDirectory directory) throws IOException {
    this.directory = directory;
    file = new MirroredProperties(disk, directory.raft().resolve(DataLayout.PEERS));
    Map<String, String> values = file.exists() ? directory.read(file) : Map.of();
    for (var entry : values.entrySet()) {
      if (!entry.getKey().endsWith(INDEX_SUFFIX)) {
        // An old file has no index.
        long index = Long.parseLong(values.getOrDefault(entry.getKey() + INDEX_SUFFIX, "0"));
        update(Integer.parseInt(entry.getKey()), entry.getValue(), index);
      }
    }
    stored = Map.copyOf(registrations);
  }

  public static KnownPeers open(Disk disk, DataDirectory directory) throws IOException {
    return new KnownPeers(disk, directory);
  }

  @Override
  public boolean knowsCluster() {
    return !registrations.isEmpty();
  }

  @Override
  public String incarnationOf(int brokerId) {
    Registration known = registrations.get(brokerId);
    return known == null ? "" : known.incarnation();
  }

  @Override
  public Status checkIncarnation(int brokerId, String incarnation) {
    Registration known = registrations.get(brokerId);
    if (known == null || known.incarnation().equals(incarnation)) {
      return Status.OK;
    }
    return new Failure(
        ErrorCode.INCARNATION_MISMATCH,
        ("broker %s has data directory %s, but is registered with %s; restore that directory,"
                + " or format an empty one with `broker format --join`")
            .formatted(brokerId, incarnation, known.incarnation()));
  }

  /**
   * Returns the metadata index that this broker presents in handshakes, or 0 if it is unregistered.
   *
   * <p>A directory formatted as an initial voter always presents 0. It would reuse the Raft
   * identity of its predecessor, so it must never replace one.
   */
  public long registrationIndex() {
    LocalBroker self = directory.identity();
    Registration own = registrations.get(self.id());
    if (own == null || !own.incarnation().equals(self.incarnation().toString())) {
      return 0;
    }
    return directory.joins() ? own.metadataIndex() : 0;
  }

  /** Applies the registration that an authenticated peer presents. Does not block. */
  public void learn(PeerHelloRequest hello) {
    if (hello.getRegistrationIndex() > 0) {
      update(hello.getBrokerId(), hello.getIncarnation(), hello.getRegistrationIndex());
    }
  }

  /** Applies the incarnations in a committed metadata state, and fsyncs any change. */
  public synchronized void learn(Map<Integer, UUID> incarnations, long metadataIndex) {
    Map<Integer, Registration> before = Map.copyOf(registrations);
    incarnations.forEach((id, incarnation) -> update(id, incarnation.toString(), metadataIndex));
    Map<Integer, Registration> current = Map.copyOf(registrations);
    assert current.entrySet().stream()
            .noneMatch(e -> e.getValue().wasReplacedBy(before.get(e.getKey())))
        : "metadata entry " + metadataIndex + " undoes the replacement of a disk";
    if (current.entrySet().stream().allMatch(e -> isStored(e.getKey(), e.getValue()))) {
      return;
    }
    Map<String, String> values = new TreeMap<>();
    for (var entry : current.entrySet()) {
      values.put(entry.getKey().toString(), entry.getValue().incarnation());
      values.put(entry.getKey() + INDEX_SUFFIX, Long.toString(entry.getValue().metadataIndex()));
    }
    try {
      file.write(values);
      stored = current;
    } catch (IOException e) {
      LOG.error("Failed to store the known peers; retrying at the next metadata change", e);
    }
  }

  /**
   * Stores an incarnation only once, because its first index already exceeds those of all earlier
   * incarnations.
   */
  private synchronized boolean isStored(int brokerId, Registration registration) {
    Registration old = stored.get(brokerId);
    return old != null
        && old.incarnation().equals(registration.incarnation())
        && (old.metadataIndex() > 0 || registration.metadataIndex() == 0);
  }

  private void update(int brokerId, String incarnation, long metadataIndex) {
    registrations.merge(
        brokerId,
        new Registration(incarnation, metadataIndex),
        (known, offered) -> metadataIndex > known.metadataIndex() ? offered : known);
  }
}
