package io.millrace.transaction;

import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.Responder;
import io.millrace.broker.api.Routes;
import io.millrace.broker.api.Scope;
import io.millrace.broker.common.EventLog;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.TransactionAbortRequest;
import io.millrace.protocol.message.TransactionEndRequest;
import io.millrace.protocol.message.TransactionEnlistRequest;
import io.millrace.protocol.message.TransactionEpochResponse;
import io.millrace.protocol.message.TransactionInfo;
import io.millrace.protocol.message.TransactionInitRequest;
import io.millrace.protocol.message.TransactionListRequest;
import io.millrace.protocol.message.TransactionListResponse;
import io.millrace.protocol.message.TransactionMarkerRequest;
import io.millrace.transaction.TransactionCoordinator.Client;
import io.millrace.transaction.message.TransactionState;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;

/** Handles the native requests of transactions; see {@code transaction.proto}. */
record TransactionApis(TransactionService service, EventLog events) {

  private static final int IDS_PER_PAGE = 500;

  /** Ends a page early, because one transaction can list thousands of partitions. */
  private static final int BYTES_PER_PAGE = 1 << 20;

  void register(Routes routes) {
    routes.add(ApiKind.TRANSACTION_INIT, this::init);
    routes.add(ApiKind.TRANSACTION_END, this::end);
    routes.add(ApiKind.TRANSACTION_LIST, this::list);
    routes.add(ApiKind.TRANSACTION_ABORT, this::abort);
    routes.add(
        ApiKind.TRANSACTION_ENLIST,
        (request, responder) ->
            responder.respondWhenDone(
                service.enlist(request.header(TransactionEnlistRequest.parser()))));
    routes.add(
        ApiKind.TRANSACTION_MARKER,
        (request, responder) ->
            responder.respondWhenDone(
                service.writeMarkers(request.header(TransactionMarkerRequest.parser()))));
  }

  private void init(RequestContext request, Responder responder) {
    var header = request.header(TransactionInitRequest.parser());
    Client client = clientOf(request.scope());
    respondWithEpoch(
        responder,
        coordinator ->
            coordinator.init(
                header.getTransaction(), header.getTimeoutMillis(), header.getInstance(), client));
  }

  private void end(RequestContext request, Responder responder) {
    var header = request.header(TransactionEndRequest.parser());
    Client client = clientOf(request.scope());
    respondWithEpoch(
        responder,
        coordinator -> coordinator.end(header.getTransaction(), header.getCommit(), true, client));
  }

  private static Client clientOf(Scope scope) {
    return new Client(scope.user(), scope::assignProducerId);
  }

  private void respondWithEpoch(
      Responder responder,
      Function<TransactionCoordinator, CompletableFuture<TransactionState>> action) {
    responder.respondWhenDone(
        service
            .submit(action)
            .thenApply(
                state ->
                    TransactionEpochResponse.newBuilder()
                        .setProducerId(state.getProducer().getId())
                        .setEpoch(state.getProducer().getEpoch())
                        .build()));
  }

  private void list(RequestContext request, Responder responder) {
    var header = request.header(TransactionListRequest.parser());
    Scope scope = request.scope();
    responder.respondWhenDone(
        service.submit(
            coordinator -> coordinator.list(header.getAfter(), ids -> page(ids, header, scope))));
  }

  private TransactionListResponse page(
      Stream<TransactionState> ids, TransactionListRequest request, Scope scope) {
    var response = TransactionListResponse.newBuilder();
    int bytes = 0;
    for (var each = ids.iterator(); each.hasNext(); ) {
      TransactionState state = each.next();
      if ((request.getAll() || TransactionRegistry.isUnfinished(state))
          && scope.canSeeTransactionalId(state.getId())) {
        if (response.getTransactionsCount() == IDS_PER_PAGE || bytes > BYTES_PER_PAGE) {
          return response.setMore(true).build();
        }
        TransactionInfo info = service.describe(state, scope::canSeeTopic);
        bytes += info.getSerializedSize();
        response.addTransactions(info);
      }
    }
    return response.build();
  }

  private void abort(RequestContext request, Responder responder) {
    String id = request.header(TransactionAbortRequest.parser()).getId();
    responder.respondWhenDone(
        service
            .submit(coordinator -> coordinator.abort(id))
            .thenApply(
                state -> {
                  events.add(EventLog.Kind.ADMIN, "Aborted the transaction of %s", id);
                  return BareResponse.getDefaultInstance();
                }));
  }
}
