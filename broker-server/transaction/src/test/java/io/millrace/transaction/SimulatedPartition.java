package io.millrace.transaction;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;

import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.state.GroupOffsets;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.transaction.TransactionCoordinator.AddMode;
import io.millrace.transaction.message.Begin;
import io.millrace.transaction.message.TableEntry;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * The real {@link TransactionTable} on a simulated log. The leader's steps are those of {@link
 * Participant}. Each write has a unique name, which stands in for its sequence number.
 */
final class SimulatedPartition {

  private static final GroupOutcome ACCEPTED =
      new GroupOutcome(ErrorCode.NONE, "", GroupOffsets.NONE, false, 0, 0);

  private record Entry(Supplier<ErrorCode> apply, CompletableFuture<Void> applied) {}

  final PartitionKey id;

  /** The writes that a reader of committed data has seen: records, and stored offsets. */
  final List<String> visible = new ArrayList<>();

  private final Schedule schedule;
  private final Supplier<SimulatedCoordinator> coordinator;
  private final List<String> records = new ArrayList<>();
  private final Map<String, CompletableFuture<Void>> proposedRecords = new HashMap<>();
  private final Queue<Entry> uncommitted = new ArrayDeque<>();
  private TransactionTable table = newTable();
  private int readerPosition;

  SimulatedPartition(int number, Schedule schedule, Supplier<SimulatedCoordinator> coordinator) {
    this.id = new PartitionKey(new UUID(1, 1), number);
    this.schedule = schedule;
    this.coordinator = coordinator;
  }

  private TransactionTable newTable() {
    Quota memory = new Quota(TransactionExtension.PARTITION_MEMORY, 1 << 20);
    return new TransactionTable(
        commands -> {
          for (var command : commands) {
            String name = command.getCommit().getMetadata();
            if (!visible.contains(name)) { // Storing an offset twice is harmless.
              visible.add(name);
            }
          }
        },
        new TableMemory(memory, memory, "orders"));
  }

  TransactionTable table() {
    return table;
  }

  CompletableFuture<Void> produce(TransactionRef transaction, String name) {
    return enlist(transaction)
        .thenCompose(
            enlisted -> {
              CompletableFuture<Void> earlier = proposedRecords.get(name);
              if (records.contains(name)) {
                return completedFuture(null);
              }
              if (earlier != null && !earlier.isDone()) {
                return earlier;
              }
              if (!table.accepts(transaction.getProducerId(), transaction.getEpoch())) {
                return failedFuture(retry());
              }
              proposedRecords.put(name, propose(() -> applyRecord(transaction, name)));
              return proposedRecords.get(name);
            });
  }

  private ErrorCode applyRecord(TransactionRef transaction, String name) {
    schedule.log("partition %s: %s at offset %s", id.partition(), name, records.size());
    table.applyBatch(
        transaction.getProducerId(), transaction.getEpoch(), records.size(), records.size() + 1);
    records.add(name);
    return ErrorCode.NONE;
  }

  CompletableFuture<Void> stageOffset(TransactionRef transaction, String name) {
    var command = GroupCommand.newBuilder().setGroup("group");
    command.getCommitBuilder().setTransaction(transaction).setMetadata(name);
    return enlist(transaction)
        .thenCompose(enlisted -> propose(() -> table.apply(command.build(), ACCEPTED).error()));
  }

  private CompletableFuture<Void> enlist(TransactionRef transaction) {
    if (table.accepts(transaction)) {
      return completedFuture(null);
    }
    AddMode mode = transaction.getVerifyOnly() ? AddMode.VERIFY : AddMode.OPEN_OR_EXTEND;
    var begin =
        Begin.newBuilder()
            .setId(transaction.getId())
            .setProducer(TransactionCoordinator.epochOf(transaction));
    TransactionTable leader = table;
    var enlistment = leader.startEnlistment(transaction.getProducerId());
    return schedule
        .call(() -> coordinator.get().handle(it -> it.add(transaction, List.of(id), mode)))
        .thenCompose(
            state ->
                leader == table && leader.mayBegin(enlistment, state.getNumber())
                    ? propose(TableEntry.newBuilder().setBegin(begin.setNumber(state.getNumber())))
                    : failedFuture(retry()))
        .whenComplete((begun, failure) -> leader.endEnlistment(enlistment));
  }

  CompletableFuture<Void> end(TransactionMarker marker) {
    return !table.hasApplied(marker) && table.markerArrived(marker)
        ? propose(TableEntry.newBuilder().setMarker(marker))
        : completedFuture(null);
  }

  private CompletableFuture<Void> propose(TableEntry.Builder builder) {
    TableEntry entry = builder.build();
    return propose(
        () -> {
          schedule.log(
              "partition %s: %s %s",
              id.partition(),
              entry.hasBegin() ? "begin" : entry.getMarker().getCommit() ? "commit" : "abort",
              entry.hasBegin() ? entry.getBegin().getNumber() : entry.getMarker().getNumber());
          table.apply(entry);
          return ErrorCode.NONE;
        });
  }

  private CompletableFuture<Void> propose(Supplier<ErrorCode> apply) {
    Entry entry = new Entry(apply, new CompletableFuture<>());
    uncommitted.add(entry);
    schedule.after(schedule.latency(), this::commitOne);
    return entry.applied;
  }

  private void commitOne() {
    Entry entry = uncommitted.poll();
    if (entry != null) {
      ErrorCode result = entry.apply.get();
      read();
      if (result == ErrorCode.NONE) {
        entry.applied.complete(null);
      } else {
        entry.applied.completeExceptionally(new MillraceException(result, "not staged"));
      }
    }
  }

  /** Reads as early as possible, so that it sees a record that is exposed for only one step. */
  private void read() {
    for (; readerPosition < Math.min(records.size(), table.firstOpenOffset()); readerPosition++) {
      if (!table.aborted().contains(readerPosition)) {
        visible.add(records.get(readerPosition));
      }
    }
  }

  /** Elects a leader that starts from a checkpoint, and commits some of the entries in flight. */
  void crash() {
    schedule.log("partition %s changes its leader", id.partition());
    TransactionTable restored = newTable();
    restored.restore(table.toImage());
    table = restored;
    List<Entry> inFlight = List.copyOf(uncommitted);
    uncommitted.clear();
    int kept = schedule.random.nextInt(inFlight.size() + 1);
    for (Entry entry : inFlight.subList(0, kept)) {
      entry.apply.get();
      read();
    }
    inFlight.forEach(entry -> entry.applied.completeExceptionally(new Schedule.NoResponse()));
  }

  private static MillraceException retry() {
    return new MillraceException(ErrorCode.CONCURRENT_TRANSACTION, "the transaction has ended");
  }
}
