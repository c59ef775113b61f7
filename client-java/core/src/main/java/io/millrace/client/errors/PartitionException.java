package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import org.jspecify.annotations.Nullable;

/** An error that stops the reading of one partition until the application seeks. */
public abstract class PartitionException extends MillraceException {

  private static final long serialVersionUID = 1L;

  private final transient TopicPartition partition;

  PartitionException(
      ErrorCode code, TopicPartition partition, String message, @Nullable Throwable cause) {
    super(code, message, cause);
    this.partition = partition;
  }

  /** Returns the partition, or null if the exception was deserialized. */
  public @Nullable TopicPartition partition() {
    return partition;
  }
}
