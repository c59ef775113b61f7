package io.millrace.tools.where;

import io.millrace.client.consumer.FailureHeaders;

/**
 * A retry or dead-letter copy of a record.
 *
 * @param stage the retry stage, or 0 for a dead letter
 * @param isPending whether the copy has not been processed, redriven or purged
 */
record RecordCopy(RecordLocation location, int stage, boolean isPending, FailureHeaders headers) {

  boolean isDeadLetter() {
    return stage == 0;
  }
}
