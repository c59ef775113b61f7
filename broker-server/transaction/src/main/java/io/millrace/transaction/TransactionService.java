package io.millrace.transaction;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.api.PartitionWrites;
import io.millrace.broker.cluster.CoordinatorRuntime;
import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.ProposalOutcome;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Meters;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.OffsetFetchPartition;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.TransactionEnlistRequest;
import io.millrace.protocol.message.TransactionEnlistResponse;
import io.millrace.protocol.message.TransactionInfo;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.protocol.message.TransactionMarkerRequest;
import io.millrace.protocol.message.TransactionMarkerResponse;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.transaction.TransactionCoordinator.AddMode;
import io.millrace.transaction.message.TopicPartitions;
import io.millrace.transaction.message.TransactionState;
import java.util.Collection;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The transactions of one broker. It runs a {@link TransactionCoordinator} while the broker is the
 * metadata leader, and carries the messages between the coordinator and the partitions.
 *
 * <p>Thread-safe and non-blocking, apart from the methods that the {@link CoordinatorRuntime}
 * calls.
 */
public final class TransactionService implements CoordinatorRuntime.Coordinator {

  private static final Logger LOG = LoggerFactory.getLogger(TransactionService.class);

  private static final long TICK_MILLIS = 1000;
  private static final int REQUEST_TIMEOUT_MILLIS = 2500;

  /** The coordinator repeats a marker, and the producer repeats the write that enlists. */
  private static final LeaderCaller.Policy ONE_ATTEMPT =
      LeaderCaller.Policy.noRetry(REQUEST_TIMEOUT_MILLIS);

  final TransactionRegistry registry;
  final Quota partitionMemory;
  final Quota offsetMemory;
  final ByteBudget deferredBytes;
  final Scheduler scheduler;
  final DiskSpace diskSpace;

  private final BrokerServices broker;
  private final MetadataRaftGroup metadata;
  private final Quota idMemory;
  private final CoordinatorRuntime runtime;
  private final TransactionMetrics metrics;

  @SuppressWarnings("NullAway.Init") // Set by start.
  private TransactionCoordinator coordinator;

  TransactionService(BrokerServices broker) {
    this.broker = broker;
    metadata = broker.metadataGroup();
    scheduler = broker.scheduler();
    diskSpace = broker.diskSpace();
    runtime = broker.coordinators();
    idMemory = new Quota(TransactionExtension.ID_MEMORY, broker.config());
    Limit limit = TransactionExtension.PARTITION_MEMORY;
    partitionMemory = new Quota(limit, limit.max(broker.config()), broker.leaders()::leaderCount);
    offsetMemory = broker.offsetMemory();
    deferredBytes = new ByteBudget(broker.config().get(BrokerConfig.APPEND_INFLIGHT_BYTES) / 2);
    registry = new TransactionRegistry(idMemory);
    metrics = new TransactionMetrics(broker, registry);
    idMemory.total().register(broker.meters(), "transactional_ids");
    partitionMemory.total().register(broker.meters(), "transactions");
    partitionMemory.registerLeaderShare(broker.meters(), "transactions_led");
    Meters.budget(broker.meters(), "transaction_writes", deferredBytes);
    broker.reportLimits(idMemory::reached);
    broker.reportLimits(partitionMemory::reached);
  }

  /**
   * Runs an action on the coordinator's thread. It fails with {@code NOT_LEADER} on another broker,
   * and with {@code NOT_READY} while a majority appears to be down.
   */
  public <T> CompletableFuture<T> submit(
      Function<TransactionCoordinator, CompletableFuture<T>> action) {
    return runtime.submit(() -> action.apply(coordinator));
  }

  /**
   * Returns the first offset of a producer's open transaction in a local partition, if it has one.
   */
  public OptionalLong firstOffset(Partition partition, long producerId) {
    long offset = ((Participant) partition.transactions()).firstOffset(producerId);
    return offset == Long.MAX_VALUE ? OptionalLong.empty() : OptionalLong.of(offset);
  }

  /** Returns an id's state for a client, with the names of the topics that the client may see. */
  public TransactionInfo describe(TransactionState state, Predicate<String> visibleTopics) {
    var info =
        TransactionInfo.newBuilder()
            .setId(state.getId())
            .setOwner(state.getOwner())
            .setProducerId(state.getProducer().getId())
            .setEpoch(state.getProducer().getEpoch())
            .setPhase(state.getPhase())
            .setTimeoutMillis(state.getTimeoutMillis())
            .setStartedMillis(broker.clock().toWallMillis(state.getStartedMillis()));
    if (TransactionRegistry.isUnfinished(state)) {
      info.setAgeMillis(Math.max(1, nowMillis() - state.getStartedMillis()));
    }
    for (TopicPartitions each : state.getTopicsList()) {
      TopicEntry topic = metadata.state().topic(Uuids.of(each.getTopicId()));
      if (topic != null && visibleTopics.test(topic.name())) {
        info.addTopicsBuilder().setTopic(topic.name()).addAllPartitions(each.getPartitionsList());
      }
    }
    return info.build();
  }

  private long nowMillis() {
    return broker.clock().clusterMillis();
  }

  // The coordinator's term

  @Override
  public void start(long term) {
    long lastConnection = broker.server().lastConnectionId();
    coordinator = new TransactionCoordinator(registry, idMemory, new Term(term), lastConnection);
    tick(); // Sends the markers that the previous coordinator may have missed.
  }

  @Override
  public void stop() {
    coordinator.close();
  }

  @Override
  public long dueMillis(long nowMillis) {
    return registry.isEmpty() ? CoordinatorRuntime.NEVER : nowMillis + TICK_MILLIS;
  }

  @Override
  public void tick() {
    if (broker.clock().isSynchronized()) {
      coordinator.tick();
    }
  }

  /** The cluster as the coordinator of one term sees it. */
  private final class Term implements TransactionCoordinator.Environment {
    private final long number;

    Term(long number) {
      this.number = number;
    }

    @Override
    public long nowMillis() {
      return TransactionService.this.nowMillis();
    }

    @Override
    public CompletableFuture<Void> delay(long millis) {
      CompletableFuture<Void> elapsed = new CompletableFuture<>();
      runtime.schedule(millis, () -> elapsed.complete(null));
      return elapsed;
    }

    @Override
    public CompletableFuture<Long> append(TransactionState state) {

      return onThread(metadata.proposeToSecondMachine(state, number))
          .thenApply(
              outcome ->
                  outcome instanceof ProposalOutcome.Decided decided
                      ? decided.result().getIndex()
                      : 0L);
    }

    @Override
    public CompletableFuture<Boolean> confirmLeader() {
      return onThread(metadata.confirmLeader(number));
    }

    @Override
    public CompletableFuture<Long> allocateProducerId() {
      return onThread(broker.metadataApis().producerIds().next());
    }

    @Override
    public void send(
        TransactionMarker marker,
        Collection<PartitionKey> partitions,
        BiConsumer<PartitionKey, Boolean> done) {
      var kind =
          new LeaderCaller.Batched<>(
              batch -> markerRequest(marker, batch),
              TransactionMarkerResponse::getResultsList,
              Function.identity(),
              Function.identity());
      for (var sent : broker.leaderCaller().callEach(partitions, kind, ONE_ATTEMPT).entrySet()) {
        PartitionKey partition = sent.getKey();
        FatalErrorHandler.watch(
            onThread(sent.getValue())
                .thenApply(
                    error ->
                        error.getCode() == 0 || metadata.state().topic(partition.topicId()) == null)
                .thenAccept(ended -> done.accept(partition, ended)));
      }
    }

    @Override
    public void decided(TransactionState state) {
      metrics.decided(state);
      if (state.getForced()) {
        LOG.info(
            "Aborting the transaction of {} without its producer, after {} ms",
            state.getId(),
            nowMillis() - state.getStartedMillis());
      }
    }
  }

  private <T> CompletableFuture<T> onThread(CompletableFuture<T> future) {
    return future.whenCompleteAsync((result, failure) -> {}, runtime);
  }

  // Markers

  private LeaderCaller.Request<TransactionMarkerResponse> markerRequest(
      TransactionMarker marker, List<PartitionKey> partitions) {
    var request = TransactionMarkerRequest.newBuilder().setMarker(marker);
    partitions.forEach(partition -> request.addPartitions(partition.toWire()));
    return LeaderCaller.Request.of(ApiKind.TRANSACTION_MARKER, request.build(), this::writeMarkers);
  }

  /** Logs a marker in partitions that this broker leads. */
  CompletableFuture<TransactionMarkerResponse> writeMarkers(TransactionMarkerRequest request) {
    var context = RequestContext.newBuilder().setDeadlineMillis(REQUEST_TIMEOUT_MILLIS / 2).build();
    var writes = new PartitionWrites<ErrorInfo>(broker.partitions(), broker.timer(), context);
    for (OffsetFetchPartition item : request.getPartitionsList()) {
      writes.start(
          item.getTopicId(),
          item.getPartition(),
          (partition, done) ->
              ((Participant) partition.transactions())
                  .end(request.getMarker())
                  .thenAccept(status -> done.accept(status.toInfo()))
                  .whenComplete(FatalErrorHandler::reportIfError),
          Function.identity());
    }
    return writes
        .results()
        .thenApply(
            results -> TransactionMarkerResponse.newBuilder().addAllResults(results).build());
  }

  // Enlisting

  /** Asks the coordinator to include a local partition in a transaction. */
  CompletableFuture<TransactionEnlistResponse> enlistAtCoordinator(
      TransactionRef transaction, PartitionId partition) {
    var request =
        TransactionEnlistRequest.newBuilder()
            .setTransaction(transaction)
            .setTopicId(Uuids.toBytes(partition.topicId()))
            .setPartition(partition.partition())
            .build();
    return broker
        .leaderCaller()
        .callCoordinator(
            LeaderCaller.Request.of(ApiKind.TRANSACTION_ENLIST, request, this::enlist),
            ONE_ATTEMPT);
  }

  CompletableFuture<TransactionEnlistResponse> enlist(TransactionEnlistRequest request) {
    TransactionRef sender = request.getTransaction();
    var partition = new PartitionKey(Uuids.of(request.getTopicId()), request.getPartition());
    var mode = sender.getVerifyOnly() ? AddMode.VERIFY : AddMode.OPEN_OR_EXTEND;
    return submit(current -> current.add(sender, List.of(partition), mode))
        .thenApply(
            state ->
                TransactionEnlistResponse.newBuilder()
                    .setNumber(state.getNumber())
                    .setOwner(state.getOwner())
                    .build());
  }
}
