package io.millrace.broker.peer;

import io.millrace.broker.common.Platform;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.MalformedFrameException;
import io.millrace.protocol.message.PeerHelloRequest;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.util.ReferenceCountUtil;
import java.nio.channels.ClosedChannelException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Applies {@link NetworkFaults} to one connection, after the frame decoder. It delays messages in
 * both directions, preserving their order.
 *
 * <p>A dropped message is tried again until it passes or the connection closes, and holds up those
 * behind it. TCP does the same, and senders rely on an open connection having no gaps.
 *
 * <p>Runs on the connection's event loop. Delayed messages are released when the connection closes.
 */
public final class PeerFaultHandler extends ChannelDuplexHandler {

  /** Linux's shortest retransmission timeout. */
  private static final long RETRANSMIT_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

  private record Delayed(
      Object message, @Nullable ChannelPromise promise, long dueNanos, boolean dropped) {}

  private final NetworkFaults faults;
  private final IntSupplier peer;
  private final LongSupplier nanoClock;
  private final DelayedMessages incoming = new DelayedMessages(false);
  private final DelayedMessages outgoing = new DelayedMessages(true);

  /** The unverified broker id from PEER_HELLO, or 0. */
  private int namedPeer;

  /**
   * Creates a handler.
   *
   * @param peer supplies the remote broker id, or 0 for a client or an unidentified peer
   */
  public PeerFaultHandler(NetworkFaults faults, IntSupplier peer) {
    this(faults, peer, Platform.current()::nanoTime);
  }

  PeerFaultHandler(NetworkFaults faults, IntSupplier peer, LongSupplier nanoClock) {
    this.faults = faults;
    this.peer = peer;
    this.nanoClock = nanoClock;
  }

  @Override
  public void channelRead(ChannelHandlerContext ctx, Object message) {
    if (incoming.isEmpty() && !faults.isActive()) {
      ctx.fireChannelRead(message);
      return;
    }
    identifyPeer(message);
    int from = peerId();
    boolean dropped = incoming.drops();
    long delayNanos = from == 0 ? 0 : faults.delayNanosFrom(from);
    if (!dropped && delayNanos == 0 && incoming.isEmpty()) {
      ctx.fireChannelRead(message);
    } else {
      incoming.add(ctx, message, null, delayNanos, dropped);
    }
  }

  @Override
  public void write(ChannelHandlerContext ctx, Object message, ChannelPromise promise) {
    int to = outgoing.isEmpty() && !faults.isActive() ? 0 : peerId();
    long delayNanos = to == 0 ? 0 : faults.delayNanosTo(to);
    boolean dropped = outgoing.drops();
    if (!dropped && delayNanos == 0 && outgoing.isEmpty()) {
      ctx.write(message, promise);
    } else {
      outgoing.add(ctx, message, promise, delayNanos, dropped);
    }
  }

  /** Identifies the peer early, so that faults also apply to the handshake. */
  private void identifyPeer(Object message) {
    if (namedPeer == 0
        && message instanceof Frame frame
        && frame.kind() == ApiKind.PEER_HELLO
        && !frame.isResponse()) {
      try {
        namedPeer = frame.header(PeerHelloRequest.parser()).getBrokerId();
      } catch (MalformedFrameException unreadable) {
        namedPeer = 0; // The handshake handler reports the error.
      }
    }
  }

  private int peerId() {
    int known = peer.getAsInt();
    return known != 0 ? known : namedPeer;
  }

  @Override
  public void channelInactive(ChannelHandlerContext ctx) {
    discardAll();
    ctx.fireChannelInactive();
  }

  @Override
  public void handlerRemoved(ChannelHandlerContext ctx) {
    discardAll();
  }

  private void discardAll() {
    incoming.discard();
    outgoing.discard();
  }

  /** The delayed messages in one direction, in FIFO order. */
  private final class DelayedMessages {

    private final boolean outbound;
    private final Deque<Delayed> queue = new ArrayDeque<>();
    private long lastDueNanos;
    private boolean scheduled;

    DelayedMessages(boolean outbound) {
      this.outbound = outbound;
    }

    boolean isEmpty() {
      return queue.isEmpty();
    }

    /** Decides whether one transmission is lost. */
    boolean drops() {
      int id = peerId();
      return id != 0 && (outbound ? faults.dropsTo(id) : faults.dropsFrom(id));
    }

    void add(
        ChannelHandlerContext ctx,
        Object message,
        @Nullable ChannelPromise promise,
        long delayNanos,
        boolean dropped) {
      long due = nanoClock.getAsLong() + delayNanos + (dropped ? RETRANSMIT_NANOS : 0);
      if (!queue.isEmpty() && due - lastDueNanos < 0) {
        due = lastDueNanos;
      }
      lastDueNanos = due;
      queue.add(new Delayed(message, promise, due, dropped));
      scheduleNext(ctx);
    }

    private void scheduleNext(ChannelHandlerContext ctx) {
      if (scheduled || queue.isEmpty()) {
        return;
      }
      long waitNanos = Math.max(0, queue.peek().dueNanos() - nanoClock.getAsLong());
      try {
        ctx.executor().schedule(() -> deliverDue(ctx), waitNanos, TimeUnit.NANOSECONDS);
        scheduled = true;
      } catch (RejectedExecutionException stopping) {
        discard(); // The event loop is shutting down.
      }
    }

    private void deliverDue(ChannelHandlerContext ctx) {
      if (!ctx.executor().inEventLoop()) {
        // The connection has moved to another event loop.
        try {
          ctx.executor().execute(() -> deliverDue(ctx));
        } catch (RejectedExecutionException stopping) {
          discard();
        }
        return;
      }
      scheduled = false;
      boolean delivered = false;
      while (!queue.isEmpty() && queue.peek().dueNanos() - nanoClock.getAsLong() <= 0) {
        Delayed next = queue.poll();
        if (next.dropped() && drops()) {
          queue.addFirst(
              new Delayed(
                  next.message(), next.promise(), next.dueNanos() + RETRANSMIT_NANOS, true));
          continue;
        }
        delivered = true;
        if (outbound) {
          ctx.write(next.message(), next.promise());
        } else {
          ctx.fireChannelRead(next.message());
        }
      }
      if (delivered && outbound) {
        ctx.flush();
      } else if (delivered) {
        ctx.fireChannelReadComplete();
      }
      scheduleNext(ctx);
    }

    void discard() {
      for (Delayed next = queue.poll(); next != null; next = queue.poll()) {
        ReferenceCountUtil.release(next.message());
        if (next.promise() != null) {
          next.promise().tryFailure(new ClosedChannelException());
        }
      }
    }
  }
}
