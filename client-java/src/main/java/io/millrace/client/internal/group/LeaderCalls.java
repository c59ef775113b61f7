package io.millrace.client.internal.group;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.RequestContext;
import io.netty.buffer.ByteBuf;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Requests to the leaders of partitions that may be sent again after any outcome: those to one
 * broker go together, and each is repeated until its partition has answered it, wherever that moves
 * to.
 *
 * <p>Threads: any; own state under its lock, items are called outside of it, on an event loop or on
 * the thread that adds them.
 *
 * @param <I> what is asked of one partition
 */
final class LeaderCalls<I extends LeaderCalls.Item> {

  private static final Logger LOG = LoggerFactory.getLogger(LeaderCalls.class);

  private static final Backoff BACKOFF = new Backoff(10, 500);

  /**
   * So long one leader is waited for; a silent one may have been replaced. One that says that its
   * log took longer gets twice the time in the next attempt, up to the request timeout: each is a
   * new entry at the end of that log, so attempts that are too short would go on for ever.
   */
  private static final long ATTEMPT_MILLIS = 2_000;

  private static final int MOST_DOUBLINGS = 10;

  private static final ErrorInfo NO_ANSWER =
      Errors.info(ErrorCode.NOT_READY, "answered without this partition");

  /** Asked of one partition. */
  abstract static class Item {
    final TopicPartition partition;
    final ByteString topicId;

    // Guarded by the calls.
    boolean underWay;
    int attempts;
    int lateAnswers;
    long notBeforeNanos;
    volatile String trouble = "";

    Item(TopicPartition partition, ByteString topicId) {
      this.partition = partition;
      this.topicId = topicId;
    }

    /** False = it need not be sent, or sent again; called before every attempt. */
    abstract boolean isWanted();

    /** It was not sent again because it was not wanted; at most once, instead of an answer. */
    abstract void abandoned();

    /** Refused, and no other attempt could end otherwise. */
    abstract void refused(MillraceException failure, long fenceEpoch);

    /** There will be no answer: the client was closed. Consumers end by themselves. */
    void clientClosed(MillraceException failure) {}

    /** Why there is no answer yet; empty = nothing is wrong. */
    String trouble() {
      return trouble;
    }
  }

  /** Sends one request for several partitions, and tells {@link LeaderCalls} what came of it. */
  interface Transport<I extends Item> {
    void send(
        BrokerAddress address, int broker, List<I> items, long timeoutMillis, Outcomes<I> outcomes);
  }

  /** A broker answers a request when its last partition is done: slow ones go apart. */
  private record Target(int leader, long timeoutMillis) {}

  /**
   * A transport by one kind of request, whose answer has a result for each item, in their order.
   *
   * @param <M> the answer
   * @param <R> the result of one item
   */
  abstract static class Requests<I extends Item, M extends Message, R> implements Transport<I> {
    private final ClientContext context;
    private final Api<M> api;

    Requests(ClientContext context, Api<M> api) {
      this.context = context;
      this.api = api;
    }

    abstract Message request(RequestContext requestContext, List<I> items);

    abstract List<R> results(M answer);

    abstract ErrorInfo error(R result);

    /** 0 = the result tells none. */
    abstract long fenceEpoch(R result);

    /** The result is no error. */
    abstract void taken(I item, R result);

    @Override
    public final void send(
        BrokerAddress address,
        int broker,
        List<I> items,
        long timeoutMillis,
        Outcomes<I> outcomes) {
      context
          .connections()
          .send(
              address,
              broker,
              api,
              request(context.metadata().context(timeoutMillis), items),
              null,
              timeoutMillis,
              new ResponseHandler<M>() {
                @Override
                public void onResponse(M answer, ByteBuf payload) {
                  answered(items, results(answer), outcomes);
                }

                @Override
                public void onFailure(MillraceException failure) {
                  outcomes.failed(items, failure);
                  outcomes.end();
                }
              });
    }

    private void answered(List<I> items, List<R> results, Outcomes<I> outcomes) {
      for (int i = 0; i < items.size(); i++) {
        I item = items.get(i);
        if (i < results.size()) {
          R result = results.get(i);
          outcomes.answered(item, error(result), fenceEpoch(result), () -> taken(item, result));
        } else {
          outcomes.answered(item, NO_ANSWER, 0, () -> {});
        }
      }
      outcomes.end();
    }
  }

  /** What came of one request; one method per item, once. */
  interface Outcomes<I extends Item> {
    /** The broker answered; {@code taken} hands the answer to the item. */
    void answered(I item, ErrorInfo error, long fenceEpoch, Runnable taken);

    void failed(List<I> items, MillraceException failure);

    /** After all items of a request. */
    void end();
  }

  private final ClientContext context;
  private final MetadataCache metadata;
  private final Transport<I> transport;
  private final Runnable onMetadata = this::pump;

  // Guarded by this.
  private final Set<I> items = new LinkedHashSet<>();
  private long timerAtNanos = Ticks.NEVER;
  private boolean closed;

  LeaderCalls(ClientContext context, Transport<I> transport) {
    this.context = context;
    this.metadata = context.metadata();
    this.transport = transport;
    metadata.addListener(onMetadata);
  }

  void add(List<I> added) {
    synchronized (this) {
      items.addAll(added);
    }
    added.forEach(item -> metadata.want(item.partition.topic()));
    pump();
  }

  void close() {
    metadata.removeListener(onMetadata);
    synchronized (this) {
      closed = true;
      items.clear();
    }
  }

  private void clientClosed(MillraceException failure) {
    List<I> left;
    synchronized (this) {
      left = List.copyOf(items);
    }
    close();
    left.forEach(item -> item.clientClosed(failure));
  }

  void pump() {
    Map<Target, List<I>> targets = new LinkedHashMap<>();
    List<I> unwanted = new ArrayList<>();
    ClusterView view = metadata.view();
    boolean refresh = false;
    List<I> due = new ArrayList<>();
    synchronized (this) {
      if (closed) {
        return;
      }
      long now = Ticks.now();
      long again = Ticks.NEVER;
      for (I item : items) {
        if (!item.underWay && item.notBeforeNanos > now) {
          again = Math.min(again, item.notBeforeNanos);
        } else if (!item.underWay) {
          item.underWay = true;
          due.add(item);
        }
      }
      again(again, now);
    }
    // Asked outside the lock: what is wanted is known under another one.
    for (I item : due) {
      if (!item.isWanted()) {
        unwanted.add(item);
        continue;
      }
      TopicView topic = view.topic(item.partition.topic());
      int leader =
          topic == null || !topic.id().equals(item.topicId)
              ? TopicView.NO_LEADER
              : topic.leader(item.partition.partition());
      if (view.broker(leader) == null) {
        metadata.want(item.partition.topic());
        again(item, "no leader of " + item.partition + " is known", 0, false);
        refresh = true;
      } else {
        targets
            .computeIfAbsent(new Target(leader, timeoutMillis(item)), t -> new ArrayList<>())
            .add(item);
      }
    }
    synchronized (this) {
      items.removeAll(unwanted);
    }
    unwanted.forEach(Item::abandoned);
    targets.forEach(
        (to, list) ->
            transport.send(
                view.broker(to.leader), to.leader, list, to.timeoutMillis, new Round(to.leader)));
    if (refresh) {
      metadata.refreshSoon();
      pumpAgain();
    }
  }

  private synchronized long timeoutMillis(I item) {
    long most = Math.max(ATTEMPT_MILLIS, context.config().requestTimeoutMillis());
    return Math.min(most, ATTEMPT_MILLIS << Math.min(item.lateAnswers, MOST_DOUBLINGS));
  }

  private final class Round implements Outcomes<I> {
    private final int leader;
    private boolean refresh;

    Round(int leader) {
      this.leader = leader;
    }

    @Override
    public void answered(I item, ErrorInfo error, long fenceEpoch, Runnable taken) {
      ErrorCode code = ErrorCode.of(error.getCode());
      if (code == ErrorCode.NONE) {
        finish(item);
        taken.run();
      } else if (isFinal(code)) {
        finish(item);
        item.refused(Errors.exception(error), fenceEpoch);
      } else {
        if (error.hasLeader()) {
          metadata.leaderHint(
              item.partition.topic(), item.topicId, item.partition.partition(), error.getLeader());
        }
        refresh = true;
        boolean late = code == ErrorCode.REQUEST_TIMEOUT;
        again(item, "broker " + leader + ": " + code + " " + error.getText(), 0, late);
      }
    }

    @Override
    public void failed(List<I> failed, MillraceException failure) {
      int throttle = failure instanceof BrokerErrorException e ? e.throttleMillis() : 0;
      if (failure.code() == ErrorCode.CLIENT_CLOSED) {
        clientClosed(failure);
        return;
      }
      refresh = true;
      LOG.debug("request to broker {} failed: {}", leader, failure.getMessage());
      boolean late =
          failure instanceof BrokerErrorException && failure.code() == ErrorCode.REQUEST_TIMEOUT;
      failed.forEach(item -> again(item, failure.getMessage(), throttle, late));
    }

    @Override
    public void end() {
      if (refresh) {
        metadata.refreshSoon();
      }
      pump();
    }
  }

  /** What another leader or time will not change. */
  private static boolean isFinal(ErrorCode code) {
    return code.outcome() == Outcome.NOT_DONE
        && !code.retriable()
        && code != ErrorCode.UNKNOWN_TOPIC
        && code != ErrorCode.UNKNOWN_PARTITION;
  }

  private synchronized void finish(I item) {
    items.remove(item);
  }

  /**
   * @param late the leader itself said that its time was over
   */
  private synchronized void again(I item, String why, int throttleMillis, boolean late) {
    item.underWay = false;
    item.lateAnswers = late ? item.lateAnswers + 1 : 0;
    item.trouble = why;
    item.notBeforeNanos =
        Ticks.now()
            + Math.max(
                BACKOFF.nanos(item.attempts++), TimeUnit.MILLISECONDS.toNanos(throttleMillis));
  }

  private void pumpAgain() {
    synchronized (this) {
      long again = Ticks.NEVER;
      Iterator<I> all = items.iterator();
      while (all.hasNext()) {
        Item item = all.next();
        if (!item.underWay) {
          again = Math.min(again, item.notBeforeNanos);
        }
      }
      again(again, Ticks.now());
    }
  }

  /** Under the lock. */
  private void again(long atNanos, long now) {
    if (atNanos >= timerAtNanos || atNanos == Ticks.NEVER) {
      return;
    }
    timerAtNanos = atNanos;
    context
        .connections()
        .schedule(
            () -> {
              synchronized (this) {
                timerAtNanos = timerAtNanos == atNanos ? Ticks.NEVER : timerAtNanos;
              }
              pump();
            },
            Math.max(0, atNanos - now));
  }
}
