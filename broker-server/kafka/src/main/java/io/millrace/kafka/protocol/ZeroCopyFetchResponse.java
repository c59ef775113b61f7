package io.millrace.kafka.protocol;

import io.millrace.broker.fetch.FetchedData;
import io.millrace.broker.log.FetchSlice;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.record.internal.BaseRecords;
import org.apache.kafka.common.record.internal.RecordsSend;

/** A Fetch response whose batches stay in their slices until they are sent. */
public final class ZeroCopyFetchResponse extends FetchResponseData implements BudgetedResponse {

  /** The batches of one partition. */
  public record Batches(FetchSlice slice) implements BaseRecords {

    @Override
    public int sizeInBytes() {
      return slice.bytes();
    }

    @Override
    public RecordsSend<? extends BaseRecords> toSend() {
      throw new UnsupportedOperationException("Only Kafka's own network layer uses this method");
    }
  }

  private final FetchedData fetched;

  /** Creates an empty response that owns the fetched data. */
  public ZeroCopyFetchResponse(FetchedData fetched) {
    this.fetched = fetched;
  }

  /** Returns the size of the batches that are sent from slices. */
  int sliceBytes() {
    return fetched.slices().stream().mapToInt(FetchSlice::bytes).sum();
  }

  @Override
  public Runnable release() {
    return fetched::release;
  }
}
