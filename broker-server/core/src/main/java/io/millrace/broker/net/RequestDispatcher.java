package io.millrace.broker.net;

import io.millrace.broker.api.Connection.Role;
import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.RequestHandler;
import io.millrace.broker.api.Routes;
import io.millrace.broker.api.Scope;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.SharedBudget;
import io.millrace.common.ErrorCode;
import io.millrace.pools.RaftPools;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.frame.MalformedFrameException;
import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import java.io.IOException;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Checks that a connection may send a request, and calls the request's handler on the event loop.
 * The frame is released when the handler returns.
 *
 * <p>A framing error closes the connection, because the next frame cannot be located. An invalid
 * request inside a valid frame only gets an error response.
 */
final class RequestDispatcher extends ChannelInboundHandlerAdapter {

  private static final int FIRST_PEER_CODE = ApiKind.PEER_HELLO.code();

  /** Covers the responder, callbacks and timer of a waiting request. */
  private static final int REQUEST_OVERHEAD_BYTES = 2048;

  private static final int LISTINGS_PER_USER = 8;
  private static final int GROUP_DELETIONS_PER_USER = 32;
  private static final int GROUP_SCANS_PER_USER = 256;

  private final NettyConnection connection;
  private final SharedBudget requestBudget;
  private final Routes routes;
  private final NetworkMetrics metrics;
  private final BooleanSupplier shuttingDown;

  RequestDispatcher(
      NettyConnection connection,
      ServerContext shared,
      Routes routes,
      BooleanSupplier shuttingDown) {
    this.connection = connection;
    this.requestBudget = shared.admission.requests;
    this.routes = routes;
    this.metrics = shared.metrics;
    this.shuttingDown = shuttingDown;
  }

  @Override
  public void channelRead(ChannelHandlerContext ctx, Object message) {
    Frame frame = (Frame) message;
    try {
      if (!connection.isClosing()) {
        dispatch(frame);
      }
    } finally {
      frame.release();
    }
  }

  private void dispatch(Frame frame) {
    ApiKind kind = frame.kind();
    if (frame.isResponse()) {
      String text = "Expected a request, but the frame has the response flag";
      ByteBuf error =
          error(frame.kindCode(), frame.correlation(), ErrorCode.MALFORMED_REQUEST, text);
      connection.closeAfter(OutboundResponse.thenClose(error, CloseReason.MALFORMED_FRAME));
      return;
    }
    RequestHandler handler = kind == null ? null : routes.find(kind);
    if (kind == null || handler == null) {
      metrics.unknownApi.increment();
      rejectUnknownKind(frame);
      return;
    }
    NettyResponder responder = new NettyResponder(connection, kind, frame.correlation());
    connection.requestStarted();
    if (admit(kind, responder)) {
      // If the request proposes several batches, their replication starts together.
      RaftPools.submitTogether(() -> call(handler, kind, frame, responder));
    }
  }

  /** Returns whether the request is allowed. If it is not, an error has been sent. */
  private boolean admit(ApiKind kind, NettyResponder responder) {
    Role role = connection.role();
    if (kind == ApiKind.PEER_HELLO) {
      return role == Role.NEW || reject(responder, "PEER_HELLO must be the first request");
    }
    if (kind == ApiKind.PEER_PROOF) {
      return role == Role.CHALLENGED
          || reject(responder, "PEER_PROOF must directly follow PEER_HELLO");
    }
    if (role == Role.CHALLENGED) {
      return reject(responder, kind + " is not allowed before PEER_PROOF");
    }
    if (kind.code() > FIRST_PEER_CODE && role != Role.PEER) {
      return reject(
          responder,
          "%s is an inter-broker request, but %s has not authenticated as a broker"
              .formatted(kind, connection.remote()));
    }
    if (role != Role.PEER && connection.transport() == Transport.MISSING_TLS) {
      return reject(responder, "This port requires TLS. Enable TLS in the client");
    }
    if (kind == ApiKind.HELLO || kind == ApiKind.AUTHENTICATE) {
      return true;
    }
    if (role == Role.NEW) {
      return reject(
          responder,
          kind + " is not allowed before " + (connection.requiresLogin() ? "a login" : "HELLO"));
    }
    if (role == Role.CLIENT && shuttingDown.getAsBoolean()) {
      metrics.rejectedRequests.increment();
      responder.fail(ErrorCode.SHUTTING_DOWN, "The broker is shutting down");
      return false;
    }
    return true;
  }

  private static boolean reject(NettyResponder responder, String text) {
    responder.failAndClose(ErrorCode.UNAUTHENTICATED, text);
    return false;
  }

  private void call(RequestHandler handler, ApiKind kind, Frame frame, NettyResponder responder) {
    try {
      if (connection.role() == Role.CLIENT) {
        reserveHeap(kind, frame, responder);
      }
      handler.handle(new RequestContext(connection, frame, Scope.ALL), responder);
    } catch (RuntimeException e) {
      responder.fail(e);
    }
  }

  /**
   * Charges a request to its account until it has a response, or throws if the account has no room.
   * Limiting the number of requests is not enough: a fetch of 4,096 partitions holds a megabyte
   * while it waits, so the 256 requests of one connection would fill a small heap.
   */
  private void reserveHeap(ApiKind kind, Frame frame, NettyResponder responder) {
    Account account = connection.account();
    long bytes = Math.max(REQUEST_OVERHEAD_BYTES + frame.headerHeapBytes(), scanBytes(kind));
    if (bytes > requestBudget.maxShare()) {
      throw new RejectedException(
          ErrorCode.MALFORMED_REQUEST,
          "The request needs %d bytes of heap, and half of network.request.bytes is %d. Split it",
          bytes,
          requestBudget.maxShare());
    }
    if (!requestBudget.tryAcquire(account, bytes)) {
      throw new RejectedException(
          ErrorCode.THROTTLED,
          "The request needs %d bytes of heap: %s. Retry later, or raise network.request.bytes",
          bytes,
          requestBudget.describeUse(account));
    }
    responder.onResponse(() -> requestBudget.release(account, bytes));
  }

  /**
   * Returns the minimum charge of a request that collects stored state. It is a few bytes long, but
   * thousands of them would fill the heap and occupy the threads that serve fetches. The limits of
   * that state grow with the heap, like the budget, so the charge is a fraction of the budget.
   */
  private long scanBytes(ApiKind kind) {
    return switch (kind) {
      case GROUP_LIST, CLIENT_LIST -> requestBudget.maxShare() / LISTINGS_PER_USER;
      case GROUP_DELETE -> requestBudget.maxShare() / GROUP_DELETIONS_PER_USER;
      case GROUP_DESCRIBE, OFFSET_FETCH -> requestBudget.maxShare() / GROUP_SCANS_PER_USER;
      default -> 0;
    };
  }

  private void rejectUnknownKind(Frame frame) {
    String text =
        frame.kind() == null
            ? "Request kind " + frame.kindCode() + " is not supported by this broker"
            : frame.kind() + " needs a module that this broker lacks. Run it from the release";
    connection.requestStarted();
    connection.send(
        OutboundResponse.of(
            error(frame.kindCode(), frame.correlation(), ErrorCode.UNKNOWN_API, text)));
  }

  private ByteBuf error(int kindCode, int correlation, ErrorCode code, @Nullable String text) {
    return Frames.errorResponse(connection.channel().alloc(), kindCode, correlation, code, text);
  }

  @Override
  public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
    FatalErrorHandler.reportIfError(cause);
    if (cause instanceof MalformedFrameException malformed) {
      malformed(malformed);
    } else if (cause instanceof IOException) {
      connection.close(CloseReason.IO_ERROR); // Typically a connection reset.
    } else {
      metrics.errors.record("Connection handling", cause);
      connection.close(CloseReason.IO_ERROR);
    }
  }

  private void malformed(MalformedFrameException malformed) {
    if (connection.isClosing()) {
      return;
    }
    CloseReason reason =
        switch (malformed.code()) {
          case UNSUPPORTED_VERSION -> CloseReason.UNSUPPORTED_VERSION;
          case FRAME_TOO_LARGE -> CloseReason.FRAME_TOO_LARGE;
          default -> malformed.requestKnown() ? CloseReason.MALFORMED_FRAME : CloseReason.GARBAGE;
        };
    metrics.errors.recordEvent(
        "close " + reason,
        "Closed the connection from " + connection.remote() + ": " + malformed.getMessage());
    if (malformed.requestKnown()) {
      ByteBuf error =
          error(
              malformed.kindCode(),
              malformed.correlation(),
              malformed.code(),
              malformed.getMessage());
      connection.closeAfter(OutboundResponse.thenClose(error, reason));
    } else {
      connection.close(reason);
    }
  }
}
