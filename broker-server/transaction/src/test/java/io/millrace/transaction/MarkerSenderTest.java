package io.millrace.transaction;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.protocol.message.TransactionPhase;
import io.millrace.transaction.message.TransactionState;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class MarkerSenderTest implements TransactionCoordinator.Environment {

  private record Request(
      Collection<PartitionKey> partitions, BiConsumer<PartitionKey, Boolean> done) {}

  private final MarkerSender sender = new MarkerSender(this);
  private final List<Request> inFlight = new ArrayList<>();
  private CompletableFuture<Void> nextRound = new CompletableFuture<>();
  private long number;

  @Test
  void burstStaysWithinTheLimitAndKeepsSharingRequests() {
    var aborts = abort(100, 0, 200);

    while (!inFlight.isEmpty()) {
      assertThat(inFlight.stream().mapToInt(request -> request.partitions.size()).sum())
          .isLessThanOrEqualTo(200 + MarkerSender.MAX_SHARED_IN_FLIGHT);
      assertThat(inFlight).hasSizeLessThanOrEqualTo(100);
      respond(partition -> true);
    }

    assertThat(aborts).allMatch(CompletableFuture::isDone);
  }

  @Test
  void silentPartitionsDoNotHoldUpAnotherOne() {
    abort(100, 0, 200);
    inFlight.clear();

    var healthy = abort(1, 200, 201);
    respond(partition -> true);

    assertThat(healthy).allMatch(CompletableFuture::isDone);
  }

  @Test
  void failingPartitionGetsOneMarkerAtATimeInItsOwnRequest() {
    var aborts = abort(100, 0, 2);

    respond(partition -> partition != 0);

    assertThat(inFlight)
        .hasSize(1 + MarkerSender.MAX_IN_FLIGHT_PER_PARTITION)
        .allMatch(request -> request.partitions.size() == 1);
    assertThat(aborts).noneMatch(CompletableFuture::isDone);
    while (!inFlight.isEmpty()) {
      respond(partition -> true);
    }
    assertThat(aborts).allMatch(CompletableFuture::isDone);
  }

  private List<CompletableFuture<Void>> abort(
      int transactions, int firstPartition, int endPartition) {
    var partitions = new TreeSet<PartitionKey>();
    for (int i = firstPartition; i < endPartition; i++) {
      partitions.add(new PartitionKey(new UUID(1, 1), i));
    }
    var state = TransactionState.newBuilder().setPhase(TransactionPhase.TRANSACTION_ABORTING);
    state.addAllTopics(TransactionRegistry.byTopic(partitions));
    return IntStream.range(0, transactions)
        .mapToObj(i -> sender.send(state.setNumber(++number).build()))
        .toList();
  }

  /** Responds to all requests, and then ends all delays. */
  private void respond(IntPredicate succeeds) {
    List<Request> requests = List.copyOf(inFlight);
    inFlight.clear();
    nextRound = new CompletableFuture<>();
    for (Request request : requests) {
      request.partitions.forEach(
          each -> request.done.accept(each, succeeds.test(each.partition())));
    }
    nextRound.complete(null);
  }

  @Override
  public void send(
      TransactionMarker marker,
      Collection<PartitionKey> partitions,
      BiConsumer<PartitionKey, Boolean> done) {
    inFlight.add(new Request(partitions, done));
  }

  @Override
  public CompletableFuture<Void> delay(long millis) {
    return nextRound;
  }

  @Override
  public long nowMillis() {
    throw new UnsupportedOperationException();
  }

  @Override
  public CompletableFuture<Long> append(TransactionState state) {
    throw new UnsupportedOperationException();
  }

  @Override
  public CompletableFuture<Boolean> confirmLeader() {
    throw new UnsupportedOperationException();
  }

  @Override
  public CompletableFuture<Long> allocateProducerId() {
    throw new UnsupportedOperationException();
  }

  @Override
  public void decided(TransactionState state) {
    throw new UnsupportedOperationException();
  }
}
