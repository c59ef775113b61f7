package io.millrace.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Formats;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Deletes names on a model of a cluster. All but the progress test run in simulated time. */
class DeletionTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);
  private static final int NAMES = 1000;

  private record Response(Duration time, Runnable arrive) {}

  /** Advances the time while the command waits for it. */
  private final class Pending<T> extends CompletableFuture<T> {
    /** Makes derived futures advance the time too, because the command waits for one of those. */
    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
      return new Pending<>();
    }

    @Override
    public T get(long timeout, TimeUnit unit) throws InterruptedException, ExecutionException {
      while (!isDone()) {
        Response next = responses.remove();
        now = next.time();
        next.arrive().run();
      }
      return get();
    }
  }

  private final Queue<Response> responses =
      new PriorityQueue<>(Comparator.comparing(Response::time));
  private Duration now = Duration.ZERO;
  private Duration busyUntil = Duration.ZERO;

  @ParameterizedTest
  @ValueSource(ints = {5, 500, 2000, 20_000})
  void clusterThatDeletesOneAtATimeStaysBusyAndNothingTimesOut(int millisEach) throws Exception {
    deleteAll(
        name -> {
          busyUntil = (busyUntil.compareTo(now) > 0 ? busyUntil : now).plusMillis(millisEach);
          return respondAfter(busyUntil.minus(now));
        });

    assertThat(now).isEqualTo(Duration.ofMillis(millisEach).multipliedBy(NAMES));
  }

  @Test
  void deletionsThatOnlyWaitOverlap() throws Exception {
    deleteAll(name -> respondAfter(Duration.ofSeconds(1)));

    assertThat(now).isBetween(Duration.ofSeconds(NAMES / 64), Duration.ofSeconds(25));
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 10})
  void deletionsOnUnavailablePartitionsTimeOutTogether(int every) {
    Function<Integer, CompletableFuture<?>> delete =
        name -> respondAfter(name % every == 0 ? Duration.ofDays(1) : Duration.ofMillis(5));

    assertThatThrownBy(() -> deleteAll(delete))
        .hasMessageStartingWith(Formats.count(NAMES / every) + " deletions failed");
    assertThat(now).isLessThan(TIMEOUT.multipliedBy(25));
  }

  @Test
  void longDeletionShowsProgress() throws Exception {
    var bytes = new ByteArrayOutputStream();
    var screen = new PrintStream(bytes, true, StandardCharsets.UTF_8);
    var terminal = new Terminal(InputStream.nullInputStream(), screen, screen, true, Map.of());
    var later = CompletableFuture.delayedExecutor(250, TimeUnit.MILLISECONDS);

    Deletion.deleteAll(
        new CommandContext(terminal),
        Duration.ofHours(1),
        List.of("orders"),
        name -> CompletableFuture.supplyAsync(() -> name, later));

    assertThat(bytes.toString(StandardCharsets.UTF_8)).contains("deleted 1 of 1");
  }

  private CompletableFuture<?> respondAfter(Duration delay) {
    var result = new Pending<String>();
    var timedOut = new MillraceException(ErrorCode.REQUEST_TIMEOUT, "timed out");
    responses.add(
        delay.compareTo(TIMEOUT) < 0
            ? new Response(now.plus(delay), () -> result.complete("deleted"))
            : new Response(now.plus(TIMEOUT), () -> result.completeExceptionally(timedOut)));
    return result;
  }

  private void deleteAll(Function<Integer, CompletableFuture<?>> delete)
      throws InterruptedException {
    var discard = new PrintStream(OutputStream.nullOutputStream(), true, StandardCharsets.UTF_8);
    var terminal = new Terminal(InputStream.nullInputStream(), discard, discard, false, Map.of());
    Deletion.deleteAll(
        new CommandContext(terminal),
        TIMEOUT,
        IntStream.range(0, NAMES).mapToObj(Integer::toString).toList(),
        delete.compose(Integer::valueOf),
        () -> now.toNanos());
  }
}
