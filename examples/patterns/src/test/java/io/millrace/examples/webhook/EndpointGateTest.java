package io.millrace.examples.webhook;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.examples.webhook.WebhookSender.Status;
import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class EndpointGateTest {

  private static final Duration COOLDOWN = Duration.ofHours(1);

  @Test
  void onlyConsecutiveFailuresOpenTheBreaker() {
    var gate = new EndpointGate(100, COOLDOWN);
    for (char outcome : "ffdffdfff".toCharArray()) {
      assertThat(gate.tryAcquire()).isZero();
      gate.onResult(outcome == 'd' ? Status.DELIVERED : Status.FAILED);
    }
    assertThat(gate.tryAcquire()).isEqualTo(COOLDOWN);
  }

  @Test
  void permitsAreLimitedToABurstAndTheRate() {
    long start = System.currentTimeMillis();
    var gate = new EndpointGate(10, COOLDOWN);
    long permits = Stream.generate(gate::tryAcquire).limit(10_000).filter(Duration::isZero).count();
    assertThat(permits).isBetween(10L, 10 + (System.currentTimeMillis() - start) / 100);
  }
}
