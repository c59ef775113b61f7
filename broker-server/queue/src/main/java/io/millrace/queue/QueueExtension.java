package io.millrace.queue;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.datadir.DataLayout;

/** Wires the queues' requests, partition state and metrics into a broker. */
public final class QueueExtension implements Extension {

  private QueueService queues;

  @Override
  public String name() {
    return "millrace-queue";
  }

  @Override
  public void install(BrokerServices broker) {
    queues =
        new QueueService(
            broker.executors(),
            DataLayout.queueIndex(broker.dataDirectory()),
            broker.config(),
            broker.metadata(),
            broker.leaders(),
            broker.partitions(),
            broker.network());
    broker.extendPartitions(queues::extend);
    broker.metadataGroup().addListener(queues::metadataChanged);
    new QueueApis(queues, broker.metadataApis(), broker::isCaughtUp, broker.events())
        .register(broker.routes());
    broker.sampler().addSource(new QueueMetrics(broker.sampler(), broker.meters(), queues)::sample);
  }

  @Override
  public void close() {
    if (queues != null) {
      queues.close();
    }
  }
}
