package io.millrace.broker.monitor;

import static io.millrace.broker.monitor.SampledMetric.Type.SUM;

import io.micrometer.core.instrument.Tags;
import io.millrace.broker.cluster.ClusterPeers;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.replica.lifecycle.ReplicaManager;
import java.util.ArrayList;
import java.util.List;

/** Samples the size and replication of partitions, without taking the locks of Raft nodes. */
public final class ReplicationMetrics {

  private final MetadataRaftGroup metadata;
  private final ReplicaManager replicas;
  private final LeaderDirectory leaders;
  private final ClusterPeers peers;
  private final SampledMetric size;
  private final SampledMetric led;
  private final SampledMetric underReplicated;
  private final SampledMetric leaderless;

  public ReplicationMetrics(
      Sampler sampler,
      MetadataRaftGroup metadata,
      ReplicaManager replicas,
      LeaderDirectory leaders,
      ClusterPeers peers) {
    this.metadata = metadata;
    this.replicas = replicas;
    this.leaders = leaders;
    this.peers = peers;
    size = sampler.metric(SUM, "millrace.partition.size.bytes", "Size of the local replica");
    led = sampler.metric(SUM, "millrace.partitions.led", "Partitions that this broker leads");
    underReplicated =
        sampler.metric(
            SUM,
            "millrace.partitions.under.replicated",
            "Led partitions with a replica that is down or lagging");
    leaderless =
        sampler.metric(
            SUM,
            "millrace.partitions.leaderless",
            "Partitions for which this broker knows no live leader");
  }

  public void sample() {
    List<Integer> livePeers = new ArrayList<>(peers.all());
    livePeers.removeAll(peers.notUp());
    // A leader behind a failed link still serves its clients.
    List<Integer> runningPeers = peers.upAnywhere();
    for (TopicEntry topic : metadata.state().topics()) {
      for (int partition = 0; partition < topic.partitions().size(); partition++) {
        sample(topic, partition, livePeers, runningPeers);
      }
    }
  }

  private void sample(
      TopicEntry topic, int partition, List<Integer> livePeers, List<Integer> runningPeers) {
    Tags tags = Tags.of("topic", topic.name());
    Replica replica = replicas.running(new RaftGroupId(topic.id(), partition).raftGroupName());
    if (replica != null) {
      size.add(tags.and("partition", String.valueOf(partition)), replica.log().sizeBytes());
    }
    Replica leader = replica != null && replica.isLeader() ? replica : null;
    boolean ledHere = leader != null;
    boolean ledElsewhere = runningPeers.contains(leaders.leader(topic.id(), partition).broker());
    long inSync = leader != null ? 1 + livePeers.stream().filter(leader::canTransferTo).count() : 0;
    led.add(tags, ledHere ? 1 : 0);
    int wanted = topic.existingPartition(partition).voters().size();
    underReplicated.add(tags, ledHere && inSync < wanted ? 1 : 0);
    leaderless.add(tags, ledHere || ledElsewhere ? 0 : 1);
  }
}
