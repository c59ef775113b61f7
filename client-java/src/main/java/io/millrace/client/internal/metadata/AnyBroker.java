package io.millrace.client.internal.metadata;

import com.google.protobuf.Message;
import io.millrace.client.errors.UnreachableException;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.network.Connections;
import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.client.internal.util.Backoff;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.netty.buffer.ByteBuf;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongFunction;

/**
 * Requests that any broker can answer, repeated at other brokers until the time is over.
 *
 * <p>Threads: any; futures complete on an event loop.
 *
 * <p>Errors: what the broker refused for good; {@link UnreachableException} when no broker could be
 * asked; else the last error. A request that is not idempotent is repeated only while it certainly
 * was not carried out.
 */
public final class AnyBroker {

  private static final Backoff BACKOFF = new Backoff(50, 1_000);

  /**
   * A broker that is silent for so long is passed over for the next one; doubles each round. It
   * also doubles, without a limit but the call's, when a broker says that the metadata log took
   * longer: what is asked again is a new entry at the end of that log.
   */
  private static final long REPEATABLE_ATTEMPT_MILLIS = 500;

  private static final int MOST_DOUBLINGS = 3;
  private static final int MOST_LATE_DOUBLINGS = 10;

  private final Connections connections;
  private final BrokerPicker picker;

  AnyBroker(Connections connections, BrokerPicker picker) {
    this.connections = connections;
    this.picker = picker;
  }

  /**
   * @param request makes the header from the milliseconds that this attempt waits
   * @param take makes the result of an answer; what it throws counts as the broker's refusal
   */
  public <R extends Message, T> CompletableFuture<T> call(
      Api<R> api,
      LongFunction<? extends Message> request,
      Function<R, T> take,
      long timeoutMillis,
      boolean idempotent) {
    Call<R, T> call = new Call<>(api, request, take, timeoutMillis, idempotent);
    call.attempt();
    return call.result;
  }

  private final class Call<R extends Message, T> implements ResponseHandler<R> {
    private final CompletableFuture<T> result = new CompletableFuture<>();
    private final Api<R> api;
    private final LongFunction<? extends Message> request;
    private final Function<R, T> take;
    private final boolean idempotent;
    private final long timeoutMillis;
    private final long deadlineNanos;
    private final Map<String, String> unreachable = new TreeMap<>();
    private final Set<BrokerAddress> tried = new HashSet<>();
    private MillraceException lastAnswer;
    private BrokerAddress current;
    private int rounds;
    private int lateAnswers;

    Call(
        Api<R> api,
        LongFunction<? extends Message> request,
        Function<R, T> take,
        long timeoutMillis,
        boolean idempotent) {
      this.api = api;
      this.request = request;
      this.take = take;
      this.idempotent = idempotent;
      this.timeoutMillis = timeoutMillis;
      this.deadlineNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
    }

    private long leftMillis() {
      return TimeUnit.NANOSECONDS.toMillis(deadlineNanos - System.nanoTime());
    }

    /** One at a time: the next begins when the answer of the last is here. */
    void attempt() {
      long left = leftMillis();
      if (left <= 0) {
        giveUp();
        return;
      }
      current = picker.next(tried);
      if (current == null) {
        tried.clear();
        later(BACKOFF.nanos(rounds++));
        return;
      }
      tried.add(current);
      long wait = idempotent ? Math.min(left, repeatableAttemptMillis()) : left;
      connections.send(current, 0, api, request.apply(wait), null, wait, this);
    }

    private long repeatableAttemptMillis() {
      return REPEATABLE_ATTEMPT_MILLIS
          << Math.min(rounds, MOST_DOUBLINGS) + Math.min(lateAnswers, MOST_LATE_DOUBLINGS);
    }

    private void later(long nanos) {
      long left = deadlineNanos - System.nanoTime();
      connections.schedule(this::attempt, Math.min(nanos, left), result::completeExceptionally);
    }

    private void giveUp() {
      result.completeExceptionally(
          lastAnswer != null
              ? lastAnswer
              : new UnreachableException(
                  "no broker answered " + api.kind() + " within " + timeoutMillis + " ms",
                  unreachable));
    }

    @Override
    public void onResponse(R response, ByteBuf payload) {
      try {
        result.complete(take.apply(response));
      } catch (MillraceException e) {
        refused(e, 0);
      } catch (RuntimeException | Error e) {
        result.completeExceptionally(e);
      }
    }

    @Override
    public void onFailure(MillraceException failure) {
      if (failure instanceof BrokerErrorException answered) {
        refused(failure, answered.throttleMillis());
      } else if (isRepeatable(failure)) {
        unreachable.put(current.toString(), reason(failure));
        attempt();
      } else {
        result.completeExceptionally(failure);
      }
    }

    private void refused(MillraceException answer, int throttleMillis) {
      if (isRepeatable(answer)) {
        lastAnswer = answer;
        lateAnswers += answer.code() == ErrorCode.REQUEST_TIMEOUT ? 1 : 0;
        later(Math.max(BACKOFF.nanos(rounds++), TimeUnit.MILLISECONDS.toNanos(throttleMillis)));
      } else {
        result.completeExceptionally(answer);
      }
    }

    private boolean isRepeatable(MillraceException failure) {
      return failure.code() != ErrorCode.CLIENT_CLOSED
          && failure.retriable()
          && (idempotent || failure.outcome() == Outcome.NOT_DONE);
    }

    private String reason(MillraceException failure) {
      String text = failure.getMessage();
      String prefix = failure.code() + ": ";
      text = text.startsWith(prefix) ? text.substring(prefix.length()) : text;
      String address = current + ": ";
      return text.startsWith(address) ? text.substring(address.length()) : text;
    }
  }
}
