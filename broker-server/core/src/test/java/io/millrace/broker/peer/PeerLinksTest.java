package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class PeerLinksTest {
  private final Set<Integer> up = new HashSet<>(Set.of(2, 3));
  private final PeerLinks links = new PeerLinks(1, up::contains);

  @BeforeEach
  void connectAll() {
    links.update(2, List.of(1, 3));
    links.update(3, List.of(1, 2));
  }

  @Test
  void workingLinksNeedNeitherRelayNorTransfer() {
    assertThat(links.relayTo(2)).isZero();
    assertThat(links.betterConnected()).isEmpty();
  }

  @Test
  void thirdBrokerBridgesAFailedLink() {
    up.remove(2);

    assertThat(links.relayTo(2)).isEqualTo(3);
    assertThat(links.betterConnected()).containsExactly(3);
  }

  @Test
  void deadBrokerHasNoRoute() {
    up.remove(2);
    links.update(3, List.of(1));

    assertThat(links.hasRouteTo(2)).isFalse();
    assertThat(links.betterConnected()).isEmpty();
  }

  /** Otherwise the leadership could go round in circles. */
  @Test
  void peerThatLacksAnotherLinkIsNotBetter() {
    links.update(3, List.of(1, 4, 5));

    assertThat(links.betterConnected()).isEmpty();
  }
}
