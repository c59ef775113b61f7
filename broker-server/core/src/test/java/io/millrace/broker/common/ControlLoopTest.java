package io.millrace.broker.common;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class ControlLoopTest {

  @Test
  void runsAtStartWhenWokenAndAfterAnException() throws InterruptedException {
    AtomicInteger count = new AtomicInteger();
    BlockingQueue<Integer> runs = new LinkedBlockingQueue<>();
    ControlLoop.Task task =
        () -> {
          runs.add(count.incrementAndGet());
          if (count.get() == 2) {
            throw new IllegalStateException("injected");
          }
          return Long.MAX_VALUE;
        };
    try (ControlLoop loop = new ControlLoop(TestExecutors.of(1), "test", task)) {
      loop.start();
      assertThat(runs.take()).isEqualTo(1);
      loop.wake();
      assertThat(runs.take()).isEqualTo(2);
      assertThat(runs.take()).isEqualTo(3);
    }
    assertThat(runs).isEmpty();
  }
}
