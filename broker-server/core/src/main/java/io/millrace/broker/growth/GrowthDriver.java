package io.millrace.broker.growth;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.growth.BarrierGate;
import io.millrace.protocol.message.BarrierProgressRequest;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Adds partitions to a topic without breaking the order of its keys. On each partition that this
 * broker leads, it takes three steps:
 *
 * <ol>
 *   <li>It appends a <em>barrier</em>. That entry separates the records that were routed with the
 *       old partition count from those with the new one.
 *   <li>Once all partitions have their barrier, it publishes the new count to the producers.
 *   <li>It lets a consumer group read past the barrier once that group has finished the older
 *       records of the same keys. Until then, the group waits at its {@link BarrierGate}.
 * </ol>
 *
 * <p>The driver is stateless and every step is idempotent, so a new leader continues where the old
 * one stopped. {@link #pass} runs on one thread and may block.
 */
public record GrowthDriver(
    MetadataService metadata, PartitionLookup partitions, BarrierProgress progress) {

  private static final Logger LOG = LoggerFactory.getLogger(GrowthDriver.class);

  private static final long INTERVAL_MILLIS = 100;
  private static final long IDLE_MILLIS = 1000;
  private static final long COMMAND_MILLIS = 5000;

  /** Takes the next steps, and returns the delay until the next pass in milliseconds. */
  public long pass() throws InterruptedException {
    List<TopicEntry> grown =
        metadata.state().topics().stream().filter(t -> !t.previousCounts().isEmpty()).toList();
    for (TopicEntry topic : grown) {
      List<Partition> led =
          IntStream.range(0, topic.partitions().size())
              .mapToObj(number -> partitions.find(topic.id(), number))
              .filter(partition -> partition != null && partition.leaderTerm() != 0)
              .toList();
      appendBarriers(topic, led);
      if (topic.pendingPartitions() > 0 && led.stream().anyMatch(p -> p.id().partition() == 0)) {
        publish(topic);
      }
      openGates(topic, led);
    }
    cancelChecksThatBlockProducers();
    return grown.isEmpty() ? IDLE_MILLIS : INTERVAL_MILLIS;
  }

  /**
   * Cancels each {@link EmptyTopicCheck} that has made a partition reject a write. The broker that
   * began the check may have crashed, and the partition would then reject writes forever.
   */
  private void cancelChecksThatBlockProducers() throws InterruptedException {
    for (Partition partition : partitions.all()) {
      long seal = partition.rules().blockingSeal();
      TopicEntry topic = seal == 0 ? null : metadata.state().topic(partition.id().topicId());
      if (topic != null && seal > topic.liftedSeal() && topic.pendingPartitions() == 0) {
        // The next pass repeats this if it fails.
        metadata.submitAndWait(
            MetadataCommands.publishPartitions(topic.id(), topic.partitions().size(), seal),
            COMMAND_MILLIS);
      }
    }
  }

  private void appendBarriers(TopicEntry topic, List<Partition> led) {
    int count = topic.partitions().size();
    List<Partition> missing =
        led.stream().filter(p -> p.barrierGates().barriers().newest() < count).toList();
    // Append barriers only if the leader of every partition responds. Producers pause from the
    // first barrier to the last, so a missing leader would prolong that pause.
    if (!missing.isEmpty() && newestBarriers(topic).size() >= count) {
      missing.forEach(partition -> partition.maintenance().appendBarrier(count));
    }
  }

  private void publish(TopicEntry topic) throws InterruptedException {
    int count = topic.partitions().size();
    if (newestBarriers(topic).values().stream().filter(each -> each == count).count() < count) {
      return;
    }
    Status status =
        metadata.submitAndWait(
            MetadataCommands.publishPartitions(topic.id(), count, topic.nextSeal()),
            COMMAND_MILLIS);
    if (status instanceof Failure error) {
      LOG.info(
          "Failed to finish adding partitions to {}; will retry: {}",
          topic.name(),
          error.message());
    }
  }

  private Map<Integer, Integer> newestBarriers(TopicEntry topic) {
    return Platform.current().join(progress.collect(topic, request(topic, "", 0)));
  }

  /**
   * Asks the other partitions how far each waiting group has got, and opens its gate accordingly.
   *
   * <p>The gates are collected before the question is sent. A group gets a new gate when its
   * offsets are reset, and an answer from before the reset would open that gate too early.
   */
  private void openGates(TopicEntry topic, List<Partition> led) {
    Map<BarrierGate, Integer> gates = new LinkedHashMap<>();
    for (Partition partition : led) {
      for (BarrierGate gate : partition.barrierGates().takeUnchecked()) {
        gates.put(gate, partition.id().partition());
      }
    }
    KeyMoves moves = KeyMoves.of(topic);
    Map<BarrierProgressRequest, CompletableFuture<Map<Integer, Integer>>> byGroup = new HashMap<>();
    List<CompletableFuture<Void>> checks = new ArrayList<>();
    gates.forEach(
        (gate, partition) -> {
          var request = request(topic, gate.group(), gate.queueId());
          var response = byGroup.computeIfAbsent(request, each -> progress.collect(topic, each));
          checks.add(response.thenAccept(reached -> gate.checked(moves.check(partition, reached))));
        });
    checks.forEach(Platform.current()::join);
  }

  private static BarrierProgressRequest request(TopicEntry topic, String group, long queueId) {
    return BarrierProgressRequest.newBuilder()
        .setTopicId(Uuids.toBytes(topic.id()))
        .setGroup(group)
        .setQueueId(queueId)
        .build();
  }
}
