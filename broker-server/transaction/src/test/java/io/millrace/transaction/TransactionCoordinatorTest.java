package io.millrace.transaction;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.limit.Quota;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.transaction.TransactionCoordinator.AddMode;
import io.millrace.transaction.TransactionCoordinator.Client;
import io.millrace.transaction.message.TransactionState;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The limits, which the simulation is too short to reach. Nothing fails here. */
class TransactionCoordinatorTest implements TransactionCoordinator.Environment {

  private static final int TIMEOUT_MILLIS = 60_000;
  private static final List<PartitionKey> PARTITION = List.of(new PartitionKey(new UUID(1, 1), 0));
  private static final Client ANNA = new Client("anna", id -> id);
  private static final Client BERT = new Client("bert", id -> id);

  private final Quota memory = new Quota(TransactionExtension.ID_MEMORY, 100_000);
  private final TransactionRegistry registry = new TransactionRegistry(memory);
  private TransactionCoordinator coordinator =
      new TransactionCoordinator(registry, memory, this, 0);
  private final List<TransactionMarker> markers = new ArrayList<>();
  private CompletableFuture<Boolean> confirmation = completedFuture(true);
  private long nowMillis;
  private long index;
  private long producerId;

  @Test
  void lastEpochIsFollowedByANewProducerId() {
    TransactionRef last = atLastEpoch();
    open(last);

    TransactionRef next = refOf(coordinator.end(last, true, true, ANNA));

    assertThat(next.getProducerId()).isNotEqualTo(last.getProducerId());
    assertThat(next.getEpoch()).isZero();
    assertThat(markers).extracting(TransactionMarker::getProducerId).containsOnly(1L);
    assertThat(refOf(coordinator.end(last, true, true, ANNA))).as("a retry").isEqualTo(next);
  }

  @Test
  void producerRecoversFromATimeoutAtTheLastEpoch() {
    TransactionRef last = atLastEpoch();
    open(last);
    advance(TIMEOUT_MILLIS);
    assertThat(errorOf(coordinator.end(last, true, true, ANNA)))
        .isEqualTo(ErrorCode.TRANSACTION_ABORTED);

    TransactionRef next = refOf(coordinator.init(last, TIMEOUT_MILLIS, 0, ANNA));

    assertThat(next.getEpoch()).isZero();
    open(next);
  }

  @ParameterizedTest
  @CsvSource({"0, false", "0, true", "5, false", "5, true"})
  void producerThatOutlivesItsClusterLearnsOfTheAbortAndRecovers(
      int epochsAhead, boolean raiseEpoch) {
    TransactionRef saved = refOf(init("old", ANNA));
    open(saved);
    coordinator.end(saved, true, false, ANNA).join();
    append(TransactionRestorer.retired(registry.get("old"), nowMillis));
    TransactionRef running = saved.toBuilder().setEpoch(epochsAhead).build();

    assertThat(errorOf(coordinator.end(running, true, raiseEpoch, ANNA)))
        .isEqualTo(ErrorCode.TRANSACTION_ABORTED);
    assertThat(errorOf(coordinator.add(running, PARTITION, AddMode.OPEN_OR_EXTEND)))
        .isEqualTo(ErrorCode.TRANSACTION_ABORTED);

    TransactionRef next = refOf(coordinator.init(running, TIMEOUT_MILLIS, 0, ANNA));
    assertThat(next.getProducerId()).isNotEqualTo(saved.getProducerId());
    open(next);
  }

  @Test
  void anotherUserWhoTakesAnIdGetsItsOwnProducerIdAndPaysForIt() {
    TransactionRef first = refOf(init("shared", ANNA));
    open(first);

    TransactionRef second = refOf(init("shared", BERT));

    assertThat(second.getProducerId()).isNotEqualTo(first.getProducerId());
    assertThat(markers).extracting(TransactionMarker::getCommit).containsExactly(false);
    assertThat(memory.used("anna")).isZero();
    assertThat(memory.used("bert")).isPositive();
  }

  @Test
  void floodOfIdsStopsOnlyNewIdsOfItsUserAndThenExpires() {
    TransactionRef existing = refOf(init("existing", ANNA));
    TransactionRef idle = refOf(init("idle", BERT));
    int flood = 0;
    while (!init("flood-" + flood, ANNA).isCompletedExceptionally()) {
      assertThat(++flood).isLessThan(100);
    }
    assertThat(errorOf(init("one-more", ANNA))).isEqualTo(ErrorCode.LIMIT_EXCEEDED);
    open(existing);
    assertThat(coordinator.end(existing, true, true, ANNA)).isCompleted();
    assertThat(init("new", BERT)).isCompleted();

    advance(IdExpiry.SCARCE_IDLE_MILLIS);
    assertThat(init("one-more", ANNA)).isCompleted();

    advance(IdExpiry.IDLE_MILLIS);
    advance(IdExpiry.IDLE_MILLIS);
    assertThat(memory.total().used()).isZero();
    assertThat(errorOf(coordinator.add(idle, PARTITION, AddMode.OPEN_OR_EXTEND)))
        .isEqualTo(ErrorCode.UNKNOWN_TRANSACTIONAL_ID);
    open(refOf(coordinator.init(idle, TIMEOUT_MILLIS, 0, BERT)));
  }

  @Test
  void addingPartitionsDoesNotExtendTheTimeout() {
    TransactionRef producer = refOf(init("slow", ANNA));
    open(producer);
    advance(TIMEOUT_MILLIS - 1);
    coordinator.add(producer, List.of(new PartitionKey(new UUID(1, 1), 1)), AddMode.EXTEND).join();
    assertThat(markers).isEmpty();

    advance(1);

    assertThat(markers).extracting(TransactionMarker::getCommit).containsExactly(false);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void seriesOfIdsExpiresBeforeAnOlderIdThatWasUsedOnce(boolean uuids) {
    transact("payments");
    advance(IdExpiry.SCARCE_IDLE_MILLIS);
    for (int i = 0; i < 50; i++) {
      transact(uuids ? UUID.randomUUID().toString() : "sink-0-" + i);
    }
    advance(1); // Only payments is old enough to expire.

    advance(IdExpiry.SCARCE_IDLE_MILLIS);

    assertThat(registry.get("payments")).isNotNull();
    assertThat(memory.used("anna")).as("half of the share").isBetween(36_000L, 37_500L);
  }

  @Test
  void idsThatWereUsedOnceExpireBeforeReusedOnesAlsoAfterAFailover() {
    for (String id : List.of("billing-1", "billing-2", "billing-1", "billing-2")) {
      transact(id);
    }
    advance(1);
    for (int i = 1; i <= 50; i++) {
      transact("x".repeat(i)); // These names form no series.
    }
    advance(1);
    registry.restore(index, registry.checkpoint());
    coordinator = new TransactionCoordinator(registry, memory, this, 0);

    advance(IdExpiry.SCARCE_IDLE_MILLIS);

    assertThat(registry.all().map(TransactionState::getId))
        .contains("billing-1", "billing-2")
        .hasSizeLessThan(32);
  }

  @Test
  void requestsThatWaitForOneIdAreLimited() {
    TransactionRef producer = refOf(init("busy", ANNA));
    open(producer);
    confirmation = new CompletableFuture<>();
    for (int i = 0; i < TransactionCoordinator.MAX_QUEUED_PER_ID; i++) {
      assertThat(coordinator.add(producer, PARTITION, AddMode.VERIFY)).isNotDone();
    }

    var excess = coordinator.add(producer, PARTITION, AddMode.VERIFY);

    assertThat(excess).isDone();
    assertThat(errorOf(excess)).isEqualTo(ErrorCode.THROTTLED);
    assertThat(init("other", ANNA)).isCompleted();
    confirmation.complete(true);
    assertThat(coordinator.add(producer, PARTITION, AddMode.VERIFY)).isCompleted();
  }

  /** Commits one transaction with a new producer. */
  private void transact(String id) {
    TransactionRef producer = refOf(init(id, ANNA));
    open(producer);
    coordinator.end(producer, true, true, ANNA).join();
    coordinator.tick();
  }

  private TransactionRef atLastEpoch() {
    TransactionState state = init("old", ANNA).join();
    var aged = state.toBuilder();
    aged.getProducerBuilder().setEpoch(TransactionCoordinator.MAX_EPOCH);
    append(aged.build());
    return refOf(completedFuture(registry.get("old")));
  }

  private CompletableFuture<TransactionState> init(String id, Client client) {
    var sender = TransactionRef.newBuilder().setId(id).build();
    return coordinator.init(sender, TIMEOUT_MILLIS, 0, client);
  }

  private void open(TransactionRef producer) {
    coordinator.add(producer, PARTITION, AddMode.OPEN_OR_EXTEND).join();
  }

  private void advance(long millis) {
    nowMillis += millis;
    coordinator.tick();
  }

  private static TransactionRef refOf(CompletableFuture<TransactionState> response) {
    TransactionState state = response.join();
    return TransactionRef.newBuilder()
        .setId(state.getId())
        .setProducerId(state.getProducer().getId())
        .setEpoch(state.getProducer().getEpoch())
        .build();
  }

  private static ErrorCode errorOf(CompletableFuture<?> response) {
    return ((MillraceException) catchThrowable(response::join).getCause()).code();
  }

  @Override
  public long nowMillis() {
    return nowMillis;
  }

  @Override
  public CompletableFuture<Void> delay(long millis) {
    throw new AssertionError("nothing has to wait");
  }

  @Override
  public CompletableFuture<Long> append(TransactionState state) {
    return completedFuture(registry.apply(++index, state.toByteString()) ? index : 0);
  }

  @Override
  public CompletableFuture<Boolean> confirmLeader() {
    return confirmation;
  }

  @Override
  public CompletableFuture<Long> allocateProducerId() {
    return completedFuture(++producerId);
  }

  @Override
  public void send(
      TransactionMarker marker,
      Collection<PartitionKey> partitions,
      BiConsumer<PartitionKey, Boolean> done) {
    markers.add(marker);
    partitions.forEach(partition -> done.accept(partition, true));
  }

  @Override
  public void decided(TransactionState state) {}
}
