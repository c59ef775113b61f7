package io.millrace.broker.replica;

import com.alipay.sofa.jraft.core.State;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.peer.PeerSymptoms;
import io.millrace.broker.raft.election.ElectionPolicy;
import io.millrace.jraft.DynamicTimeouts;
import io.millrace.jraft.RaftTimers;
import io.millrace.protocol.message.PeerPingRequest.Symptom;
import java.util.List;

/** Connects an {@link ElectionPolicy} to a JRaft node and the failure detector. Decides nothing. */
record ElectionAdapter(Replica replica, PeerNetwork network)
    implements ElectionPolicy.Node, ElectionPolicy.Brokers, RaftTimers.Campaigns {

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
    return replica.nodeState() == State.STATE_FOLLOWER;
  }

  @Override
  public boolean isVoter() {
    return replica.members().isVoter();
  }

  @Override
  public boolean hasStopped() {
    return !replica.nodeState().isActive();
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
    DynamicTimeouts.restartElectionTimer(replica.node, intervalMillis, jitterMillis);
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

  @Override
  public void began() {
    replica.electionPolicy().campaignBegan();
  }

  @Override
  public long voteTimeoutMillis() {
    return replica.electionPolicy().voteTimeoutMillis();
  }
}
