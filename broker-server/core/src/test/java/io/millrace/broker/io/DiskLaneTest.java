package io.millrace.broker.io;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.ManualScheduler;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class DiskLaneTest {

  private final ManualScheduler time = new ManualScheduler();
  private final List<Integer> ran = new ArrayList<>();
  private DiskLane lane = new DiskLane(time, Runnable::run);

  private List<DiskLane.Job> submit(int count) {
    return IntStream.range(0, count).mapToObj(id -> lane.submit(() -> ran.add(id))).toList();
  }

  @Test
  void spreadsABurstAndKeepsItsOrder() {
    submit(30);
    assertThat(ran).containsExactly(0);

    time.advance(1_000);
    assertThat(ran).hasSizeBetween(7, 21);

    time.advance(4_000);
    assertThat(ran).hasSize(30).isSorted();
  }

  @Test
  void expeditedJobRunsAtOnceAndOnlyOnce() {
    List<DiskLane.Job> jobs = submit(4);

    jobs.get(0).expedite();
    jobs.get(3).expedite();
    jobs.get(1).dequeue();
    assertThat(ran).containsExactly(0, 3);

    time.advance(1_000);
    assertThat(ran).containsExactly(0, 3, 2);
  }

  @Test
  void jobThatNeverEndsDoesNotStopTheOthers() {
    List<Runnable> hung = new ArrayList<>();
    lane = new DiskLane(time, hung::add);

    submit(3);
    time.advance(300);

    assertThat(hung).hasSize(3);
  }

  @Test
  void backlogLevelsOffUnderSteadyLoad() {
    int perSecond = 100;
    for (int second = 1; second <= 120; second++) {
      submit(perSecond);
      time.advance(1_000);
      assertThat(second * perSecond - ran.size()).isLessThan(12 * perSecond);
    }
  }
}
