package io.millrace.tools.records;

import static java.util.Objects.requireNonNull;

import io.millrace.tools.cli.CommandException;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether the timeout of {@code consume} means an idle topic or an outage. Not thread-safe.
 *
 * <p>A consumer without errors proves nothing, because a paused broker is as silent as an idle
 * topic. So the leader of each partition must also confirm that it has a majority. The consumer
 * keeps running meanwhile, and a record cancels the check.
 */
final class OutageCheck {
  /** How long a problem may outlast {@code --timeout}. A change of leader takes less. */
  static final Duration GRACE = Duration.ofSeconds(10);

  /** The time that a partition gets after a problem to deliver what it has. */
  static final Duration RECOVERY_WAIT = Duration.ofSeconds(1);

  private final Supplier<CompletableFuture<?>> confirmLeaders;
  private final LongSupplier clockNanos;

  /** Null until the timeout has passed. */
  private @Nullable CompletableFuture<?> confirmation;

  private long timeoutNanos;
  private long recoveredNanos;

  OutageCheck(Supplier<CompletableFuture<?>> confirmLeaders, LongSupplier clockNanos) {
    this.confirmLeaders = confirmLeaders;
    this.clockNanos = clockNanos;
  }

  /**
   * Returns whether the run may end successfully. Call it regularly; it does not block.
   *
   * @param timedOut whether no record has arrived for {@code --timeout}
   * @param consumerError the error that the consumer is retrying, if any
   * @throws CommandException if there is still a problem after {@link #GRACE}
   */
  boolean isIdle(boolean timedOut, Supplier<Optional<String>> consumerError) {
    long now = clockNanos.getAsLong();
    if (!timedOut || confirmation == null) {
      confirmation = timedOut ? confirmLeaders.get() : null;
      timeoutNanos = now;
      recoveredNanos = now;
      return false;
    }
    Optional<String> problem = consumerError.get().or(this::leaderProblem);
    if (problem.isEmpty()) {
      return now - recoveredNanos >= 0;
    }
    if (now - timeoutNanos >= GRACE.toNanos()) {
      throw new CommandException(
          "timed out during an outage, so records may be unread: %s; see: bin/millrace cluster status",
          problem.get());
    }
    if (confirmation.isCompletedExceptionally()) {
      confirmation = confirmLeaders.get();
    }
    recoveredNanos = now + RECOVERY_WAIT.toNanos();
    return false;
  }

  private Optional<String> leaderProblem() {
    return requireNonNull(confirmation)
        .handle((done, error) -> Optional.ofNullable(error).map(Throwable::getMessage))
        .getNow(Optional.of("a partition has no leader that responds"));
  }
}
