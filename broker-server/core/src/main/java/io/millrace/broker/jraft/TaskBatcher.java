package io.millrace.broker.jraft;

import io.millrace.pools.RaftPools;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.Executor;

/** Submits the work for the messages of one frame with few wake-ups. Not thread-safe. */
final class TaskBatcher {

  private record Task(Executor executor, List<Runnable> steps) implements Runnable {
    @Override
    public void run() {
      steps.forEach(RaftPools::runReportingFailure);
    }
  }

  private final int stepsPerTask;
  private final Deque<Task> tasks = new ArrayDeque<>();

  TaskBatcher(int stepsPerTask) {
    this.stepsPerTask = stepsPerTask;
  }

  void add(Executor executor, Runnable step) {
    Task last = tasks.peekLast();
    if (last == null || last.executor() != executor || last.steps().size() == stepsPerTask) {
      last = new Task(executor, new ArrayList<>(stepsPerTask));
      tasks.add(last);
    }
    last.steps().add(step);
  }

  void submit() {
    RaftPools.submitTogether(() -> tasks.forEach(task -> task.executor().execute(task)));
  }
}
