package io.millrace.transaction;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.common.Meters;
import io.millrace.transaction.message.TransactionState;
import java.util.List;

/** The metrics of transactions. Only the coordinator reports values. */
final class TransactionMetrics {

  private static final String ENDED = "millrace.transactions";
  private static final String ENDED_HELP = "Transactions that this coordinator has ended";

  private final Counter committed;
  private final Counter aborted;
  private final Counter forced;

  TransactionMetrics(BrokerServices broker, TransactionRegistry registry) {
    MeterRegistry meters = broker.meters();
    committed = Meters.counter(meters, ENDED, ENDED_HELP, "outcome", "committed");
    aborted = Meters.counter(meters, ENDED, ENDED_HELP, "outcome", "aborted");
    forced = Meters.counter(meters, ENDED, ENDED_HELP, "outcome", "forced_abort");
    Meters.gauge(
        meters,
        "millrace.transaction.oldest.age.seconds",
        "Age of the oldest transaction that is open or ending",
        () -> {
          long now = broker.clock().clusterMillis();
          List<TransactionState> unfinished =
              broker.metadataGroup().isReady() ? registry.unfinished() : List.of();
          return unfinished.stream()
              .mapToDouble(state -> Math.max(0, now - state.getStartedMillis()) / 1e3)
              .max()
              .orElse(0);
        });
  }

  void decided(TransactionState state) {
    (TransactionRegistry.isCommit(state) ? committed : state.getForced() ? forced : aborted)
        .increment();
  }
}
