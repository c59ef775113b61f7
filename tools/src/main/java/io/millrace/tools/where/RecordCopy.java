package io.millrace.tools.where;

import io.millrace.client.consumer.FailureHeaders;

/**
 * A copy of a record that its group's handler failed on.
 *
 * @param stage of the retry topic that it is in; 0 = it is a dead letter
 * @param isPending still to be handled; a dead letter: not redriven and not purged
 */
record RecordCopy(RecordLocation location, int stage, boolean isPending, FailureHeaders headers) {

  boolean isDeadLetter() {
    return stage == 0;
  }
}
