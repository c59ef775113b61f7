package io.millrace.client.internal.admin;

import io.millrace.client.admin.TransactionAdmin;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.TransactionAbortRequest;
import io.millrace.protocol.message.TransactionInfo;
import io.millrace.protocol.message.TransactionListRequest;
import io.millrace.protocol.message.TransactionTopic;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Implements {@link TransactionAdmin}. */
record TransactionAdminImpl(AdminImpl admin) implements TransactionAdmin {

  @Override
  public CompletableFuture<List<Description>> list() {
    return admin.deliver(listAfter(new ArrayList<>(), false, admin.context.newDeadline()));
  }

  @Override
  public CompletableFuture<List<Description>> listAll() {
    return admin.deliver(listAfter(new ArrayList<>(), true, admin.context.newDeadline()));
  }

  /** Adds the remaining pages to {@code found}. */
  private CompletableFuture<List<Description>> listAfter(
      List<Description> found, boolean all, Deadline deadline) {
    String after = found.isEmpty() ? "" : found.get(found.size() - 1).id();
    var request = TransactionListRequest.newBuilder().setAll(all).setAfter(after);
    return requests()
        .toCoordinator(Api.TRANSACTION_LIST, deadline, ctx -> request.setContext(ctx).build())
        .thenCompose(
            page -> {
              page.getTransactionsList().forEach(info -> found.add(description(info)));
              return page.getMore()
                  ? listAfter(found, all, deadline)
                  : CompletableFuture.completedFuture(List.copyOf(found));
            });
  }

  @Override
  public CompletableFuture<Void> abort(String transactionalId) {
    var request =
        TransactionAbortRequest.newBuilder().setId(Checks.transactionalId(transactionalId));
    Deadline deadline = admin.context.newDeadline();
    return admin.deliver(
        requests()
            .toCoordinator(Api.TRANSACTION_ABORT, deadline, ctx -> request.setContext(ctx).build())
            .thenApply(done -> null));
  }

  private RequestDriver requests() {
    return admin.context.requests();
  }

  private static Description description(TransactionInfo info) {
    List<TopicPartition> partitions = new ArrayList<>();
    for (TransactionTopic topic : info.getTopicsList()) {
      topic
          .getPartitionsList()
          .forEach(p -> partitions.add(new TopicPartition(topic.getTopic(), p)));
    }
    return new Description(
        info.getId(),
        State.valueOf(info.getPhase().name().replace("TRANSACTION_", "")),
        info.getOwner(),
        info.getProducerId(),
        info.getEpoch(),
        Duration.ofMillis(info.getAgeMillis()),
        Duration.ofMillis(info.getTimeoutMillis()),
        List.copyOf(partitions));
  }
}
