package io.millrace.queue.engine;

import io.millrace.broker.api.Connection;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.QueuePriority;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.protocol.message.QueueReceiveResponse;
import io.millrace.protocol.message.ResponseContext;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;

/**
 * A receive request that waits at several dispatchers until the first of them takes it. Confined to
 * their thread.
 */
public final class Poll {

  private static final int MAX_WAIT_MILLIS = 60_000;
  private static final int MAX_RESPONSE_RECORDS = 10_000;

  /** What ends the wait of a poll. */
  record Demand(QueuePriority minPriority, boolean takesRedeliveries) {}

  /** A partition, without the records that the poll does not take. */
  private record View(Dispatcher dispatcher, boolean withRedeliveries)
      implements PartitionChooser.Candidate {
    @Override
    public boolean hasReady(QueuePriority priority) {
      return dispatcher.hasReady(priority, withRedeliveries);
    }
  }

  final QueueReceiveRequest request;

  /** Whether the leased records must be in offset order, instead of the order of their turns. */
  final boolean ascending;

  /** Fails with a {@link RejectedException}. */
  public final CompletableFuture<Received> response = new CompletableFuture<>();

  private final MetadataService metadata;
  private final List<Dispatcher> dispatchers;

  /** Shared by the polls of one request for several queues. Only the first to end may lease. */
  private final CompletableFuture<Poll> winner;

  private Runnable cancelTriggers = () -> {};
  private boolean taken;

  public Poll(
      QueueReceiveRequest request,
      boolean ascending,
      MetadataService metadata,
      List<Dispatcher> dispatchers,
      CompletableFuture<Poll> winner) {
    this.winner = winner;
    this.metadata = metadata;
    this.request = request;
    this.ascending = ascending;
    this.dispatchers = dispatchers;
  }

  /** Serves the poll, or else leaves it at its dispatchers and returns true. */
  public boolean serveOrWait() {
    serveIfReady();
    for (int i = 0; i < dispatchers.size() && !taken; i++) {
      dispatchers.get(i).addPoll(this);
    }
    return !taken;
  }

  public void start(QueueThread thread, Connection connection, int maxWaitMillis) {
    if (!serveOrWait()) {
      return;
    }
    Future<?> timeout =
        thread.schedule(Math.min(maxWaitMillis, MAX_WAIT_MILLIS), this::respondEmpty);
    Runnable removeListener = connection.onClose(() -> thread.execute(this::respondEmpty));
    cancelTriggers =
        () -> {
          timeout.cancel(false);
          removeListener.run();
        };
  }

  Demand demand() {
    return new Demand(request.getMinPriority(), maxRedeliveries() > 0);
  }

  int maxRedeliveries() {
    return request.hasMaxRedeliveries() ? request.getMaxRedeliveries() : Integer.MAX_VALUE;
  }

  /** Returns whether one of these partitions has what the poll waits for. */
  boolean isReadyAt(List<Dispatcher> partitions) {
    return PartitionChooser.hasReadyFrom(request.getMinPriority(), viewsOf(partitions));
  }

  private List<View> viewsOf(List<Dispatcher> partitions) {
    return partitions.stream().map(each -> new View(each, maxRedeliveries() > 0)).toList();
  }

  /** Ends the poll if one of its partitions has what it waits for. */
  void serveIfReady() {
    dispatchers.forEach(Dispatcher::refresh);
    if (taken || !isReadyAt(dispatchers)) {
      return;
    }
    int wanted = Math.min(request.getMaxRecords(), MAX_RESPONSE_RECORDS);
    if (wanted == 0 || !winner.complete(this)) {
      respondEmpty();
    } else {
      // All consumers list a broker's partitions in the same order, so they share one chooser.
      dispatchers
          .get(0)
          .chooser
          .serve(
              viewsOf(dispatchers), wanted, (chosen, turn) -> chosen.dispatcher.serve(this, turn));
    }
  }

  /** Withdraws the poll from all dispatchers. The caller must respond. */
  public void take() {
    taken = true;
    winner.complete(this);
    cancelTriggers.run();
    dispatchers.forEach(dispatcher -> dispatcher.removePoll(this));
  }

  void fail(ErrorCode code, String message) {
    if (!taken) {
      take();
      response.completeExceptionally(new RejectedException(code, message));
    }
  }

  void respondEmpty() {
    if (!taken) {
      take();
      response.complete(new Received(newResponse().build(), List.of(), () -> {}));
    }
  }

  QueueReceiveResponse.Builder newResponse() {
    // A new metadata index makes the client look for added partitions.
    return QueueReceiveResponse.newBuilder()
        .setContext(ResponseContext.newBuilder().setMetadataIndex(metadata.state().index()))
        .setReadyPriority(PartitionChooser.highestReady(viewsOf(dispatchers)));
  }
}
