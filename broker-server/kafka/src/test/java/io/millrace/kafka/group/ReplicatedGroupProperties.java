package io.millrace.kafka.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.message.CommitCommand;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.state.ConsumerGroupTable;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.OffsetFetchResult;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.apache.kafka.common.protocol.Errors;

/**
 * Runs commits against the real partition and metadata rules, over a network that reorders them.
 */
class ReplicatedGroupProperties {

  private static final PartitionKey PARTITION = new PartitionKey(new UUID(1, 1), 0);

  private static final class Cluster implements GroupStorage {
    final List<Runnable> messages = new ArrayList<>();
    final ConsumerGroupTable table =
        new ConsumerGroupTable(new Quota(Limit.OFFSET_MEMORY, 1 << 30));
    final Random random;
    ConsumerGroupEntry entry;
    long index;
    boolean timesOut = true;
    boolean unreachable;
    boolean staged;
    boolean alwaysAvailable;
    int commits;

    Cluster(Random random) {
      this.random = random;
    }

    /** The request is always delivered, but possibly long after its timeout. */
    private <T> CompletableFuture<T> send(Supplier<T> request, T timeout) {
      CompletableFuture<T> response = new CompletableFuture<>();
      messages.add(
          () -> {
            T result = request.get();
            messages.add(() -> response.complete(result));
          });
      if (timesOut && random.nextInt(3) == 0) {
        messages.add(() -> response.complete(timeout));
      }
      return response;
    }

    /** Prefers recent messages, so that some old ones are overtaken many times. */
    void deliver() {
      if (!messages.isEmpty()) {
        messages
            .remove(random.nextInt(4) > 0 ? messages.size() - 1 : random.nextInt(messages.size()))
            .run();
      }
    }

    void drain() {
      while (!messages.isEmpty()) {
        deliver();
      }
    }

    @Override
    public CompletableFuture<Long> append(MetadataCommand command) {
      return send(() -> apply(command.getUpdateGroup()), 0L);
    }

    private long apply(UpdateGroup update) {
      ConsumerGroupEntry next = ConsumerGroupEntry.apply(entry, ++index, update);
      if (next == null) {
        return 0;
      }
      entry = ConsumerGroupEntry.of(next.toImage());
      return index;
    }

    @Override
    public Map<PartitionKey, CompletableFuture<WriteResult>> write(
        Map<PartitionKey, Optional<CommittedOffset>> offsets, long fenceEpoch) {
      long offset = offsets.get(PARTITION).orElseThrow().offset();
      return Map.of(
          PARTITION,
          send(() -> commit(offset, fenceEpoch), new WriteResult(ErrorCode.OUTCOME_UNKNOWN, 0)));
    }

    WriteResult commit(long offset, long fenceEpoch) {
      var commit =
          CommitCommand.newBuilder().setOffset(offset).setFenceEpoch(fenceEpoch).setRewind(true);
      var outcome =
          table.apply(
              GroupCommand.newBuilder().setGroup("g").setCommit(commit).build(),
              0,
              Long.MAX_VALUE,
              Long.MAX_VALUE);
      commits++;
      return new WriteResult(outcome.error(), outcome.after().fenceEpoch(), staged);
    }

    @Override
    public Map<PartitionKey, CompletableFuture<OffsetFetchResult>> read(
        Collection<PartitionKey> partitions) {
      var timeout =
          OffsetFetchResult.newBuilder()
              .setError(ErrorInfo.newBuilder().setCode(ErrorCode.NOT_READY.number()));
      return Map.of(
          PARTITION,
          send(
              () -> OffsetFetchResult.newBuilder().setCommitted(true).setOffset(offset()).build(),
              timeout.build()));
    }

    @Override
    public boolean isAvailable(PartitionKey partition) {
      return alwaysAvailable || (!unreachable && random.nextBoolean());
    }

    @Override
    public CompletableFuture<Boolean> confirm(long epoch) {
      return send(() -> epoch == (entry == null ? 0 : entry.epoch()), false);
    }

    ReplicatedGroup load() {
      return new ReplicatedGroup(
          "g",
          entry,
          () -> entry != null && entry.usesConsumerProtocol() ? entry : null,
          this,
          new ByteBudget(1 << 20));
    }

    /** The coordinator's check before each request. */
    boolean mustReload(ReplicatedGroup group) {
      return !group.followNativeCoordinator() && group.isStale(entry);
    }

    ReplicatedGroup reload(ReplicatedGroup group) {
      group.close();
      return load();
    }

    /** Writes the entry as the native coordinator does when a Kafka client joins or leaves. */
    void rebalance() {
      if (entry != null && entry.usesConsumerProtocol()) {
        apply(
            entry
                .toCommand()
                .setExpectedEpoch(entry.epoch())
                .setMinEpoch(entry.epoch() + 1)
                .setClassic(entry.classic())
                .build());
      }
    }

    long offset() {
      return table.get("g").processed().offset();
    }
  }

  /** Commit number n writes offset n, so a reordering shows as an offset that is too low. */
  @Property(tries = 300)
  void acknowledgedCommitIsNeverOverwrittenByAnEarlierOne(
      @ForAll long seed, @ForAll boolean consumerProtocol) {
    Random random = new Random(seed);
    Cluster cluster = new Cluster(random);
    cluster.commit(0, random.nextBoolean() ? 0 : 1_000_000);
    ReplicatedGroup group = cluster.load();
    TreeSet<Long> acknowledged = new TreeSet<>(Set.of(0L));
    List<CompletableFuture<?>> requests = new ArrayList<>();
    var image = ClassicGroupImage.newBuilder().setConsumerProtocol(consumerProtocol).build();
    for (long step = 1; step < 500; step++) {
      if (cluster.mustReload(group) || random.nextInt(50) == 0) {
        group = cluster.reload(group);
      }
      switch (random.nextInt(12)) {
        case 0 -> requests.add(group.store(image));
        case 5 -> cluster.rebalance();
        case 1, 2, 3, 4 -> requests.add(commit(group, step, acknowledged));
        default -> cluster.deliver();
      }
      assertThat(cluster.offset()).isGreaterThanOrEqualTo(acknowledged.last());
    }
    cluster.drain();
    assertThat(cluster.offset()).isGreaterThanOrEqualTo(acknowledged.last());
    assertThat(requests).allMatch(CompletableFuture::isDone);

    // Timeouts and reloads may have failed every commit so far, so progress is due only once they
    // stop. The partition may still reject the first attempt, which tells the group its fence.
    cluster.timesOut = false;
    for (long offset : List.of(500L, 501L)) {
      if (cluster.mustReload(group)) {
        group = cluster.reload(group);
      }
      commit(group, offset, acknowledged);
      cluster.drain();
    }
    assertThat(acknowledged.last()).isEqualTo(501);
    assertThat(cluster.offset()).isEqualTo(501);
  }

  /** With these seeds, the partition rejects every write until the timeouts stop. */
  @Example
  void groupRecoversAfterAllItsWritesWereFenced() {
    acknowledgedCommitIsNeverOverwrittenByAnEarlierOne(-34855, false);
    acknowledgedCommitIsNeverOverwrittenByAnEarlierOne(-48329, true);
  }

  @Property(tries = 100)
  void readSeesEveryEarlierCommitOrFails(@ForAll long seed) {
    Cluster cluster = new Cluster(new Random(seed));
    cluster.commit(0, 0);
    ReplicatedGroup group = cluster.load();
    TreeSet<Long> acknowledged = new TreeSet<>(Set.of(0L));
    for (long offset = 1; offset <= 4; offset++) {
      commit(group, offset, acknowledged);
      cluster.deliver();
    }
    var read = group.read(List.of(PARTITION));
    cluster.drain();

    assertThat(read).isDone();
    if (!read.isCompletedExceptionally() && read.join().unknown().isEmpty()) {
      assertThat(read.join().offsets().get(PARTITION).offset())
          .isGreaterThanOrEqualTo(acknowledged.last());
    }
  }

  @Example
  void unchangedOffsetIsWrittenOnlyToRenewItOrWhileATransactionMayReplaceIt() {
    Cluster cluster = new Cluster(new Random(1));
    cluster.timesOut = false;
    ReplicatedGroup group = cluster.load();
    IntSupplier writesOfTenCommits =
        () -> {
          cluster.commits = 0;
          for (int i = 0; i < 10; i++) {
            Set<Long> acknowledged = new TreeSet<>();
            commit(group, 7, acknowledged);
            cluster.drain();
            assertThat(acknowledged).containsExactly(7L);
          }
          return cluster.commits;
        };

    cluster.alwaysAvailable = true;
    assertThat(writesOfTenCommits.getAsInt()).isEqualTo(1);
    group.requireRenewal();
    assertThat(writesOfTenCommits.getAsInt()).isEqualTo(1);
    group.requireRenewal();
    cluster.staged = true;
    assertThat(writesOfTenCommits.getAsInt()).isEqualTo(10);
  }

  @Example
  void offsetThatSomebodyElseHasChangedIsWrittenAgain() {
    Cluster cluster = new Cluster(new Random(1));
    cluster.timesOut = false;
    cluster.alwaysAvailable = true;
    ReplicatedGroup group = cluster.load();
    commit(group, 7, new TreeSet<>());
    while (cluster.commits == 0) {
      cluster.deliver();
    }
    cluster.commit(3, 0); // A tool's commit overtakes the response.
    group.forget(PARTITION);
    cluster.drain();
    commit(group, 7, new TreeSet<>());
    cluster.drain();
    assertThat(cluster.offset()).isEqualTo(7);

    cluster.commit(3, 0); // The partition loses its last entry, and a consumer reads that.
    group.read(List.of(PARTITION));
    cluster.drain();
    commit(group, 7, new TreeSet<>());
    cluster.drain();
    assertThat(cluster.offset()).isEqualTo(7);
  }

  /** Offsets repeat and go back, so a commit that was wrongly skipped shows. */
  @Property(tries = 200)
  void acknowledgedCommitIsStoredWhetherOrNotItWasWritten(@ForAll long seed) {
    Random random = new Random(seed);
    Cluster cluster = new Cluster(random);
    ReplicatedGroup group = cluster.load();
    for (int step = 0; step < 100; step++) {
      if (cluster.mustReload(group)) {
        group = cluster.reload(group);
      }
      long offset = random.nextInt(2);
      Set<Long> acknowledged = new TreeSet<>();
      var done = commit(group, offset, acknowledged);
      while (!done.isDone()) {
        cluster.deliver();
      }
      if (!acknowledged.isEmpty()) {
        assertThat(cluster.offset()).isEqualTo(offset);
      }
    }
  }

  @Example
  void isolatedCoordinatorDoesNotAnswerFromMemoryOnceItHasASuccessor() {
    Cluster cluster = new Cluster(new Random(1));
    cluster.timesOut = false;
    Set<Long> acknowledged = new TreeSet<>();
    ReplicatedGroup isolated = cluster.load();
    commit(isolated, 10, acknowledged);
    cluster.drain();
    commit(cluster.load(), 20, acknowledged);
    cluster.drain();
    assertThat(acknowledged).containsExactly(10L, 20L);
    acknowledged.clear();
    cluster.unreachable = true;

    var read = isolated.read(List.of(PARTITION));
    commit(isolated, 10, acknowledged);
    cluster.drain();

    assertThat(read).isCompletedExceptionally();
    assertThat(acknowledged).isEmpty();
  }

  @Example
  void consumerGroupIsLoadedAgainAfterAResetButNotAfterARebalance() {
    Cluster cluster = new Cluster(new Random(1));
    cluster.timesOut = false;
    var image = ClassicGroupImage.newBuilder().setConsumerProtocol(true);
    ReplicatedGroup group = cluster.load();
    group.store(image.build());
    cluster.drain();
    cluster.rebalance();
    assertThat(cluster.mustReload(group)).isFalse();

    long epoch = cluster.entry.epoch();
    var reset = cluster.entry.toCommand().setClassic(image.setResetAfterEpoch(epoch));
    cluster.apply(reset.setExpectedEpoch(epoch).build());
    cluster.rebalance();
    assertThat(cluster.mustReload(group)).isTrue();

    group = cluster.reload(group);
    cluster.rebalance();
    assertThat(cluster.mustReload(group)).isFalse();
  }

  private static CompletableFuture<Void> commit(
      ReplicatedGroup group, long offset, Set<Long> acknowledged) {
    return group
        .write(Map.of(PARTITION, Optional.of(new CommittedOffset(offset, -1, ""))))
        .thenAccept(
            errors -> {
              if (errors.get(PARTITION) == Errors.NONE) {
                acknowledged.add(offset);
              }
            });
  }
}
