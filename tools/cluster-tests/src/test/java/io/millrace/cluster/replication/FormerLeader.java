package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.BrokerInternals;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.replica.Replica;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/**
 * A cluster whose broker 1 can be deposed without its knowledge. That broker waits ten minutes for
 * its peers, as if its clock stood still, while they replace it after a second. It leads the
 * metadata and the only partition of each topic.
 */
public final class FormerLeader implements AutoCloseable {

  public static final int ID = 1;

  private final ClusterFixture cluster;
  private final List<String> topics;
  private CompletableFuture<Void> healed = new CompletableFuture<>();

  public FormerLeader(ClusterFixture.Builder builder, List<String> topics) throws IOException {
    this.topics = topics;
    topics.forEach(topic -> builder.topic(topic, 1));
    cluster =
        builder
            .setting(BrokerConfig.NETWORK_PEER_THREADS.name(), 1)
            .perBrokerSetting("failure.detection.millis", id -> id == ID ? 600_000 : 800)
            .start();
  }

  ClusterFixture cluster() {
    return cluster;
  }

  public BrokerServices services() {
    return BrokerInternals.servicesOf(cluster.broker(ID));
  }

  /** Returns the Raft group of a topic's partition. */
  public RaftGroupId groupOf(String topic) {
    return new RaftGroupId(cluster.broker(ID).metadata().state().topic(topic).id(), 0);
  }

  /** Makes the broker the real leader. */
  public void elect() {
    await()
        .until(
            () -> {
              topics.forEach(topic -> cluster.moveLeader(topic, 0, ID));
              List.of(2, 3)
                  .forEach(id -> BrokerInternals.moveMetadataLeader(cluster.broker(id), ID));
              return believesItLeads();
            });
  }

  /** Isolates the broker while it leads, and waits until it has a successor in every group. */
  public void depose() {
    do { // A busy machine can cause an election just before the isolation.
      heal();
      elect();
      isolate();
      await().until(() -> groups().allMatch(group -> leads(2, group) || leads(3, group)));
    } while (!believesItLeads());
  }

  /**
   * Also blocks the broker's only thread for connections to its peers. That thread would close them
   * after five seconds of silence, and the broker would then know that it has no majority.
   */
  private void isolate() {
    cluster.isolate(ID);
    healed = new CompletableFuture<>();
    services().network().controlLoop().execute(healed::join);
  }

  void heal() {
    cluster.heal();
    healed.complete(null);
  }

  @Override
  public void close() throws IOException {
    heal();
    cluster.close();
  }

  /** A broker that has stepped down rejects everything, so a test of it would prove nothing. */
  public void assertBelievesItLeads() {
    assertThat(believesItLeads()).as("the former leader has still not noticed").isTrue();
  }

  private boolean believesItLeads() {
    return cluster.broker(ID).leadsMetadata() && groups().allMatch(group -> leads(ID, group));
  }

  private Stream<RaftGroupId> groups() {
    return Stream.concat(Stream.of(RaftGroupId.METADATA), topics.stream().map(this::groupOf));
  }

  private boolean leads(int broker, RaftGroupId group) {
    var replicas = BrokerInternals.servicesOf(cluster.broker(broker)).replicas();
    Replica replica = replicas.running(group.raftGroupName());
    return replica != null && replica.activeLeaderTerm() != 0;
  }
}
