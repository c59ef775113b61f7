package io.millrace.broker.peer;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

class PeerDisksTest {

  @Test
  void keepsTheLatestReport() {
    PeerDisks disks = new PeerDisks();
    disks.update(2, false, false);
    assertThat(disks.low()).isEmpty();
    disks.update(2, true, false);
    disks.update(3, true, true);
    disks.update(3, true, true);
    assertThat(disks.low()).containsExactlyInAnyOrder(2, 3);
    assertThat(disks.hanging()).containsExactly(3);
    disks.update(2, false, false);
    disks.update(3, true, false);
    assertThat(disks.low()).containsExactly(3);
    assertThat(disks.hanging()).isEmpty();
  }

  @Test
  void readsLocalHealthOnDemand() {
    PeerDisks disks = new PeerDisks();
    assertThat(disks.ownIsLow()).isFalse();
    AtomicBoolean low = new AtomicBoolean(true);
    disks.setLocal(low::get, () -> !low.get());
    assertThat(disks.ownIsLow()).isTrue();
    assertThat(disks.ownHangs()).isFalse();
    low.set(false);
    assertThat(disks.ownIsLow()).isFalse();
    assertThat(disks.ownHangs()).isTrue();
  }
}
