package io.millrace.queue;

import static io.millrace.broker.monitor.SampledMetric.Type.COUNTER;
import static io.millrace.broker.monitor.SampledMetric.Type.MAX;
import static io.millrace.broker.monitor.SampledMetric.Type.SUM;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import io.millrace.broker.common.Meters;
import io.millrace.broker.monitor.SampledMetric;
import io.millrace.broker.monitor.Sampler;
import io.millrace.protocol.message.QueuePartitionStats;
import io.millrace.queue.engine.QueueService;

/** Samples the queues in the partitions that this broker leads. */
public final class QueueMetrics {

  private final QueueService service;
  private final SampledMetric records;
  private final SampledMetric oldestAge;
  private final SampledMetric acks;
  private final SampledMetric redeliveries;
  private final SampledMetric deadLetters;

  public QueueMetrics(Sampler sampler, MeterRegistry meters, QueueService service) {
    this.service = service;
    records = sampler.metric(SUM, "millrace.queue.records", "Unfinished records");
    oldestAge =
        sampler.metric(MAX, "millrace.queue.oldest.age.seconds", "Age of the oldest record");
    acks = sampler.metric(COUNTER, "millrace.queue.acks", "Records acknowledged");
    redeliveries = sampler.metric(COUNTER, "millrace.queue.redeliveries", "Repeated deliveries");
    deadLetters = sampler.metric(COUNTER, "millrace.queue.dead.letters", "Records dead-lettered");
    Meters.budget(meters, "queues", service.memory.total()::used, () -> service.maxMemoryBytes);
    service.memory.registerLeaderShare(meters, "queues_led");
    service.responses.register(meters, "queue_responses");
  }

  public void sample() {
    for (QueueService.Stats each : service.stats()) {
      add(Tags.of("queue", each.queue(), "topic", each.topic()), each.stats());
    }
  }

  private void add(Tags queue, QueuePartitionStats stats) {
    records.add(queue.and("state", "ready"), stats.getReady());
    records.add(queue.and("state", "unindexed"), stats.getUnindexed());
    records.add(queue.and("state", "in_flight"), stats.getInFlight());
    records.add(queue.and("state", "delayed"), stats.getDelayed());
    records.add(queue.and("state", "blocked"), stats.getBlocked());
    records.add(queue.and("state", "dead"), stats.getDead());
    oldestAge.add(queue, stats.getOldestAgeMillis() / 1e3);
    // A sum over partitions would jump whenever this broker gains or loses a leadership.
    Tags partition = queue.and("partition", String.valueOf(stats.getPartition()));
    acks.add(partition, stats.getTotals().getAcked());
    redeliveries.add(partition, stats.getTotals().getRedelivered());
    deadLetters.add(partition, stats.getTotals().getDeadLettered());
  }
}
