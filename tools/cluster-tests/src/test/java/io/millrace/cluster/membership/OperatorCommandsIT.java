package io.millrace.cluster.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.net.RawClient;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BrokerStatusRequest;
import io.millrace.protocol.message.RebuildReplicaRequest;
import java.io.IOException;
import java.net.InetSocketAddress;
import org.junit.jupiter.api.Test;

class OperatorCommandsIT {

  private static RawClient connect(InetSocketAddress address) throws IOException {
    return new RawClient(new InetSocketAddress(address.getHostString(), address.getPort()));
  }

  /** With one broker down, each rebuild blocks while it waits for an in-sync majority. */
  @Test
  void blockedCommandsDoNotDelayOtherRequests() throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(3).start()) {
      cluster.awaitMetadataLeader();
      cluster.stop(3);
      try (RawClient client = connect(cluster.broker(1).address())) {
        client.hello();
        for (int i = 0; i < 8; i++) {
          client.send(ApiKind.REBUILD_REPLICA, 10 + i, RebuildReplicaRequest.getDefaultInstance());
        }
        client.send(ApiKind.BROKER_STATUS, 99, BrokerStatusRequest.getDefaultInstance());
        assertThat(client.read().correlation()).isEqualTo(99);
      }
    }
  }
}
