package io.millrace.simulation.cluster;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.TransactionEndRequest;
import io.millrace.protocol.message.TransactionEpochResponse;
import io.millrace.protocol.message.TransactionInitRequest;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.simulation.Feature;
import java.util.List;
import java.util.function.BiConsumer;

/** Writes transactions to any topics that have them. It commits, aborts, stalls and crashes. */
final class TransactionalProducer {

  private final Run run;
  private final String id;
  private int timeoutMillis;

  /** Null if the next transaction needs a new epoch from the coordinator. */
  private TransactionRef epoch;

  // Of the open transaction, which is null if there is none.
  private Transaction open;
  private Producer producer;

  /** The last transaction that was ended or abandoned, or null. */
  private Past past;

  private record Past(Transaction transaction, TransactionRef epoch, Producer producer) {}

  TransactionalProducer(Run run, String id) {
    this.run = run;
    this.id = id;
  }

  /** Takes one step, so that faults and restores also fall between the writes of a transaction. */
  void step(Client client) {
    if (open != null && run.random.nextInt(40) == 0) {
      client.sleep(timeoutMillis + run.random.nextInt(1000));
    } else if (open == null || run.random.nextBoolean()) {
      write(client, (epoch, transaction) -> {});
    } else {
      end(client);
    }
  }

  /** Writes a record, and then runs an action in the same transaction, unless that has failed. */
  void write(Client client, BiConsumer<TransactionRef, Transaction> then) {
    if (open == null) {
      begin(client);
    }
    try {
      producer.batchOf(List.of(anyWrite(open)), 0).send(client);
      if (past != null && run.random.nextInt(5) == 0) {
        sendLateRequests(client);
      }
      then.accept(epoch, open);
    } catch (MillraceException e) {
      failed(e);
    }
  }

  private Write anyWrite(Transaction transaction) {
    Topic topic =
        run.anyOf(run.topics.stream().filter(each -> each.has(Feature.TRANSACTIONS)).toList());
    return Write.random(
        run, run.anyOf(topic.partitions()), run.random.nextInt(topic.keys), transaction);
  }

  /** A record and an End of the past transaction arrive during the open one (KIP-890). */
  private void sendLateRequests(Client client) {
    Write neverCommitted = anyWrite(new Transaction(run));
    past.producer
        .batchOf(List.of(neverCommitted), 0)
        .sendAhead(client, client.leaderOf(neverCommitted.partition));
    boolean commit = run.random.nextBoolean();
    var end = TransactionEndRequest.newBuilder().setTransaction(past.epoch).setCommit(commit);
    if (client.tryQuietly(
        () -> client.call(client.leaderOf(Client.COORDINATOR), ApiKind.TRANSACTION_END, end))) {
      past.transaction.resolve(commit, commit ? "has committed late" : "has aborted late", id);
    }
  }

  private void begin(Client client) {
    if (epoch == null) {
      timeoutMillis = run.random.nextInt(2000, 6000);
      var init =
          TransactionInitRequest.newBuilder()
              .setTransaction(TransactionRef.newBuilder().setId(id))
              .setTimeoutMillis(timeoutMillis)
              .setInstance(run.random.nextLong());
      adopt(client.askCoordinator(ApiKind.TRANSACTION_INIT, init));
    }
    open = new Transaction(run);
    producer = new Producer(run, epoch, Connection.TIMEOUT_MILLIS);
  }

  /** Ends or abandons the open transaction, if there is one. */
  void end(Client client) {
    if (open == null) {
      return;
    }
    past = new Past(open, epoch, producer);
    if (run.random.nextInt(15) == 0) {
      crash();
      return;
    }
    boolean commit = run.random.nextInt(4) > 0;
    if (commit) {
      open.requestCommit();
    }
    try {
      adopt(
          client.askCoordinator(
              ApiKind.TRANSACTION_END,
              TransactionEndRequest.newBuilder().setTransaction(epoch).setCommit(commit)));
      open.resolve(commit, commit ? "has committed" : "has aborted", id);
      open = null;
    } catch (MillraceException e) {
      failed(e);
    }
  }

  /**
   * A timeout or a restore has aborted it, or a predecessor's late request has fenced this
   * producer.
   */
  private void failed(MillraceException error) {
    Client.expect(
        error,
        ErrorCode.TRANSACTION_ABORTED,
        ErrorCode.PRODUCER_FENCED,
        ErrorCode.UNKNOWN_TRANSACTIONAL_ID);
    if (error.code() == ErrorCode.TRANSACTION_ABORTED) {
      open.resolve(false, "was told of an abort", id);
    }
    crash();
  }

  private void crash() {
    open = null;
    epoch = null;
  }

  private void adopt(TransactionEpochResponse granted) {
    epoch =
        TransactionRef.newBuilder()
            .setId(id)
            .setProducerId(granted.getProducerId())
            .setEpoch(granted.getEpoch())
            .build();
  }
}
