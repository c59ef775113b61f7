package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.raft.ProposalFailure;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.embedded.ClusterFixture;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.assertj.core.util.introspection.FieldSupport;
import org.junit.jupiter.api.Test;

class StoppedReplicaIT {

  /** A starved thread can decide on a proposal before its replica stops, and make it afterwards. */
  @Test
  void lateProposalFailsInsteadOfHaltingTheBroker() throws Exception {
    RaftGroup replica;
    try (var cluster = ClusterFixture.builder().brokers(1).start()) {
      var metadata = cluster.broker(1).metadata();
      replica =
          FieldSupport.extraction().fieldValue("metadataGroup.raft", RaftGroup.class, metadata);
    }

    List<ProposalFailure> failures = new ArrayList<>();
    replica.propose(ByteBuffer.allocate(1), 1, failures::add);

    assertThat(failures).containsExactly(new ProposalFailure(true, "the replica has stopped"));
  }
}
