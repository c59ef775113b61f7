package io.millrace.broker.partition;

import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Whether a check or an operation of a partition succeeded: either {@link #OK} or a {@link
 * PartitionError}. Checks are chained, and the first error wins:
 *
 * <pre>
 * if (checkLeader().andThen(() -&gt; checkSpace(batch)) instanceof PartitionError error) {
 *   return rejected(error);
 * }
 * </pre>
 */
public sealed interface Status permits Status.Ok, PartitionError {

  Status OK = new Ok();

  /** The type of {@link Status#OK}. */
  record Ok() implements Status {}

  default boolean isOk() {
    return this instanceof Ok;
  }

  /** Returns this status if it is an error, and otherwise runs the next check. */
  default Status andThen(Supplier<Status> next) {
    return isOk() ? next.get() : this;
  }

  /** Returns the error, or null after a success, for a result in which the error is optional. */
  default @Nullable PartitionError errorOrNull() {
    return this instanceof PartitionError error ? error : null;
  }
}
