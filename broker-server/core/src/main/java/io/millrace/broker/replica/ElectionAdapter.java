package io.millrace.broker.replica;

import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.peer.PeerSymptoms;
import io.millrace.broker.raft.election.ElectionPolicy;
import io.millrace.protocol.message.PeerPingRequest.Symptom;
import io.millrace.protocol.message.ReplicaRole;
import java.util.List;

/**
 * Connects an {@link ElectionPolicy} to a {@link RaftNode} and the failure detector. Decides
 * nothing.
 */
record ElectionAdapter(Replica replica, PeerNetwork network)
    implements ElectionPolicy.Node, ElectionPolicy.Brokers {

  static ElectionPolicy newPolicy(Replica replica, RaftContext context) {
    var config =
        new ElectionPolicy.Config(
            replica.name(),
            replica.brokerId(),
            replica.spec().preferredLeader(),
            context.settings().electionTimeoutMillis(),
            context.network().detector().silenceMillis());
    var adapter = new ElectionAdapter(replica, context.network());
    return new ElectionPolicy(config, adapter, adapter);
  }

  @Override
  public boolean isLeader() {
    return replica.isLeader();
  }

  @Override
  public boolean isFollower() {
    return replica.role() == ReplicaRole.ROLE_FOLLOWER;
  }

  @Override
  public boolean isVoter() {
    return replica.members().isVoter();
  }

  @Override
  public boolean hasStopped() {
    ReplicaRole role = replica.role();
    return role == ReplicaRole.ROLE_ERROR || role == ReplicaRole.ROLE_NONE;
  }

  @Override
  public long term() {
    return replica.term();
  }

  @Override
  public int leader() {
    return replica.leader();
  }

  @Override
  public List<Integer> voters() {
    return replica.memberBrokers();
  }

  @Override
  public boolean hasEmptyLog() {
    return replica.log().lastIndex() == 0;
  }

  @Override
  public boolean hasAppliedAll() {
    return Math.max(replica.appliedIndex(), replica.latestConfiguration().getIndex())
        >= replica.log().lastIndex();
  }

  @Override
  public void restartTimer(int intervalMillis, int jitterMillis) {
    replica.node.restartElectionTimer(intervalMillis, jitterMillis);
  }

  @Override
  public long upMillis(int broker) {
    return network.detector().upMillis(broker);
  }

  @Override
  public boolean hasUsableDisk(int broker) {
    PeerSymptoms symptoms = network.symptoms();
    return !symptoms.peersWith(Symptom.HUNG_DISK).contains(broker)
        && !symptoms.peersWith(Symptom.LOW_DISK).contains(broker);
  }
}
