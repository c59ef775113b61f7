package io.millrace.cluster.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.embedded.ClusterFixture;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A broker that has lost its disk is formatted as a founder, instead of to join. */
class OtherHistoryIT {

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void founderOfAnExistingClusterStopsAndStaysStopped(boolean alone, @TempDir Path aside)
      throws Exception {
    try (var cluster =
        ClusterFixture.builder().directory(aside.resolve("cluster")).topic("orders", 1).start()) {
      cluster.stop(1);
      Path data = cluster.dataDirectory(1);
      Files.move(data, aside.resolve("lost"));
      BrokerStorage.format(
          new LocalDisk(), data, cluster.clusterId(), 1, alone ? List.of(1) : List.of(1, 2, 3));

      cluster.start(1);
      await().until(() -> !cluster.fatalErrors().isEmpty());
      assertThat(cluster.fatalErrors())
          .singleElement()
          .asString()
          .contains("another history", "--join");
      assertThatThrownBy(() -> BrokerStorage.open(new LocalDisk(), data, 1, ""))
          .hasMessageContaining("another history");
      assertThat(cluster.isRunning(2) && cluster.isRunning(3)).isTrue();
    }
  }
}
