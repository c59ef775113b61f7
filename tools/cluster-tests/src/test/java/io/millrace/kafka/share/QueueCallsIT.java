package io.millrace.kafka.share;

import static org.assertj.core.api.Assertions.assertThatNoException;

import io.millrace.broker.BrokerInternals;
import io.millrace.embedded.ClusterFixture;
import org.junit.jupiter.api.Test;

class QueueCallsIT {

  /** A busy queue thread can outlive its broker, and then fails the polls that were waiting. */
  @Test
  void pauseAfterTheBrokerHasStoppedIsNoError() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).start()) {
      var calls = new QueueCalls(BrokerInternals.servicesOf(cluster.broker(1)), null);
      cluster.kill(1);

      assertThatNoException().isThrownBy(() -> calls.pause(100));
    }
  }
}
