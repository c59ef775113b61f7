package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.MirroredProperties;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.protocol.message.PeerHelloRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KnownPeersTest {
  private static final UUID OLD = new UUID(2, 1);
  private static final UUID NEW = new UUID(2, 2);

  @TempDir Path path;
  private final Disk disk = new LocalDisk();
  private DataDirectory directory;

  private KnownPeers format(Integer... initialVoters) throws IOException {
    BrokerStorage.format(disk, path, "shop", 1, List.of(initialVoters));
    directory = DataDirectory.open(disk, path, 1, "shop");
    return KnownPeers.open(disk, directory);
  }

  @AfterEach
  void close() {
    directory.close();
  }

  private static PeerHelloRequest hello(UUID incarnation, long index) {
    return PeerHelloRequest.newBuilder()
        .setBrokerId(2)
        .setIncarnation(incarnation.toString())
        .setRegistrationIndex(index)
        .build();
  }

  private static void assertAcceptsOnly(KnownPeers peers, UUID expected) {
    assertThat(Stream.of(OLD, NEW).filter(id -> peers.checkIncarnation(2, id.toString()).isOk()))
        .containsExactly(expected);
  }

  @Test
  void oldCheckpointDoesNotUndoAReplacement() throws IOException {
    KnownPeers peers = format(1, 2, 3);
    peers.learn(Map.of(2, OLD), 5);
    peers.learn(Map.of(2, NEW), 20);
    KnownPeers restarted = KnownPeers.open(disk, directory);
    restarted.learn(Map.of(2, OLD), 19);
    assertAcceptsOnly(restarted, NEW);
    assertAcceptsOnly(KnownPeers.open(disk, directory), NEW);
  }

  @Test
  void handshakeReplacesOnlyOlderKnowledge() throws IOException {
    KnownPeers peers = format(1, 2, 3);
    peers.learn(Map.of(2, OLD), 5);
    peers.learn(hello(NEW, 0));
    assertAcceptsOnly(peers, OLD);
    peers.learn(hello(NEW, 20));
    peers.learn(hello(OLD, 19));
    peers.learn(Map.of(2, OLD), 6);
    assertAcceptsOnly(KnownPeers.open(disk, directory), NEW);
  }

  @Test
  void replacementPresentsAnIndexOnceItIsRegistered() throws IOException {
    KnownPeers peers = format();
    peers.learn(Map.of(1, OLD), 5);
    assertThat(peers.registrationIndex()).isZero();
    peers.learn(Map.of(1, directory.identity().incarnation()), 20);
    assertThat(KnownPeers.open(disk, directory).registrationIndex()).isEqualTo(20);
  }

  /** Two wiped initial voters could form a majority and register each other. */
  @Test
  void initialVoterNeverPresentsAnIndex() throws IOException {
    KnownPeers peers = format(1, 2, 3);
    peers.learn(Map.of(1, directory.identity().incarnation()), 1000);
    assertThat(peers.registrationIndex()).isZero();
  }

  @Test
  void readsFilesWithoutIndexes() throws IOException {
    format(1, 2, 3);
    new MirroredProperties(disk, directory.raft().resolve("peers"))
        .write(Map.of("2", OLD.toString()));
    assertAcceptsOnly(KnownPeers.open(disk, directory), OLD);
  }
}
