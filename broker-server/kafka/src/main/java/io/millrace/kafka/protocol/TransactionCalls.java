package io.millrace.kafka.protocol;

import io.millrace.auth.Permission;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.transaction.ConnectionOrder;
import io.millrace.transaction.TransactionCoordinator;
import io.millrace.transaction.TransactionService;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.protocol.Errors;

/** Calls the transaction coordinator for Kafka requests, and translates its errors. Thread-safe. */
public record TransactionCalls(TransactionService service) {

  /** Authorizes a producer's request, and returns the name of its transaction. */
  public static TransactionRef sender(
      KafkaRequest<?> request, String id, long producerId, short epoch) {
    request.caller().require(Permission.TRANSACTION_WRITE, id);
    return TransactionRef.newBuilder().setId(id).setProducerId(producerId).setEpoch(epoch).build();
  }

  /** Closes the connection if a request of protocol version 1 may be late. */
  public static void requireInOrder(
      TransactionCoordinator coordinator,
      KafkaRequest<?> request,
      TransactionRef sender,
      ConnectionOrder.Lane lane) {
    if (!coordinator.isInOrder(sender, lane, request.connection().id())) {
      throw new CloseConnectionException(
          "its request may belong to an earlier transaction of " + sender.getId());
    }
  }

  /**
   * Runs an action on the coordinator's thread. The future fails with an {@link ApiException}.
   *
   * @param knowsFenced whether the request's version has the error PRODUCER_FENCED (KIP-588)
   */
  public <T> CompletableFuture<T> submit(
      boolean knowsFenced, Function<TransactionCoordinator, CompletableFuture<T>> action) {
    Errors fenced = knowsFenced ? Errors.PRODUCER_FENCED : Errors.INVALID_PRODUCER_EPOCH;
    return submit(fenced, fenced, action);
  }

  /**
   * Like {@link #submit(boolean, Function)}, with the errors for a producer that was replaced, and
   * for one whose transaction was aborted by its timeout or an operator.
   */
  public <T> CompletableFuture<T> submit(
      Errors fenced,
      Errors aborted,
      Function<TransactionCoordinator, CompletableFuture<T>> action) {
    return service
        .submit(action)
        .exceptionally(
            failure -> {
              if (failure.getCause() instanceof CloseConnectionException close) {
                throw close;
              }
              ErrorInfo cause = FatalErrorHandler.toError(failure);
              throw KafkaErrors.ofTransaction(ErrorCode.of(cause.getCode()), fenced, aborted)
                  .exception(cause.getText());
            });
  }
}
