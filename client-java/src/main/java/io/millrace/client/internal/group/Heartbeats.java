package io.millrace.client.internal.group;

import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.netty.buffer.ByteBuf;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps one heartbeat of a member under way at the coordinator, whoever that is, independent of
 * handlers: everything here happens on event loops.
 *
 * <p>A second one goes out beside it when there is something to say at once. The coordinator then
 * answers the older one; the next goes out when none is left.
 *
 * <p>Threads: any; own state under its lock, the member is called outside of it.
 *
 * <p>Errors: a coordinator that does not answer, or is none any more, is looked for again, with
 * what the member holds unchanged. What only the member can decide is told to it.
 */
final class Heartbeats {

  private static final Logger LOG = LoggerFactory.getLogger(Heartbeats.class);

  private static final Backoff BACKOFF = new Backoff(20, 500);

  /** Beyond the wait that was asked for: then the coordinator is silent. */
  private static final long GRACE_MILLIS = 1_000;

  private static final long NOT_TAKEN_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

  /** The side of the member; called without a lock of this class. */
  interface Member {
    /** What is to be said now; null = nothing any more. */
    Said say();

    /** An answer without error. */
    void answered(long number, GroupHeartbeatResponse response);

    /** The coordinator has removed the member, or never knew it. */
    void removed(String why);

    /** Another consumer took this one's place, or a setting is refused: for good. */
    void refused(MillraceException failure);
  }

  /** One heartbeat without its context. */
  record Said(long number, GroupHeartbeatRequest request) {}

  private final ClientContext context;
  private final MetadataCache metadata;
  private final Member member;

  // Guarded by this.
  private int underWay;
  private boolean sayNow;
  private int failures;
  private long notBeforeNanos;
  private BrokerAddress lastTo;
  private boolean timerSet;
  private boolean closed;
  private String trouble = "no coordinator is known yet";

  Heartbeats(ClientContext context, Member member) {
    this.context = context;
    this.metadata = context.metadata();
    this.member = member;
  }

  void start() {
    pump();
  }

  /** Something to say that should not wait for the answer under way. */
  void now() {
    synchronized (this) {
      sayNow = true;
    }
    pump();
  }

  /** Why the coordinator does not answer; empty = it does. */
  synchronized String trouble() {
    return trouble;
  }

  void close() {
    synchronized (this) {
      closed = true;
    }
  }

  /** Goes on after {@link #close}. */
  void reopen() {
    synchronized (this) {
      closed = false;
      failures = 0;
      notBeforeNanos = 0;
    }
    pump();
  }

  private void pump() {
    BrokerAddress address;
    int broker;
    synchronized (this) {
      boolean due = underWay == 0 || sayNow && underWay == 1;
      if (closed || !due) {
        return;
      }
      long wait = notBeforeNanos - Ticks.now();
      if (wait > 0) {
        later(wait);
        return;
      }
      ClusterView view = metadata.view();
      broker = view.coordinator();
      address = view.broker(broker);
      if (address == null) {
        trouble = "no coordinator is known; brokers: " + metadata.failures();
        notBeforeNanos = Ticks.now() + BACKOFF.nanos(failures++);
        later(Math.max(0, notBeforeNanos - Ticks.now()));
      } else {
        underWay++;
        sayNow = false;
        lastTo = address;
      }
    }
    if (address == null) {
      metadata.refreshSoon();
      return;
    }
    Said said = member.say();
    synchronized (this) {
      closed |= said == null;
      if (closed) {
        underWay--;
        return;
      }
    }
    send(address, broker, said);
  }

  private void send(BrokerAddress address, int broker, Said said) {
    long timeout = said.request().getMaxWaitMillis() + GRACE_MILLIS;
    GroupHeartbeatRequest request =
        said.request().toBuilder().setContext(metadata.context(timeout)).build();
    context
        .connections()
        .send(
            address,
            broker,
            Api.GROUP_HEARTBEAT,
            request,
            null,
            timeout,
            new ResponseHandler<>() {
              @Override
              public void onResponse(GroupHeartbeatResponse response, ByteBuf payload) {
                answered(address, said.number(), response);
              }

              @Override
              public void onFailure(MillraceException failure) {
                failedAt(address, failure);
              }
            });
  }

  private void answered(BrokerAddress from, long number, GroupHeartbeatResponse response) {
    boolean take;
    synchronized (this) {
      underWay--;
      // What a former coordinator still says is not to be mixed with what the present one says.
      take = !closed && from.equals(lastTo);
      if (take) {
        failures = 0;
        notBeforeNanos = 0;
        trouble = "";
      }
    }
    try {
      if (take) {
        member.answered(number, response);
      }
    } catch (RuntimeException | Error e) {
      // Such as a moment without memory.
      LOG.error("what the coordinator said was not taken", e);
      synchronized (this) {
        notBeforeNanos = Ticks.now() + NOT_TAKEN_NANOS;
      }
      joinAnew();
    }
    pump();
  }

  /** Half of an answer may count as taken, and what it assigned is not said again. */
  private void joinAnew() {
    try {
      member.removed("an answer of the coordinator could not be taken");
    } catch (RuntimeException | Error e) {
      LOG.error("the member could not give up what it held", e);
    }
  }

  private void failedAt(BrokerAddress from, MillraceException failure) {
    boolean current;
    synchronized (this) {
      underWay--;
      current = !closed && from.equals(lastTo);
    }
    if (current) {
      decide(failure);
    }
    pump();
  }

  private void decide(MillraceException failure) {
    switch (failure.code()) {
      case UNKNOWN_MEMBER -> {
        backOff(failure, 0);
        member.removed(failure.getMessage());
      }
      case MEMBER_FENCED,
          INVALID_GROUP_NAME,
          INVALID_SETTING,
          MALFORMED_REQUEST,
          UNKNOWN_API,
          REJECTED -> {
        close();
        backOff(failure, 0);
        member.refused(failure);
      }
      case CLIENT_CLOSED -> close();
      default -> {
        int throttle = 0;
        if (failure instanceof BrokerErrorException answered) {
          throttle = answered.throttleMillis();
          if (answered.leaderOrNull() != null) {
            metadata.coordinatorHint(answered.leaderOrNull());
          }
        }
        backOff(failure, throttle);
        metadata.refreshSoon();
        LOG.debug("heartbeat failed, trying again: {}", failure.getMessage());
      }
    }
  }

  private synchronized void backOff(MillraceException failure, int throttleMillis) {
    trouble = failure.getMessage();
    boolean moved = failure.code() == ErrorCode.NOT_LEADER && failures == 0;
    long wait =
        Math.max(
            moved ? 0 : BACKOFF.nanos(failures), TimeUnit.MILLISECONDS.toNanos(throttleMillis));
    failures++;
    notBeforeNanos = Ticks.now() + wait;
  }

  /** Under the lock. */
  private void later(long nanos) {
    if (timerSet) {
      return;
    }
    try {
      context
          .connections()
          .timer()
          .schedule(
              () -> {
                synchronized (this) {
                  timerSet = false;
                }
                pump();
              },
              nanos,
              TimeUnit.NANOSECONDS);
      timerSet = true;
    } catch (RejectedExecutionException e) {
      closed = true;
      LOG.debug("the client is closed: no further heartbeats");
    }
  }
}
