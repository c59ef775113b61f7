package io.millrace.tools.where;

import io.millrace.client.consumer.FailureHeaders;

/**
 * A copy of a record that its group's handler failed on.
 *
 * @param stage of the retry topic that it is in; 0 = it is a dead letter
 * @param isOpen still to be handled; a dead letter: not redriven and not purged
 */
record RecordCopy(RecordPlace place, int stage, boolean isOpen, FailureHeaders headers) {

  boolean isLetter() {
    return stage == 0;
  }
}
