package io.millrace.broker.api;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.log.FetchSlice;
import io.millrace.common.ErrorCode;
import io.netty.buffer.ByteBuf;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import org.jspecify.annotations.Nullable;

/**
 * Sends the single response to a request. Thread-safe.
 *
 * <p>A second response releases its payload and throws {@link IllegalStateException}. A response to
 * a closed connection is dropped. Even then, a handler must respond or call {@link #noResponse},
 * because the request counts against {@code network.request.bytes} until it does.
 */
public interface Responder {

  /** Blocking work that sends the response or throws. */
  @FunctionalInterface
  interface Task {
    void run() throws IOException;
  }

  void respond(Message header);

  /** Responds with a payload and takes ownership of its buffer. */
  default void respond(Message header, @Nullable ByteBuf payload) {
    respond(header, payload, () -> {});
  }

  /** Responds with a payload, and runs {@code release} after the write has completed or failed. */
  void respond(Message header, @Nullable ByteBuf payload, Runnable release);

  /**
   * Responds with log slices as the payload.
   *
   * @param release runs exactly once, on any thread, after the write has completed or failed
   */
  void respond(Message header, List<FetchSlice> slices, Runnable release);

  /** Sends a frame ahead of the response. Only the sender of a RAFT request expects that. */
  void respondPartially(Message header, ByteBuf payload);

  /** Completes a one-way request, or one whose connection has closed. */
  void noResponse();

  /** Responds with an error. */
  void fail(ErrorCode code, String text);

  /**
   * Responds with the error for an exception. An exception without an error code is logged and
   * reported as {@code SERVER_ERROR}. An {@link Error} is fatal.
   */
  void fail(Throwable failure);

  /** Responds with an error and then closes the connection. */
  void failAndClose(ErrorCode code, @Nullable String text);

  /** Responds with the result or failure of a future. */
  default void respondWhenDone(CompletableFuture<? extends Message> response) {
    response
        .thenAccept(this::respond)
        .exceptionally(
            failure -> {
              fail(requireNonNull(failure.getCause())); // thenAccept wraps every failure.
              return null;
            })
        .whenComplete(FatalErrorHandler::reportIfError);
  }

  /** Runs a task off the event loop, and responds with an error if the task throws. */
  default void execute(Executor executor, Task task) {
    try {
      executor.execute(
          () -> {
            try {
              task.run();
            } catch (IOException | RuntimeException e) {
              fail(e);
            }
          });
    } catch (RejectedExecutionException e) {
      fail(ErrorCode.SHUTTING_DOWN, "The broker is shutting down");
    }
  }
}
