package io.millrace.tools.cli;

import io.millrace.common.MillraceException;
import io.millrace.inspect.Calls;
import io.millrace.tools.cli.Output.Rows;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The old and the new state of what a command changes, for {@link DryRun} to show.
 *
 * <p>Reading the old state never prevents a change. Otherwise a topic that has lost its replicas
 * could not be deleted, because its records cannot be counted. Not thread-safe.
 */
public final class Plan {
  private static final String UNKNOWN = "unknown";
  private static final long LOOKUP_SECONDS = 5;

  private final List<CompletableFuture<Object[]>> changes = new ArrayList<>();

  /**
   * Adds a change. A state is a cell of {@link Rows}, with null for "does not exist", or a future
   * of one. It is shown as unknown if the brokers do not report it in time. Any other failure fails
   * a dry run, whereas a real run leaves it to the brokers to reject the change.
   */
  public Plan add(String name, String property, @Nullable Object before, @Nullable Object after) {
    changes.add(
        lookUp(before)
            .thenCombine(lookUp(after), (old, next) -> new Object[] {name, property, old, next}));
    return this;
  }

  private static CompletableFuture<Object> lookUp(@Nullable Object state) {
    if (!(state instanceof CompletableFuture<?> call)) {
      return CompletableFuture.completedFuture(state);
    }
    return call.<Object>thenApply(value -> value)
        .completeOnTimeout(UNKNOWN, LOOKUP_SECONDS, TimeUnit.SECONDS)
        .exceptionallyCompose(
            failure ->
                failure.getCause() instanceof MillraceException e && e.retriable()
                    ? CompletableFuture.completedFuture(UNKNOWN)
                    : CompletableFuture.failedFuture(failure));
  }

  /** Waits for the states. */
  Rows rows(boolean dryRun) throws InterruptedException {
    var rows = Rows.of("name", "property", "old", "new");
    for (var change : changes) {
      Object[] row =
          Calls.await(
              dryRun ? change : change.exceptionally(failure -> null),
              Duration.ofSeconds(LOOKUP_SECONDS));
      if (row != null) {
        rows.add(row);
      }
    }
    return rows;
  }
}
