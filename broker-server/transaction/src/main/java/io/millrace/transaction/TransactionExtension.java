package io.millrace.transaction;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.Restorer;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.limit.Limit;
import io.millrace.protocol.batch.ControlType;
import java.util.List;
import java.util.Optional;

/** Wires the transactions' requests, their coordinator and their partition state into a broker. */
public final class TransactionExtension implements Extension {

  static final ConfigKey<Long> MEMORY_BYTES =
      ConfigKey.stateMemory(
          "transaction.memory.bytes",
          "transactional ids, and again for the transactions in partitions");

  static final Limit ID_MEMORY =
      new Limit(
          "bytes of transactional ids in the cluster",
          MEMORY_BYTES,
          "Reuse ids, wait 15 minutes for idle ones to expire");
  static final Limit PARTITION_MEMORY =
      new Limit(
          "bytes of open transactions and aborted ranges on a broker",
          MEMORY_BYTES,
          "End open transactions, delete old records");

  @SuppressWarnings("NullAway.Init") // Set by install.
  private TransactionService service;

  @Override
  public String name() {
    return "millrace-transaction";
  }

  @Override
  public List<ConfigKey<?>> settings() {
    return List.of(MEMORY_BYTES);
  }

  @Override
  public Optional<Restorer> restorer() {
    return Optional.of(new TransactionRestorer());
  }

  @Override
  public void install(BrokerServices broker) {
    service = new TransactionService(broker);
    broker.metadataGroup().setSecondMachine(service.registry);
    broker.extendPartitions(
        ControlType.TRANSACTION, partition -> new Participant(service, partition));
    broker.coordinators().add(service);
    new TransactionApis(service, broker.events()).register(broker.routes());
  }

  /** Returns the service for other listeners, once the module is installed. */
  public TransactionService service() {
    return service;
  }
}
