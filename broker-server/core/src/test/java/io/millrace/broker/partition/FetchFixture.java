package io.millrace.broker.partition;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.api.ClientActivity;
import io.millrace.broker.api.FetchHandler;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.fetch.FetchCoordinator;
import io.millrace.broker.fetch.FetchedData;
import io.millrace.broker.io.ByteRange;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/** Partitions and a coordinator with a manual timer. Reads run on the calling thread. */
public final class FetchFixture implements AutoCloseable {

  /** A fetch and its response. */
  public static final class Fetch {
    Runnable cancel;
    FetchResponse header;
    FetchedData response;

    long bytes() {
      return response.slices().stream().mapToLong(FetchSlice::bytes).sum();
    }

    public boolean done() {
      return response != null;
    }

    public FetchResult result(int i) {
      return header.getResults(i);
    }

    public ErrorCode code(int i) {
      return result(i).hasError() ? ErrorCode.of(result(i).getError().getCode()) : ErrorCode.NONE;
    }

    ErrorCode requestCode() {
      return header.getContext().hasError()
          ? ErrorCode.of(header.getContext().getError().getCode())
          : ErrorCode.NONE;
    }
  }

  public final ManualTimer timer = new ManualTimer();
  final PartitionMetrics metrics = new PartitionMetrics(new SimpleMeterRegistry());
  final ByteBudget budget;
  final FetchCoordinator coordinator;
  final List<PartitionFixture> partitions = new ArrayList<>();

  private volatile boolean respondedTwice;

  FetchFixture(Path directory, int count) {
    this(directory, count, 1 << 26, 100);
  }

  /** Keeps the logs in memory. */
  public FetchFixture(int count) {
    this(new SimulatedDisk(1), Path.of("/data"), count, 1 << 26, 100);
  }

  FetchFixture(Path directory, int count, long budgetBytes, int maxWaiting) {
    this(new LocalDisk(), directory, count, budgetBytes, maxWaiting);
  }

  private FetchFixture(Disk disk, Path directory, int count, long budgetBytes, int maxWaiting) {
    budget = new ByteBudget(budgetBytes);
    coordinator = new FetchCoordinator(timer, Runnable::run, budget, maxWaiting, metrics);
    for (int i = 0; i < count; i++) {
      PartitionFixture partition = new PartitionFixture(disk, directory, i);
      partition.raft.lead(1);
      partitions.add(partition);
    }
  }

  public PartitionFixture get(int i) {
    return partitions.get(i);
  }

  private Partition find(UUID topicId, int partition) {
    return topicId.equals(PartitionFixture.TOPIC) && partition < partitions.size()
        ? partitions.get(partition).partition
        : null;
  }

  /** Returns a long poll with ample credit. */
  public static FetchRequest.Builder request(FetchPartition.Builder... wanted) {
    FetchRequest.Builder request =
        FetchRequest.newBuilder()
            .setMinBytes(1)
            .setMaxWaitMillis(500)
            .setMaxBytes(1 << 20)
            .setPrefetchRecords(1_000_000);
    for (FetchPartition.Builder each : wanted) {
      request.addPartitions(each);
    }
    return request;
  }

  public Fetch fetch(FetchRequest.Builder request) {
    Fetch fetch = new Fetch();
    fetch.cancel =
        new FetchHandler(coordinator, this::find)
            .fetch(
                request.build(),
                new ClientActivity(),
                (header, response) -> {
                  // Throws on a control batch, which leaves the fetch without a response.
                  response.slices().forEach(FetchFixture::baseOffsets);
                  fetch.header = header;
                  respondedTwice |= fetch.response != null;
                  fetch.response = response;
                });
    return fetch;
  }

  public Fetch fetch(FetchPartition.Builder... wanted) {
    return fetch(request(wanted));
  }

  /** Returns the base offsets in a slice. Fails on a control batch or a partial batch. */
  static List<Long> baseOffsets(FetchSlice slice) {
    List<Long> offsets = new ArrayList<>();
    long expected = slice.baseOffset();
    for (ByteRange region : slice.regions()) {
      ByteBuffer bytes = ByteBuffer.allocate(region.length());
      try {
        region.copyTo(bytes);
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
      for (int at = 0; at < bytes.capacity(); at += (int) BatchHeader.sizeInBytes(bytes, at)) {
        if (BatchHeader.isControl(bytes, at) || !BatchHeader.isIntact(bytes, at)) {
          throw new AssertionError("control or corrupt batch at " + at + " of " + region);
        }
        if (BatchHeader.baseOffset(bytes, at) != expected) {
          throw new AssertionError(
              "batch at offset " + BatchHeader.baseOffset(bytes, at) + ", expected " + expected);
        }
        offsets.add(expected);
        expected = BatchHeader.nextOffset(bytes, at);
      }
    }
    if (expected != slice.nextOffset()) {
      throw new AssertionError("slice ends at " + expected + ", not " + slice.nextOffset());
    }
    return offsets;
  }

  @Override
  public void close() {
    coordinator.close();
    partitions.forEach(PartitionFixture::close);
    if (respondedTwice) {
      throw new AssertionError("a fetch completed twice");
    }
    for (PartitionFixture partition : partitions) {
      if (!partition.faults.isEmpty()) {
        throw new AssertionError(partition.id + ": " + partition.faults);
      }
    }
  }
}
