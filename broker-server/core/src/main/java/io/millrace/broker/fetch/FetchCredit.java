package io.millrace.broker.fetch;

/**
 * Computes how much a fetch may return: credit = limit - in flight.
 *
 * <p>The client reports both numbers in every request and the broker keeps no count, so a lost
 * response leaks no credit. Batches are never split. If the next batch is larger than the credit,
 * it is sent whole, and the client buffers the excess. Records are <em>in flight</em> from when the
 * client receives them until it has processed them.
 *
 * <p>For example, with a limit of 100 records and batches of 40:
 *
 * <pre>
 * in flight    credit    the response has
 *         0       100    two batches, because a third does not fit
 *        80        20    one batch, although it exceeds the credit
 *       120      none    nothing
 *        50        50    one batch
 * </pre>
 */
final class FetchCredit {

  private long records;
  private long bytes;

  FetchCredit(FetchParams params) {
    records = params.records().credit();
    bytes = params.bytes().credit();
  }

  boolean isAvailable() {
    return records > 0 && bytes > 0;
  }

  /** Returns how many records the partition may send, which can be zero or negative. */
  long recordsFor(FetchParams.Target target) {
    return Math.min(records, target.records().credit());
  }

  long bytes() {
    return bytes;
  }

  void consume(long sentRecords, long sentBytes) {
    assert sentRecords >= 0 && sentBytes >= 0 : "only the client grants credit";
    assert sentBytes == 0 || isAvailable() : "a batch may exceed the credit, but needs some";
    records -= sentRecords;
    bytes -= sentBytes;
  }
}
