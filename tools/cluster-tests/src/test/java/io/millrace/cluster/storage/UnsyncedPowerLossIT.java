package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.BrokerInternals;
import io.millrace.client.admin.FsyncPolicy;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** All brokers lose power while a topic acknowledges before its fsync, and only two return. */
@Tag("faults")
class UnsyncedPowerLossIT extends DiskFaultTestBase {
  UnsyncedPowerLossIT() {
    super(23);
  }

  @Test
  void commandInTheStatusRestoresTheTopicAndTheThirdBrokerRejoins() throws Exception {
    stableLeaders = false;
    start(FsyncPolicy.OS);
    produce(5);
    losePower();
    acknowledged.clear();
    cluster.start(1);
    cluster.start(2);
    String remedy = "partition recover --all --lost 3";
    for (int id : List.of(1, 2)) {
      cluster.await("metadata", BrokerInternals.servicesOf(cluster.broker(id))::isCaughtUp);
      await(id, "the remedy", replica -> replica.getResync().getStep().contains(remedy + "`"));
    }
    assertThat(leads(1) || leads(2)).isFalse();

    run(remedy + " --apply --cluster-id " + cluster.clusterId());
    produce(5);
    cluster.start(3);
    awaitAllOk();
    awaitEqualEnds();
    readAll();
  }
}
