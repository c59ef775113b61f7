package io.millrace.embedded;

import java.util.UUID;

/** Places leaders where a test needs them. */
final class Leaders {

  private Leaders() {}

  /** Transfers a partition's leadership to a broker. Retries while that broker is catching up. */
  static void move(EmbeddedCluster cluster, String topic, int partition, int broker) {
    cluster.await(
        "broker " + broker + " to lead " + topic + "-" + partition,
        () -> {
          int leader = cluster.leaderOf(topic, partition);
          if (leader != 0 && leader != broker) {
            UUID id = cluster.broker(leader).metadata().state().topic(topic).id();
            cluster.broker(leader).moveLeader(id, partition, broker).join();
          }
          return leader == broker;
        });
  }
}
