package io.millrace.queue;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.Restorer;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.config.ConfigKey;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.queue.engine.PartitionQueues;
import io.millrace.queue.engine.QueueService;
import io.millrace.queue.state.Queues;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Wires the queues' requests, partition state and metrics into a broker. */
public final class QueueExtension implements Extension {

  private @Nullable QueueService queues;

  @SuppressWarnings("NullAway.Init") // Set by install.
  private QueueApis apis;

  @Override
  public String name() {
    return "millrace-queue";
  }

  @Override
  public List<ConfigKey<?>> settings() {
    return List.of(QueueService.MEMORY_BYTES, QueueService.INDEX_MEMORY_BYTES);
  }

  @Override
  public Optional<Restorer> restorer() {
    return Optional.of(new QueueRestorer());
  }

  @Override
  public void install(BrokerServices broker) {
    broker.metadataGroup().addPart(Queues.NONE);
    broker.onMetadataChange(
        (command, before, after) -> {
          if (Queues.of(before) != Queues.of(after)) { // Most commands keep the instance.
            report(broker.events(), "Created", Queues.of(after), Queues.of(before));
            report(broker.events(), "Deleted", Queues.of(before), Queues.of(after));
          }
        });
    queues = new QueueService(broker);
    broker.readiness().waitAtStartup("queues are building their indexes", queues::isLoading);
    broker.avoidLeadershipWhile(queues::followerLacksIds);
    broker.reportLimits(queues::reachedLimits);
    broker.extendPartitions(
        ControlType.QUEUE, partition -> new PartitionQueues(requireNonNull(queues), partition));
    broker.metadataGroup().addListener(queues::metadataChanged);
    apis = new QueueApis(queues, broker.metadataApis(), broker::isCaughtUp, broker.events());
    apis.register(broker.routes());
    broker.sampler().addSource(new QueueMetrics(broker.sampler(), broker.meters(), queues)::sample);
  }

  /** Returns the operations on queues, once this module is installed. */
  public QueueApis apis() {
    return apis;
  }

  private static void report(EventLog events, String action, Queues queues, Queues except) {
    for (QueueInfo queue : queues.byName().values()) {
      if (!except.byName().containsKey(queue.getName())) {
        events.add(
            EventLog.Kind.ADMIN,
            "%s queue %s on topic %s",
            action,
            queue.getName(),
            queue.getTopic());
      }
    }
  }

  @Override
  public void close() {
    if (queues != null) {
      queues.close();
    }
  }
}
