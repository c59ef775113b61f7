package io.millrace.broker.partition;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Failure;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.ReadLimits;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.partition.append.AppendOptions;
import io.millrace.broker.partition.append.AppendResult;
import io.millrace.broker.partition.common.PartitionEnvironment;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.partition.read.OffsetLookup;
import io.millrace.broker.partition.read.PartitionReader;
import io.millrace.broker.partition.read.ReadResult;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.FetchPartition;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/** A partition over a {@link FakeRaft} and a real log in a directory. */
public final class PartitionFixture implements AutoCloseable {

  public static final UUID TOPIC = new UUID(1, 2);

  public final TestClock clock = new TestClock();
  public final FakeRaft raft = new FakeRaft();
  final PartitionMetrics metrics = new PartitionMetrics(new SimpleMeterRegistry());
  final List<String> faults = new ArrayList<>();
  final ByteBudget budget = new ByteBudget(1 << 28);
  public final PartitionEnvironment environment =
      TestEnvironments.of(clock.cluster, budget, metrics, faults::add);
  final PartitionId id;
  public final PartitionLog log;
  public final Partition partition;

  PartitionFixture(Path directory) {
    this(directory, 0);
  }

  PartitionFixture(Path directory, int number) {
    this(new LocalDisk(), directory, number);
  }

  PartitionFixture(Disk disk, Path directory, int number) {
    id = new PartitionId(TOPIC, number, "orders");
    log = open(disk, directory.resolve("log-" + number), number);
    raft.log = log;
    partition = newPartition();
    raft.attach(partition);
  }

  private static PartitionLog open(Disk disk, Path directory, int number) {
    try {
      return PartitionLog.open(
          disk,
          directory,
          new LogIdentity("test", TOPIC, number),
          new LogConfig(FsyncPolicy.OS, 0, 1 << 20),
          RecoveryHint.NONE,
          LogFixtures.NO_LISTENER);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Creates a second state machine over the same log and Raft group. */
  public Partition newPartition() {
    return new Partition(
        id,
        new PartitionSettings(1 << 20, 1 << 28, 100_000, 3_600_000, 0),
        environment,
        raft,
        log,
        TestEnvironments::modules);
  }

  public CompletableFuture<AppendResult> produce(ByteBuffer batch) {
    CompletableFuture<AppendResult> result = new CompletableFuture<>();
    partition.append(batch, AppendOptions.NONE, result::complete);
    return result;
  }

  public CompletableFuture<AppendResult> produce(BatchId batch) {
    return produce(Batches.of(batch, 20));
  }

  /** Appends and commits one batch of a producer without an id; returns its base offset. */
  long store(int records, int valueBytes) {
    CompletableFuture<AppendResult> result = produce(Batches.plain(records, valueBytes));
    raft.commitAll();
    return result.join().baseOffset();
  }

  public long store(int records) {
    return store(records, 20);
  }

  /** Checks a position without reading any record. */
  ReadResult check(long position, long lastFetchedTerm) {
    var request = new PartitionReader.Request(position, lastFetchedTerm, "", 0, false, -1);
    return partition.reader().read(request, true, ReadLimits.ZERO);
  }

  public FetchPartition.Builder from(long position) {
    return FetchPartition.newBuilder()
        .setTopicId(id.topicIdBytes())
        .setPartition(id.partition())
        .setPosition(position);
  }

  static ErrorCode code(OffsetLookup.Result result) {
    return result.status() instanceof Failure error ? error.code() : ErrorCode.NONE;
  }

  @Override
  public void close() {
    partition.shutDown();
    try {
      log.close();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
