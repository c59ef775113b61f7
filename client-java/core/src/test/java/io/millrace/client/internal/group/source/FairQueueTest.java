package io.millrace.client.internal.group.source;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** Each element is the number of its partition. */
class FairQueueTest {

  private final FairQueue<Integer> queue = new FairQueue<>();

  private void add(int partition, int count) {
    for (int i = 0; i < count; i++) {
      queue.addLast(partition, partition);
    }
  }

  /** Simulates one worker and returns how many records of each partition it processed. */
  private int[] run(int records, long... nanosByPartition) {
    int[] counts = new int[nanosByPartition.length];
    for (int i = 0; i < records; i++) {
      int partition = queue.poll();
      queue.workerStarted(partition);
      queue.workerFinished(partition, nanosByPartition[partition]);
      counts[partition]++;
    }
    return counts;
  }

  @Test
  void equalBacklogsGetEqualShares() {
    add(0, 100);
    add(1, 100);
    add(2, 100);
    assertThat(run(30, 5, 5, 5)).containsExactly(10, 10, 10);
  }

  @Test
  void sharesTimeRatherThanRecords() {
    add(0, 1_000);
    add(1, 1_000);
    assertThat(run(303, 100, 1)).containsExactly(3, 300);
  }

  @Test
  void idlePartitionCannotSaveUpABurst() {
    add(0, 1_000);
    run(500, 5, 5);
    add(1, 1_000);
    assertThat(run(20, 5, 5)).containsExactly(10, 10);
  }

  @Test
  void prefersThePartitionWithFewerWorkers() {
    add(0, 100);
    queue.workerStarted(queue.poll());
    add(1, 10);
    assertThat(run(12, 5, 5)).containsExactly(2, 10);
  }
}
