package io.millrace.simulation.cluster;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.message.TransactionEndRequest;
import io.millrace.protocol.message.TransactionEpochResponse;
import io.millrace.protocol.message.TransactionInitRequest;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.tools.fault.torture.History;
import io.millrace.tools.fault.torture.TransactionChecker;
import io.millrace.tools.fault.torture.TransactionChecker.Item;
import java.util.List;

/** Transactions across three partitions that commit, abort or are abandoned, and their readers. */
final class TransactionWorkload implements Workload {

  private static final int PARTITIONS = 3;
  private static final String READER = "the reader";

  private final Run run;
  private final Topic topic;
  private final TransactionChecker checker;
  private final long[] positions = new long[PARTITIONS];
  private final Producer producer;

  /** Null if the next transaction needs a new producer. */
  private TransactionRef current;

  TransactionWorkload(Run run, Client operator) {
    this.run = run;
    topic = operator.createTopic("atomic", TopicSettings.newBuilder().setPartitions(PARTITIONS));
    checker = new TransactionChecker(run.checker, "");
    checker.addReader(READER);
    producer = new Producer(topic, 0, operator);
    run.repeat("transactions", 400, this::transact);
    run.repeat("committed reader", 1000, client -> catchUp(client, run.random.nextInt(PARTITIONS)));
  }

  private void transact(Client client) {
    if (current == null) {
      var init =
          TransactionInitRequest.newBuilder()
              .setTransaction(TransactionRef.newBuilder().setId("t"))
              .setTimeoutMillis(10_000)
              .setInstance(run.random.nextLong());
      adopt(client.askCoordinator(ApiKind.TRANSACTION_INIT, init));
    }
    TransactionChecker.Transaction transaction = checker.begin("t");
    try {
      producer.begin(current);
      for (int writes = run.random.nextInt(1, 4); writes > 0; writes--) {
        TopicPartition partition = topic.partition(run.random.nextInt(PARTITIONS));
        int value = checker.write(transaction, partition, null);
        checker.acked(
            new Item(partition, producer.send(client, partition.partition(), 0, value), value));
      }
      client.sleep(run.random.nextInt(1000)); // Lets faults hit an open transaction.
      checker.ended(transaction, end(client, transaction));
    } catch (MillraceException e) {
      // A timeout has aborted it, or the late request of a predecessor has fenced this producer.
      Client.expect(
          e,
          ErrorCode.TRANSACTION_ABORTED,
          ErrorCode.PRODUCER_FENCED,
          ErrorCode.UNKNOWN_TRANSACTIONAL_ID);
      checker.ended(
          transaction,
          e.code() == ErrorCode.TRANSACTION_ABORTED ? History.Status.FAIL : History.Status.UNKNOWN);
      current = null;
    }
  }

  private History.Status end(Client client, TransactionChecker.Transaction transaction) {
    if (run.random.nextInt(10) == 0) {
      current = null; // The producer crashes.
      return History.Status.FAIL;
    }
    boolean commit = run.random.nextInt(4) > 0;
    if (commit) {
      checker.committing(transaction);
    }
    adopt(
        client.askCoordinator(
            ApiKind.TRANSACTION_END,
            TransactionEndRequest.newBuilder().setTransaction(current).setCommit(commit)));
    return commit ? History.Status.OK : History.Status.FAIL;
  }

  private void adopt(TransactionEpochResponse granted) {
    current =
        TransactionRef.newBuilder()
            .setId("t")
            .setProducerId(granted.getProducerId())
            .setEpoch(granted.getEpoch())
            .build();
  }

  /**
   * Reads past all records that are acknowledged by now, so a missing marker stalls this client.
   */
  private void catchUp(Client client, int partition) {
    long end = run.checker.highWatermark(topic.partition(partition));
    while (positions[partition] < end) {
      Client.Fetched fetched = client.fetch(topic, partition, positions[partition]);
      read(READER, partition, fetched.records());
      positions[partition] = fetched.next();
    }
  }

  private void read(String reader, int partition, List<RecordView> records) {
    records.forEach(
        record ->
            checker.read(
                reader,
                new Item(topic.partition(partition), record.offset(), Producer.valueOf(record))));
  }

  @Override
  public void verify(Client client) {
    for (int partition = 0; partition < PARTITIONS; partition++) {
      catchUp(client, partition);
      read(TransactionChecker.FINAL_READER, partition, client.readAll(topic, partition));
    }
    checker.verify(run.checker);
  }
}
