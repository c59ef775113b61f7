package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class RaftGroupInboxTest {
  private final Queue<Runnable> submitted = new ArrayDeque<>();
  private final List<Integer> ran = new ArrayList<>();
  private boolean rejecting;
  private final Executor pool =
      task -> {
        if (rejecting) {
          throw new RejectedExecutionException();
        }
        submitted.add(task);
      };
  private final RaftGroupInbox inbox = new RaftGroupInbox(null, pool);

  private void execute(Runnable task) {
    if (inbox.add(task)) {
      pool.execute(inbox::run);
    }
  }

  private void drain() {
    while (!submitted.isEmpty()) {
      submitted.remove().run();
    }
  }

  @Test
  void resumesAfterARejectedSubmission() {
    rejecting = true;
    assertThatThrownBy(() -> execute(() -> ran.add(1)))
        .isInstanceOf(RejectedExecutionException.class);
    rejecting = false;
    execute(() -> ran.add(2));
    drain();
    assertThat(ran).containsExactly(1, 2);
  }

  @Test
  void resumesAfterARejectedYield() {
    IntStream.range(0, 40).forEach(i -> inbox.add(() -> ran.add(i)));
    rejecting = true;
    assertThatThrownBy(inbox::run).isInstanceOf(RejectedExecutionException.class);
    rejecting = false;
    execute(() -> ran.add(40));
    drain();
    assertThat(ran).hasSize(41).isSorted();
  }

  @Test
  void runsOneTaskAtATime() {
    execute(
        () -> {
          drain();
          ran.add(1);
        });
    execute(() -> ran.add(2));
    drain();
    assertThat(ran).containsExactly(1, 2);
  }
}
