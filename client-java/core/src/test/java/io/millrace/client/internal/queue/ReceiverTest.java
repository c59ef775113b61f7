package io.millrace.client.internal.queue;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.internal.queue.Receiver.Route;
import io.millrace.client.internal.queue.Receiver.Source;
import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ReceiverTest {

  /** Returns the leaders of twelve records, for a worker with a prefetch of 1. */
  private static String leadersPolled(long nanosPerRecord) {
    List<Source> sources =
        Stream.of(1, 2, 3).map(id -> new Source(new Route(id, List.of(id)))).toList();
    var leaders = new StringBuilder();
    for (int record = 1; record <= 12; record++) {
      long now = record * nanosPerRecord;
      Source next = Collections.min(sources, Source.pollOrder(now));
      next.polledAt(now);
      leaders.append(next.route.leader());
    }
    return leaders.toString();
  }

  @Test
  void fastWorkerStaysWithEachLeaderBriefly() {
    assertThat(leadersPolled(Receiver.STICKY_NANOS / 4)).isEqualTo("111122223333");
  }

  @Test
  void slowWorkerChangesLeadersAfterEachRecord() {
    assertThat(leadersPolled(Receiver.STICKY_NANOS)).isEqualTo("123123123123");
  }
}
