package io.millrace.client.internal.metadata;

import io.millrace.client.ClientConfig;
import io.millrace.client.TopicPartition;
import io.millrace.client.errors.RequestFailedException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.network.Connections;
import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.message.DeleteRecordsPartition;
import io.millrace.protocol.message.DeleteRecordsRequest;
import io.millrace.protocol.message.DeleteRecordsResponse;
import io.millrace.protocol.message.DeleteRecordsResult;
import io.millrace.protocol.message.ErrorInfo;
import io.netty.buffer.ByteBuf;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Asks the leader of a partition to remove records, again where the leader moves or is not ready,
 * until the time is over. A request that is repeated does no harm, so an unknown outcome is asked
 * about by asking again.
 *
 * <p>Threads: any; futures complete on an event loop.
 */
public final class RecordDeletion {

  private static final Backoff BACKOFF = new Backoff(20, 500);

  /**
   * Waits for one leader; a silent one may have been replaced. One that says that its log took
   * longer gets twice the time in the next attempt, which is a new entry at the end of that log.
   */
  private static final long ATTEMPT_MILLIS = 2_000;

  private static final int MOST_DOUBLINGS = 10;

  private final ClientConfig config;
  private final Connections connections;
  private final MetadataCache metadata;

  public RecordDeletion(ClientConfig config, Connections connections, MetadataCache metadata) {
    this.config = config;
    this.connections = connections;
    this.metadata = metadata;
  }

  /** Completes with the log start after it. */
  public CompletableFuture<Long> delete(TopicPartition partition, long before, long timeoutMillis) {
    metadata.want(partition.topic());
    Run run = new Run(partition, before, timeoutMillis);
    run.attempt();
    return run.result;
  }

  private final class Run {
    private final CompletableFuture<Long> result = new CompletableFuture<>();
    private final TopicPartition partition;
    private final long before;
    private final long timeoutMillis;
    private final long startNanos = Ticks.now();

    // One attempt at a time, each after the one before.
    private int attempts;
    private int lateAnswers;
    private boolean unknown;
    private String reason = "no answer";

    Run(TopicPartition partition, long before, long timeoutMillis) {
      this.partition = partition;
      this.before = before;
      this.timeoutMillis = timeoutMillis;
    }

    private long leftMillis() {
      return timeoutMillis - TimeUnit.NANOSECONDS.toMillis(Ticks.now() - startNanos);
    }

    void attempt() {
      long left = leftMillis();
      if (left <= 0) {
        result.completeExceptionally(late());
        return;
      }
      ClusterView view = metadata.view();
      TopicView topic = view.topic(partition.topic());
      if (topic == null) {
        attemptWithoutTopic();
      } else if (partition.partition() >= topic.partitions()) {
        result.completeExceptionally(OffsetLookup.unknownPartition(partition, topic));
      } else {
        BrokerAddress leader = view.broker(topic.leader(partition.partition()));
        if (leader == null) {
          again("no leader known");
        } else {
          long wait = ATTEMPT_MILLIS << Math.min(lateAnswers, MOST_DOUBLINGS);
          ask(topic, leader, Math.max(1, Math.min(left, wait)));
        }
      }
    }

    private void attemptWithoutTopic() {
      long enough = TimeUnit.MILLISECONDS.toNanos(config.unknownTopicMillis());
      if (metadata.saidUnknownNanos(partition.topic()) >= startNanos + enough) {
        result.completeExceptionally(
            new UnknownTopicException(
                partition.topic(), "topic '" + partition.topic() + "' does not exist"));
      } else {
        metadata.want(partition.topic());
        again("topic not known yet; " + metadata.failures());
      }
    }

    private void ask(TopicView topic, BrokerAddress leader, long waitMillis) {
      DeleteRecordsRequest request =
          DeleteRecordsRequest.newBuilder()
              .setContext(metadata.context(waitMillis))
              .addPartitions(
                  DeleteRecordsPartition.newBuilder()
                      .setTopicId(topic.id())
                      .setPartition(partition.partition())
                      .setBefore(before))
              .build();
      connections.send(
          leader,
          topic.leader(partition.partition()),
          Api.DELETE_RECORDS,
          request,
          null,
          waitMillis,
          new ResponseHandler<DeleteRecordsResponse>() {
            @Override
            public void onResponse(DeleteRecordsResponse response, ByteBuf payload) {
              answered(topic, response);
            }

            @Override
            public void onFailure(MillraceException failure) {
              unknown |= failure.outcome() == Outcome.UNKNOWN;
              countLate(failure instanceof BrokerErrorException, failure.code());
              if (failure.code() == ErrorCode.CLIENT_CLOSED || !failure.retriable()) {
                result.completeExceptionally(failure);
              } else {
                again(failure.getMessage());
              }
            }
          });
    }

    private void answered(TopicView topic, DeleteRecordsResponse response) {
      if (response.getResultsCount() == 0) {
        again("an empty answer");
        return;
      }
      DeleteRecordsResult answer = response.getResults(0);
      ErrorInfo error = answer.getError();
      ErrorCode code = ErrorCode.of(error.getCode());
      if (code == ErrorCode.NONE) {
        result.complete(answer.getLogStart());
        return;
      }
      unknown |= code.outcome() == Outcome.UNKNOWN;
      countLate(true, code);
      if (error.hasLeader()) {
        metadata.leaderHint(
            partition.topic(), topic.id(), partition.partition(), error.getLeader());
      }
      if (code.retriable()
          || code == ErrorCode.UNKNOWN_TOPIC
          || code == ErrorCode.UNKNOWN_PARTITION) {
        again(code + " " + error.getText());
      } else {
        result.completeExceptionally(MillraceException.of(error));
      }
    }

    private void countLate(boolean answered, ErrorCode code) {
      lateAnswers = answered && code == ErrorCode.REQUEST_TIMEOUT ? lateAnswers + 1 : 0;
    }

    private void again(String why) {
      reason = why;
      metadata.refreshSoon();
      long delay =
          Math.min(
              BACKOFF.nanos(attempts++), TimeUnit.MILLISECONDS.toNanos(Math.max(0, leftMillis())));
      connections.schedule(this::attempt, delay, result::completeExceptionally);
    }

    private RequestFailedException late() {
      return new RequestFailedException(
          unknown ? ErrorCode.REQUEST_TIMEOUT : ErrorCode.NOT_READY,
          "records of "
              + partition
              + " before "
              + before
              + " not deleted within "
              + timeoutMillis
              + " ms: "
              + reason,
          unknown ? Outcome.UNKNOWN : Outcome.NOT_DONE,
          null);
    }
  }
}
