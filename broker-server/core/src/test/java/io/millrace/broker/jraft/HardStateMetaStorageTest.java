package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.RaftException;
import com.alipay.sofa.jraft.option.RaftMetaStorageOptions;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.storage.SmallHardState;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class HardStateMetaStorageTest {

  private static final Path RAFT = Path.of("/data/raft");
  private static final PeerId X = PeerIds.of(new RaftMember(2, 0));

  private final SimulatedDisk disk = new SimulatedDisk(1);
  private int errors;

  private final class Node extends NodeImpl {
    @Override
    public void onError(RaftException error) {
      errors++;
    }
  }

  private HardStateMetaStorage open(HardStateStore votes) {
    HardStateMetaStorage meta = new HardStateMetaStorage(votes, "g");
    RaftMetaStorageOptions options = new RaftMetaStorageOptions();
    options.setNode(new Node());
    meta.init(options);
    return meta;
  }

  /** On a vote request with a higher term, JRaft steps down and ignores a failed save. */
  private static boolean grants(HardStateMetaStorage meta, long term, PeerId candidate) {
    meta.setTermAndVotedFor(term, PeerId.emptyPeer());
    return meta.setVotedFor(candidate);
  }

  /** A replica that forgot its vote could vote again in the same term (Raft section 5.2). */
  @Test
  void remembersItsVoteAfterARestart() throws IOException {
    disk.createDirectory(RAFT);
    SmallHardState.create(disk, RAFT);
    try (HardStateStore votes = SmallHardState.open(disk, RAFT)) {
      assertThat(grants(open(votes), 5, X)).isTrue();
    }

    try (HardStateStore votes = SmallHardState.open(disk, RAFT)) {
      HardStateMetaStorage restarted = open(votes);
      assertThat(restarted.getTerm()).isEqualTo(5);
      assertThat(restarted.getVotedFor()).isEqualTo(X);
    }
  }

  @Test
  void grantsNoVoteInUnpersistedTerm() throws IOException {
    disk.createDirectory(RAFT);
    SmallHardState.create(disk, RAFT);
    try (HardStateStore votes = SmallHardState.open(disk, RAFT)) {
      HardStateMetaStorage meta = open(votes);
      disk.capacity(disk.usedBytes());
      long term = 0;
      while (errors == 0) {
        // Compaction eventually fails for lack of space.
        meta.setTermAndVotedFor(++term, PeerId.emptyPeer());
      }
      disk.capacity(Long.MAX_VALUE);
      assertThat(grants(meta, term, X)).isFalse();
      assertThat(meta.setVotedFor(X)).isFalse();
      assertThat(errors).isEqualTo(1);
      assertThat(votes.state("g").term()).isEqualTo(term - 1);
      assertThat(votes.state("g").votedFor()).isEmpty();

      assertThat(grants(open(votes), term, X)).as("after the next start").isTrue();
      assertThat(votes.state("g").votedFor()).isEqualTo(X.toString());
    }
  }
}
