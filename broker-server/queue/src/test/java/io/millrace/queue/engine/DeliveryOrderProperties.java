package io.millrace.queue.engine;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueuePriority;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import io.millrace.queue.index.DedupWindow;
import io.millrace.queue.index.IndexStore;
import io.millrace.queue.index.QueueRecord;
import io.millrace.queue.index.TestRecords;
import io.millrace.queue.state.QueueState;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

/** Checks the order in which one broker delivers the records of several partitions. */
class DeliveryOrderProperties {

  private record Job(Partition partition, long offset, String priority) {}

  private static final class Partition implements PartitionChooser.Candidate {
    final List<Job> jobs = new ArrayList<>();

    final QueueInfo queue =
        QueueInfo.newBuilder()
            .setSettings(QueueSettings.newBuilder().setMaxAttempts(Integer.MAX_VALUE))
            .build();
    final QueueState state = new QueueState(1, 0);

    /** Plain records never open the store. */
    final IndexStore store = new IndexStore(Path.of("unused"), 0);

    final QueueEngine engine =
        new QueueEngine(
            queue,
            state,
            store,
            new DedupWindow(queue, 0, state, store, new TestRecords.Log(List.of())),
            new Random(1),
            change -> {});

    Job add(String priority) {
      Job job = new Job(this, jobs.size(), priority);
      jobs.add(job);
      var headers = List.of(new Header(QueueHeaders.PRIORITY, priority.getBytes(UTF_8)));
      engine.index(
          List.of(new QueueRecord(TestRecords.at(job.offset, 0, null, headers), 0, false)));
      return job;
    }

    @Override
    public boolean hasReady(QueuePriority priority) {
      return !engine.peek(priority, 1, 1, jobs.size()).isEmpty();
    }
  }

  private PartitionChooser chooser;
  private List<Partition> partitions;
  private long lease;

  /**
   * Urgent jobs arrive faster than they are consumed, and some jobs come back forever. A job needs
   * a turn of its priority (1 in 65 batches at worst), of its partition, and of first deliveries (1
   * in 17), for itself and for each older job in the same position.
   */
  @Property(tries = 40)
  void everyJobIsDeliveredWithinABoundedNumberOfBatches(
      @ForAll long seed,
      @ForAll @IntRange(min = 1, max = 5) int count,
      @ForAll @IntRange(min = 1, max = 4) int batch) {
    Random random = new Random(seed);
    start(count);
    Set<Job> waiting = new HashSet<>();
    Set<Job> returning = new HashSet<>();
    for (int i = 0; i < 12; i++) {
      Job job =
          partitions.get(random.nextInt(count)).add(QueueRecord.PRIORITIES.get(random.nextInt(3)));
      waiting.add(job);
      if (random.nextInt(4) == 0) {
        returning.add(job);
      }
    }
    long bound = 12L * 65 * count * 17;
    int high = 0;
    int lower = 0;
    for (int batches = 0; !waiting.isEmpty(); batches++) {
      assertThat(batches).as("batches before %s", waiting).isLessThan((int) bound);
      IntStream.range(0, batch).forEach(i -> partitions.get(random.nextInt(count)).add("high"));
      for (Job job : receive(batch)) {
        waiting.remove(job);
        high += job.priority.equals("high") ? 1 : 0;
        lower += job.priority.equals("high") ? 0 : 1;
        var again = random.nextBoolean() ? SettleAction.SETTLE_RELEASE : SettleAction.SETTLE_RETRY;
        settle(job, returning.contains(job) ? again : SettleAction.SETTLE_ACK);
      }
      assertThat(lower).as("lower deliveries").isLessThanOrEqualTo(high / 16 + (high + lower) / 64);
    }
  }

  @Example
  void lowerPrioritiesGetTheirTurnsInAnyPartition() {
    start(3);
    Job low = partitions.get(0).add("low");
    Job normal = partitions.get(1).add("normal");
    IntStream.range(0, 100).forEach(i -> partitions.get(2).add("high"));
    List<Job> order = Stream.generate(() -> receive(1).get(0)).limit(102).toList();
    assertThat(order.indexOf(normal)).isEqualTo(16);
    assertThat(order.indexOf(low)).isEqualTo(64);
  }

  @Example
  void redeliveryKeepsItsPriority() {
    start(1);
    Job low = partitions.get(0).add("low");
    settle(receive(1).get(0), SettleAction.SETTLE_RETRY);
    Job high = partitions.get(0).add("high");
    assertThat(receive(2)).containsExactly(high);
    assertThat(receive(2)).containsExactly(low);
  }

  @Example
  void redeliveriesAndNewJobsTakeTurnsUnlessTheConsumerLimitsRedeliveries() {
    start(1);
    Partition partition = partitions.get(0);
    List<Job> jobs = Stream.generate(() -> partition.add("normal")).limit(4).toList();
    settle(receive(1).get(0), SettleAction.SETTLE_RETRY);

    assertThat(partition.engine.peek(QueuePriority.PRIORITY_NORMAL, 9, 0, Long.MAX_VALUE))
        .containsExactly(1L, 2L, 3L);
    for (Job next : jobs.subList(1, 4)) {
      assertThat(receive(1)).containsExactly(jobs.get(0));
      settle(jobs.get(0), SettleAction.SETTLE_RELEASE);
      assertThat(receive(1)).containsExactly(next);
    }
  }

  private void start(int count) {
    chooser = new PartitionChooser();
    partitions = Stream.generate(Partition::new).limit(count).toList();
  }

  private List<Job> receive(int wanted) {
    List<Job> received = new ArrayList<>();
    chooser.serve(
        partitions,
        wanted,
        (partition, turn) -> {
          var offsets =
              partition.engine.peek(
                  turn.priority(), turn.maxRecords(), Integer.MAX_VALUE, Long.MAX_VALUE);
          partition.engine.lease(offsets, ++lease, "worker", 1000);
          offsets.forEach(offset -> received.add(partition.jobs.get(offset.intValue())));
          return offsets.size();
        });
    return received;
  }

  private void settle(Job job, SettleAction action) {
    job.partition.engine.settle(
        Settlement.newBuilder()
            .setLease(lease)
            .setAction(action)
            .setMillis(0)
            .addOffsets(OffsetRange.newBuilder().setFirst(job.offset).setEnd(job.offset + 1))
            .build());
  }
}
