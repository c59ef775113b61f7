package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.core.ForgottenReplicators;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.PeerId;
import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.replica.Replica;
import io.millrace.embedded.ClusterFixture;
import io.millrace.jraft.NodeHooks;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.Lock;
import org.assertj.core.util.introspection.FieldSupport;
import org.junit.jupiter.api.Test;

/** Tries the hooks into JRaft on the real nodes of the metadata group. */
class NodeHooksIT {

  @Test
  void hooksWorkOnARunningLeader() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).start()) {
      int leaderId = cluster.coordinator();
      Replica leader = replicaOn(cluster, leaderId);
      Replica follower = replicaOn(cluster, leaderId % 3 + 1);
      NodeImpl node = FieldSupport.extraction().fieldValue("node.impl", NodeImpl.class, leader);
      ReplicatorGroup replicators =
          FieldSupport.extraction().fieldValue("replicatorGroup", ReplicatorGroup.class, node);
      PeerId peer = PeerId.parsePeer(follower.spec().self().toString());
      long term = leader.term();

      // Event loops check the quorum, and the node lock is held during an fsync of the hard state.
      Lock nodeLock = FieldSupport.extraction().fieldValue("writeLock", Lock.class, node);
      nodeLock.lock();
      try {
        assertThat(CompletableFuture.supplyAsync(leader::hasQuorumContact))
            .succeedsWithin(Duration.ofSeconds(10));
      } finally {
        nodeLock.unlock();
      }

      long lastIndex = NodeHooks.lastLogId(node).getIndex();
      assertThat(NodeHooks.termAt(node, lastIndex)).isEqualTo(term);
      await().until(() -> NodeHooks.nextIndex(replicators, peer) > lastIndex);

      replicators.stopReplicator(peer);
      ForgottenReplicators.start(replicators, peer, false);
      assertThat(NodeHooks.replicatorOf(node, replicators, peer)).isNotNull();

      NodeHooks.announceResignation(node, peer, term);
      await()
          .until(
              () ->
                  follower.elections().steps().stream()
                      .anyMatch(step -> step.getTerm() == term + 1));
      assertThat(follower.term()).isEqualTo(term);

      NodeHooks.raiseTerm(node, term + 1000);
      assertThat(leader.term()).isGreaterThanOrEqualTo(term + 1000);
    }
  }

  /** A starved thread can decide on a proposal before its replica stops, and make it afterwards. */
  @Test
  void lateProposalFailsInsteadOfHaltingTheBroker() throws Exception {
    RaftGroup replica;
    try (var cluster = ClusterFixture.builder().brokers(1).start()) {
      replica = replicaOn(cluster, 1);
    }

    List<ProposalFailure> failures = new ArrayList<>();
    replica.propose(ByteBuffer.allocate(1), 1, failures::add);

    assertThat(failures).containsExactly(new ProposalFailure(true, "the replica has stopped"));
  }

  private static Replica replicaOn(ClusterFixture cluster, int broker) {
    var metadata = cluster.broker(broker).metadata();
    return FieldSupport.extraction().fieldValue("metadataGroup.raft", Replica.class, metadata);
  }
}
