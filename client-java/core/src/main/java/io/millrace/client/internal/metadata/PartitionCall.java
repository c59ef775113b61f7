package io.millrace.client.internal.metadata;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Deadline;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.RequestContext;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A call to the leader of one partition. The driver combines calls that share a {@link Format}
 * instance and a leader into one request, and retries each of them independently.
 *
 * @param <E> the partition's entry in the request
 * @param <T> the partition's result in the response
 */
public abstract class PartitionCall<E, T> extends Call<T> {

  /**
   * Describes a request that has one entry per partition.
   *
   * @param request builds the request from its entries
   * @param results extracts one result per entry, in the same order
   * @param error extracts a result's error, whose code is 0 on success
   */
  public record Format<E, R extends Message, T>(
      Api<R> api,
      BiFunction<RequestContext, List<E>, Message> request,
      Function<R, List<T>> results,
      Function<T, ErrorInfo> error) {}

  final Format<E, ?, T> format;
  final TopicPartition partition;

  /** The topic id that the call is restricted to, or null to use the name's current id. */
  final @Nullable ByteString requiredTopicId;

  /** The topic id of the current attempt. */
  @SuppressWarnings("NullAway.Init") // Set by RequestDriver before each attempt.
  ByteString topicId;

  protected PartitionCall(
      Format<E, ?, T> format,
      TopicPartition partition,
      @Nullable ByteString requiredTopicId,
      Deadline deadline) {
    super(format.api().kind() + " for " + partition, format.api().effect(), deadline);
    this.format = format;
    this.partition = partition;
    this.requiredTopicId = requiredTopicId;
  }

  /** Builds this partition's entry for an attempt. */
  protected abstract E entry(ByteString topicId);

  @Override
  final void attempt(RequestDriver driver) {
    driver.route(this);
  }

  @Override
  final boolean isRetriable(MillraceException error) {
    return switch (error.code()) {
      // The broker may not have learned of a new topic yet. The metadata decides whether it exists.
      case UNKNOWN_TOPIC, UNKNOWN_PARTITION -> true;
      // A call without a deadline has to resolve an unknown outcome itself.
      case SERVER_ERROR -> deadline.equals(Deadline.NONE);
      default -> super.isRetriable(error);
    };
  }
}
