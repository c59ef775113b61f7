package io.millrace.kafka.records;

import io.millrace.common.MillraceException;
import io.millrace.protocol.batch.BatchValidator;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordCursor;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.message.ProduceResponseData.BatchIndexAndErrorMessage;
import org.apache.kafka.common.message.ProduceResponseData.PartitionProduceResponse;
import org.apache.kafka.common.protocol.Errors;

/**
 * Names the records that made a partition reject their batch (KIP-467). Without that, a client
 * reports the same cause for every record, and the application cannot tell which ones to resend. An
 * instance serves one request. Thread-safe.
 */
final class RecordErrors {

  private static final int MAX_ERRORS = 1000;
  private static final int BATCH_BYTES_PER_ERROR = 10;

  /**
   * The errors that this request may still get. A compressed batch of a few hundred bytes can hold
   * thousands of bad records. Clients give those that are left out a general error.
   */
  private final AtomicInteger remaining = new AtomicInteger(MAX_ERRORS);

  /** Adds the errors to an INVALID_RECORD response. Decompresses the batch, as validation did. */
  void add(PartitionProduceResponse response, ByteBuffer batch, BatchValidator.Limits limits) {
    List<BatchIndexAndErrorMessage> errors = new ArrayList<>();
    int max = 1 + Math.min(Math.max(0, remaining.get()), batch.remaining() / BATCH_BYTES_PER_ERROR);
    boolean timestamp = false;
    try (RecordCursor record = RecordCursor.open(batch)) {
      for (int index = 0; errors.size() < max && record.next(); index++) {
        var error = new BatchIndexAndErrorMessage().setBatchIndex(index);
        if (limits.keysRequired() && record.key() == null) {
          errors.add(error.setBatchIndexErrorMessage("A compacted topic needs a key"));
        } else if (BatchValidator.hasTooManyHeaders(record)) {
          errors.add(
              error.setBatchIndexErrorMessage(BatchValidator.tooManyHeaders(record.headerCount())));
        } else if (!limits.allows(record.timestamp())) {
          errors.add(
              error.setBatchIndexErrorMessage(
                  "The timestamp %s must be in %s..%s (epoch milliseconds); check the clock"
                      .formatted(
                          record.timestamp(), limits.minTimestamp(), limits.maxTimestamp())));
          timestamp = true;
        }
      }
    } catch (InvalidBatchException | MillraceException unreadable) {
      return; // The batch as a whole is at fault, as the response already says.
    }
    remaining.addAndGet(-errors.size());
    response.setRecordErrors(errors);
    if (timestamp) {
      response.setErrorCode(Errors.INVALID_TIMESTAMP.code());
    }
  }
}
