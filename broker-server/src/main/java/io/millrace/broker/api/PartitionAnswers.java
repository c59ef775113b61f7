package io.millrace.broker.api;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.Deadlines;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.netty.util.Timeout;
import io.netty.util.Timer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * Answers a request over many partitions when each has its result, or at the deadline: what is
 * missing then is REQUEST_TIMEOUT, outcome unknown.
 *
 * @param timer of all deadlines
 */
record PartitionAnswers(Timer timer, DeduplicatingErrorLog errors) {

  /**
   * @param context of the request; says how long it waits
   * @param ask starts the work of one partition
   * @param failed the result of a partition that has none in time
   */
  <P, R> void answer(
      io.millrace.protocol.message.RequestContext context,
      List<P> wanted,
      Function<P, CompletableFuture<R>> ask,
      BiFunction<P, ErrorInfo, R> failed,
      Function<List<R>, Message> toMessage,
      Responder responder,
      String what) {
    RequestLimits.notNegative("deadline_millis", context.getDeadlineMillis());
    long waitMillis = Deadlines.millisFor(context);
    List<CompletableFuture<R>> results = new ArrayList<>(wanted.size());
    wanted.forEach(each -> results.add(ask.apply(each)));
    Timeout timeout =
        timer.newTimeout(
            expired -> {
              ErrorInfo late =
                  Errors.info(
                      ErrorCode.REQUEST_TIMEOUT,
                      "not committed within " + waitMillis + " ms; it may still be: ask again");
              for (int i = 0; i < results.size(); i++) {
                results.get(i).complete(failed.apply(wanted.get(i), late));
              }
            },
            waitMillis,
            TimeUnit.MILLISECONDS);
    CompletableFuture<Void> all =
        CompletableFuture.allOf(results.toArray(CompletableFuture[]::new))
            .whenComplete((done, failure) -> timeout.cancel());
    FutureAnswers.answer(
        all,
        done -> toMessage.apply(results.stream().map(CompletableFuture::join).toList()),
        responder,
        errors,
        what);
  }
}
