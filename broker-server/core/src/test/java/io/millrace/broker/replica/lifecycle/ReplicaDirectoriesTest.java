package io.millrace.broker.replica.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.cluster.LocalReplicas.DirectoryState;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ReplicaDirectoriesTest {

  private static final Path TOPICS = Path.of("/data/topics");

  private final SimulatedDisk disk = new SimulatedDisk(1);
  private final ReplicaDirectories directories =
      new ReplicaDirectories(disk, TOPICS, "shop", new UUID(3, 4));
  private final ReplicaId id = new ReplicaId(new UUID(1, 2), 0, 3);
  private Path idFile;

  @BeforeEach
  void create() throws IOException {
    disk.createDirectory(TOPICS);
    directories.create(id);
    idFile = directories.of(id).resolve("replica.id");
  }

  @Test
  void identifiesOwner() throws IOException {
    assertThat(directories.state(id)).isEqualTo(DirectoryState.PRESENT);
    assertThat(directories.state(new ReplicaId(id.topicId(), 0, 2)))
        .isEqualTo(DirectoryState.FOREIGN);
    assertThat(directories.all(List.of())).containsExactly(id);
    assertThat(directories.all(List.of(id))).containsExactly(id);
  }

  /** The topic is deleted while the replica is being removed. */
  @Test
  void completesInterruptedDeletion() throws IOException {
    disk.killAfter(3);
    assertThatThrownBy(
            () -> {
              directories.markForDeletion(id);
              directories.deleteMarked(id);
            })
        .isInstanceOf(IOException.class);
    disk.restart();
    assertThat(directories.state(id)).isEqualTo(DirectoryState.MISSING);
    assertThat(disk.list(TOPICS)).isNotEmpty();
    directories.deleteAll(List.of(id));
    assertThat(disk.list(TOPICS)).isEmpty();
  }

  /** An unknown owner must not be mistaken for a foreign one. */
  @Test
  void treatsCorruptIdAsMissing() throws IOException {
    byte[] good = disk.content(idFile);
    for (int at = 0; at < good.length - 1; at++) {
      byte[] flipped = good.clone();
      flipped[at] ^= 2;
      disk.put(idFile, flipped);
      assertThat(directories.state(id)).as("byte %d", at).isEqualTo(DirectoryState.EMPTY);
      disk.put(idFile, Arrays.copyOf(good, at));
      assertThat(directories.state(id)).as("truncated to %d", at).isEqualTo(DirectoryState.EMPTY);
    }
    directories.create(id);
    assertThat(directories.state(id)).isEqualTo(DirectoryState.PRESENT);
  }
}
