package io.millrace.broker.partition;

import static io.millrace.broker.partition.FetchFixture.baseOffsets;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.partition.FetchFixture.Fetch;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResult;
import java.util.Collections;
import java.util.Iterator;

/**
 * Models a client that reports its records in flight, and checks each response against its credit.
 */
final class ReaderModel {

  private final FetchFixture fixture;
  private final long prefetch;
  private final long cap;
  private final int partitions;
  private final long[] position;
  private final long[] processed;

  ReaderModel(FetchFixture fixture, long prefetch, long cap) {
    this.fixture = fixture;
    this.prefetch = prefetch;
    this.cap = cap;
    this.partitions = fixture.partitions.size();
    this.position = new long[partitions];
    this.processed = new long[partitions];
  }

  private long inFlight() {
    long sum = 0;
    for (int i = 0; i < partitions; i++) {
      sum += position[i] - processed[i];
    }
    return sum;
  }

  /** Fetches once and returns whether records arrived. */
  boolean fetch(int maxBytes) {
    FetchRequest.Builder request =
        FetchRequest.newBuilder()
            .setMinBytes(1)
            .setMaxWaitMillis(500)
            .setMaxBytes(maxBytes)
            .setPrefetchRecords(prefetch)
            .setInFlightRecords(inFlight());
    boolean mustRespond = false;
    for (int i = 0; i < partitions; i++) {
      long here = position[i] - processed[i];
      FetchPartition.Builder wanted =
          fixture.get(i).from(position[i]).setInFlightRecords(here).setPrefetchRecords(cap);
      request.addPartitions(wanted.setProcessed(processed[i]));
      boolean ready = fixture.get(i).partition.readableEnd() > position[i];
      mustRespond |= ready && inFlight() < prefetch && (cap == 0 || here < cap);
    }
    Fetch fetch = fixture.fetch(request);
    assertThat(fetch.done()).as("data and credit imply a response").isEqualTo(mustRespond);
    if (!fetch.done()) {
      fixture.timer.advance(500);
    }
    long before = inFlight();
    take(fetch);
    fetch.response.release();
    assertThat(fixture.timer.waiting()).isZero();
    return inFlight() > before;
  }

  private void take(Fetch fetch) {
    Iterator<FetchSlice> slices = fetch.response.slices().iterator();
    long largestLastBatch = 0;
    for (int i = 0; i < partitions; i++) {
      FetchResult result = fetch.result(i);
      assertThat(result.hasError()).isFalse();
      if (result.getSize() > 0) {
        FetchSlice slice = slices.next();
        long lastBatch = Collections.max(baseOffsets(slice));
        largestLastBatch = Math.max(largestLastBatch, slice.nextOffset() - lastBatch);
        if (cap > 0) {
          assertThat(lastBatch - processed[i])
              .as("only the last batch exceeds the cap")
              .isLessThan(cap);
        }
        assertThat(slice.baseOffset()).isLessThanOrEqualTo(position[i]);
        position[i] = slice.nextOffset();
      }
      assertThat(position[i]).isLessThanOrEqualTo(fixture.get(i).partition.readableEnd());
    }
    if (largestLastBatch > 0) {
      assertThat(inFlight() - largestLastBatch)
          .as("only one batch exceeds the prefetch")
          .isLessThan(prefetch);
    }
  }

  /** Processes some records of one partition. */
  void process(int partition, long records) {
    int i = partition % partitions;
    processed[i] = Math.min(position[i], processed[i] + records);
  }

  void processAll() {
    System.arraycopy(position, 0, processed, 0, partitions);
  }

  boolean atEnd() {
    boolean all = true;
    for (int i = 0; i < partitions; i++) {
      all &= processed[i] == fixture.get(i).partition.readableEnd();
    }
    return all;
  }

  long recordsLeft() {
    long left = 0;
    for (int i = 0; i < partitions; i++) {
      left += fixture.get(i).partition.readableEnd() - processed[i];
    }
    return left;
  }
}
