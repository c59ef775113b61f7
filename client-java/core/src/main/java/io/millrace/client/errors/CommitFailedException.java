package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import java.util.Collection;

/**
 * A group member lost partitions before their processed records were known to be committed. The
 * next owner of each partition may receive those records again.
 */
public final class CommitFailedException extends RequestFailedException {

  private static final long serialVersionUID = 1L;

  public CommitFailedException(Collection<TopicPartition> lost) {
    super(
        ErrorCode.CLAIM_FENCED,
        "Lost " + lost + " before the commit completed; processed records may be redelivered",
        Outcome.UNKNOWN,
        null);
  }
}
