package io.millrace.broker.replica.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.ManualScheduler;
import io.millrace.broker.datadir.DataDirectoryException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

class FirstStartTest {
  private final List<String> steps = new ArrayList<>();
  private final ManualScheduler scheduler = new ManualScheduler();

  private FirstStart start(int self, boolean undecided, Integer... configured) {
    var start =
        new FirstStart(
            self,
            undecided,
            Set.of(configured),
            voters -> steps.add("found " + voters),
            Runnable::run,
            steps::add);
    start.listening(scheduler);
    start.whenDecided(() -> steps.add("register"));
    return start;
  }

  @Test
  void foundsOnlyWhenAllPeersAreNew() {
    FirstStart start = start(1, true, 1, 2, 3, 4);
    List.of(2, 2, 3, 9).forEach(peer -> start.peerConnected(peer, false));
    assertThat(steps).isEmpty();
    start.peerConnected(4, false);
    assertThat(steps).containsExactly("found [1, 2, 3]", "register");
  }

  @Test
  void joinsIfOnePeerKnowsTheCluster() {
    FirstStart start = start(1, true, 1, 2, 3);
    start.peerConnected(2, false);
    start.peerConnected(3, true);
    start.peerConnected(3, false);
    assertThat(steps).containsExactly("register");
  }

  @Test
  void singleBrokerJoinsIfItsClusterHasGrown() {
    FirstStart start = start(7, true, 7);
    scheduler.advance(FirstStart.LISTEN_MILLIS - 1);
    start.peerConnected(8, true);
    scheduler.advance(1);
    assertThat(steps).containsExactly("register");
  }

  @Test
  void singleBrokerFoundsIfNoPeerKnowsACluster() {
    start(7, true, 7).peerConnected(8, false);
    scheduler.advance(FirstStart.LISTEN_MILLIS);
    assertThat(steps).containsExactly("found [7]", "register");
  }

  @Test
  void directoryWithARoleNeverFounds() {
    start(7, false, 7);
    assertThat(steps).containsExactly("register");
  }

  @Test
  void brokerBeyondTheVotersJoins() {
    start(4, true, 1, 2, 3, 4);
    assertThat(steps).containsExactly("register");
  }

  @Test
  void failedWriteStopsTheBroker() {
    Consumer<List<Integer>> failing =
        voters -> {
          throw new DataDirectoryException(
              "write to", Path.of("data"), new IOException("disk full"));
        };
    var start = new FirstStart(7, true, Set.of(7, 8), failing, Runnable::run, steps::add);
    start.whenDecided(() -> steps.add("register"));
    start.peerConnected(8, false);
    assertThat(steps).singleElement().asString().contains("Cannot create", "disk full");
  }
}
