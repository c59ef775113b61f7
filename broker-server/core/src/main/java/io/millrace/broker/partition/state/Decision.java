package io.millrace.broker.partition.state;

import io.millrace.common.ErrorCode;

/**
 * The result of a sequence check.
 *
 * @param <H> the handle of a batch that is proposed but not yet applied
 */
public sealed interface Decision<H> {

  /** The batch may be appended. */
  record Accept<H>() implements Decision<H> {}

  /** The batch is already stored at this offset. */
  record Duplicate<H>(long baseOffset, long term) implements Decision<H> {}

  /** An earlier attempt is in flight, and the retry shares its result. */
  record DuplicatePending<H>(H original) implements Decision<H> {}

  /** The batch must not be appended. */
  record Reject<H>(ErrorCode code, String text) implements Decision<H> {}
}
