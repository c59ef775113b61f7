package io.millrace.tools.fault.torture.workload;

import io.millrace.client.internal.network.Api;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.TransactionEndRequest;
import io.millrace.protocol.message.TransactionInfo;
import io.millrace.protocol.message.TransactionListRequest;
import io.millrace.protocol.message.TransactionPhase;
import io.millrace.tools.fault.torture.report.History;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * Delivers a copy of one transaction's End request during a later transaction (KAFKA-17754).
 *
 * <pre>
 * producer                      coordinator
 * End(epoch 4, commit)    ...   delayed in the network
 * End(epoch 4, commit)    ->    the retry commits, and raises the epoch to 5
 * write a                 ->    the next transaction is open
 *                         ...   the first End arrives: only its epoch keeps it from committing a
 * End(epoch 5, abort)     ->
 * </pre>
 *
 * <p>Random network faults would hardly ever cause this order, so this class forges the copy.
 */
final class LateEnd {

  private final History history;
  private final ClusterOperations operations;
  private final String id;
  private TransactionEndRequest.Builder delayed;

  LateEnd(TortureWorkload.Context context, String id) {
    this.history = context.history();
    this.operations = ClusterOperations.of(context.client().admin());
    this.id = id;
  }

  /**
   * Delivers the request that was held back, and holds back the one that will end the current
   * transaction. That transaction must have an acknowledged write, so that it is open.
   */
  void deliverAndHold(boolean commit) throws InterruptedException {
    if (delayed != null) {
      TransactionEndRequest.Builder request = delayed;
      delayed = null;
      history.call(
          "late-end",
          id + " epoch " + request.getTransaction().getEpoch() + " commit " + request.getCommit(),
          () ->
              operations.toCoordinator(
                  Api.TRANSACTION_END, ctx -> request.setContext(ctx).build()));
    }
    var open = history.call("list-transactions", id, this::findOpen);
    if (open.isOk() && open.value().isPresent()) {
      TransactionInfo info = open.value().get();
      delayed = TransactionEndRequest.newBuilder().setCommit(commit);
      delayed
          .getTransactionBuilder()
          .setId(id)
          .setProducerId(info.getProducerId())
          .setEpoch(info.getEpoch());
    }
  }

  /** After a timeout, the listed epoch would be the next transaction's, so the phase matters. */
  private CompletableFuture<Optional<TransactionInfo>> findOpen() {
    var request = TransactionListRequest.newBuilder().setAfter(TransactionWorkload.PREFIX);
    return operations
        .toCoordinator(Api.TRANSACTION_LIST, ctx -> request.setContext(ctx).build())
        .thenApply(
            page ->
                page.getTransactionsList().stream()
                    .filter(each -> each.getId().equals(id))
                    .filter(each -> each.getPhase() == TransactionPhase.TRANSACTION_OPEN)
                    .findAny());
  }
}
