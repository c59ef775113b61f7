package io.millrace.kafka.protocol;

import static java.util.concurrent.CompletableFuture.failedFuture;

import io.millrace.broker.common.Failure;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.protocol.message.ErrorInfo;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiError;

/**
 * Maps Millrace's errors to Kafka's. The mapping depends on the API, because a Kafka client retries
 * only the errors that it expects from that API.
 */
public final class KafkaErrors {

  private KafkaErrors() {}

  /** For Produce and DeleteRecords. A write that may still commit never gets a final error. */
  public static Errors ofWrite(ErrorCode code) {
    return switch (code) {
      case THROTTLED, DISK_FULL, PARTITION_FULL -> Errors.NOT_ENOUGH_REPLICAS;
      // A client has at most five batches in flight, so it never retries one below the window.
      case OUT_OF_ORDER_SEQUENCE, SEQUENCE_BELOW_WINDOW -> Errors.OUT_OF_ORDER_SEQUENCE_NUMBER;
      case UNKNOWN_PRODUCER -> Errors.NOT_ENOUGH_REPLICAS; // Retriable; see UnknownProducers.
      case PRODUCER_FENCED, TRANSACTION_ABORTED -> Errors.INVALID_PRODUCER_EPOCH;
      case CONCURRENT_TRANSACTION -> Errors.NOT_ENOUGH_REPLICAS; // As in Kafka.
      case INVALID_TRANSACTION_STATE -> Errors.INVALID_TXN_STATE;
      case UNKNOWN_TRANSACTIONAL_ID -> Errors.INVALID_PRODUCER_ID_MAPPING;
      case LIMIT_EXCEEDED -> Errors.POLICY_VIOLATION;
      case RECORD_TOO_LARGE -> Errors.MESSAGE_TOO_LARGE;
      case NOT_AUTHORIZED -> Errors.TOPIC_AUTHORIZATION_FAILED;
      case CORRUPT_BATCH -> Errors.CORRUPT_MESSAGE;
      case INVALID_BATCH, UNSUPPORTED_MAGIC -> Errors.INVALID_RECORD;
      case UNSUPPORTED_COMPRESSION -> Errors.UNSUPPORTED_COMPRESSION_TYPE;
      default -> code.outcome() == Outcome.UNKNOWN ? Errors.REQUEST_TIMED_OUT : ofRead(code);
    };
  }

  /** For Fetch and offset lookups. */
  public static Errors ofRead(ErrorCode code) {
    return switch (code) {
      case NONE -> Errors.NONE;
      case UNKNOWN_TOPIC, UNKNOWN_PARTITION -> Errors.UNKNOWN_TOPIC_OR_PARTITION;
      case OFFSET_OUT_OF_RANGE -> Errors.OFFSET_OUT_OF_RANGE;
      default -> code.retriable() ? Errors.NOT_LEADER_OR_FOLLOWER : Errors.UNKNOWN_SERVER_ERROR;
    };
  }

  /** For changes to topics. {@code invalid} is the API's error for a rejected value. */
  public static Errors ofAdmin(ErrorCode code, Errors invalid) {
    return switch (code) {
      case NONE -> Errors.NONE;
      case UNKNOWN_TOPIC -> Errors.UNKNOWN_TOPIC_OR_PARTITION;
      case TOPIC_EXISTS -> Errors.TOPIC_ALREADY_EXISTS;
      case INVALID_TOPIC_NAME -> Errors.INVALID_TOPIC_EXCEPTION;
      case NOT_ENOUGH_BROKERS -> Errors.INVALID_REPLICATION_FACTOR;
      case DISK_FULL -> Errors.KAFKA_STORAGE_ERROR;
      case LIMIT_EXCEEDED -> Errors.POLICY_VIOLATION;
      case NO_METADATA_LEADER, NOT_READY, SHUTTING_DOWN -> Errors.NOT_CONTROLLER;
      default -> code.outcome() == Outcome.UNKNOWN ? Errors.REQUEST_TIMED_OUT : invalid;
    };
  }

  /** Fails a group request that reached a broker which cannot act as the coordinator now. */
  public static <T> CompletableFuture<T> notServing(Failure error) {
    Errors kafka =
        error.code() == ErrorCode.NOT_READY
            ? Errors.COORDINATOR_NOT_AVAILABLE
            : Errors.NOT_COORDINATOR;
    return failedFuture(kafka.exception());
  }

  /** For the heartbeats and the deletion of a consumer group. */
  public static ApiException ofGroup(ErrorInfo error) {
    Errors kafka =
        switch (ErrorCode.of(error.getCode())) {
          case UNKNOWN_MEMBER -> Errors.UNKNOWN_MEMBER_ID;
          case MEMBER_FENCED -> Errors.FENCED_INSTANCE_ID;
          case GROUP_ACTIVE -> Errors.NON_EMPTY_GROUP;
          case LIMIT_EXCEEDED -> Errors.GROUP_MAX_SIZE_REACHED;
          case NOT_LEADER, SHUTTING_DOWN -> Errors.NOT_COORDINATOR;
          default -> Errors.COORDINATOR_LOAD_IN_PROGRESS; // Retriable.
        };
    return kafka.exception(error.getText());
  }

  /** For OffsetCommit, TxnOffsetCommit and OffsetDelete. */
  public static Errors ofOffsetCommit(ErrorCode code) {
    return switch (code) {
      case NONE -> Errors.NONE;
      case LIMIT_EXCEEDED -> Errors.POLICY_VIOLATION;
      case PRODUCER_FENCED, TRANSACTION_ABORTED -> Errors.INVALID_PRODUCER_EPOCH;
      case INVALID_TRANSACTION_STATE -> Errors.INVALID_TXN_STATE;
      default -> Errors.COORDINATOR_LOAD_IN_PROGRESS; // Retriable.
    };
  }

  /** For the transaction coordinator. The errors for a fenced or aborted producer vary by API. */
  public static Errors ofTransaction(ErrorCode code, Errors fenced, Errors aborted) {
    return switch (code) {
      case NOT_LEADER -> Errors.NOT_COORDINATOR;
      case CONCURRENT_TRANSACTION, THROTTLED -> Errors.CONCURRENT_TRANSACTIONS;
      case PRODUCER_FENCED -> fenced;
      case TRANSACTION_ABORTED -> aborted;
      case UNKNOWN_TRANSACTIONAL_ID -> Errors.INVALID_PRODUCER_ID_MAPPING;
      case INVALID_TRANSACTION_STATE -> Errors.INVALID_TXN_STATE;
      case INVALID_SETTING -> Errors.INVALID_TRANSACTION_TIMEOUT;
      case MALFORMED_REQUEST -> Errors.INVALID_REQUEST;
      case LIMIT_EXCEEDED -> Errors.POLICY_VIOLATION;
      default -> code.retriable() ? Errors.COORDINATOR_NOT_AVAILABLE : Errors.UNKNOWN_SERVER_ERROR;
    };
  }

  /** For the administration of share groups. */
  public static ApiException ofShareGroup(ErrorInfo error) {
    ErrorCode code = ErrorCode.of(error.getCode());
    Errors kafka =
        switch (code) {
          case INVALID_GROUP_NAME, INVALID_TOPIC_NAME -> Errors.INVALID_GROUP_ID;
          case WRONG_GROUP_TYPE, UNKNOWN_QUEUE -> Errors.GROUP_ID_NOT_FOUND;
          case LIMIT_EXCEEDED -> Errors.GROUP_MAX_SIZE_REACHED;
          // The topic has just been deleted, which the next attempt will find.
          case UNKNOWN_TOPIC -> Errors.COORDINATOR_LOAD_IN_PROGRESS;
          default ->
              code.retriable() || code.outcome() == Outcome.UNKNOWN
                  ? Errors.COORDINATOR_LOAD_IN_PROGRESS
                  : Errors.INVALID_REQUEST;
        };
    return kafka.exception(error.getText());
  }

  /** For the acknowledgements of a share consumer. */
  public static ApiError ofAcknowledgement(Failure error) {
    Errors kafka =
        switch (error.code()) {
          case LEASE_LOST -> Errors.INVALID_RECORD_STATE;
          case NOT_LEADER, UNKNOWN_PARTITION, UNKNOWN_QUEUE -> Errors.NOT_LEADER_OR_FOLLOWER;
          default -> Errors.REQUEST_TIMED_OUT;
        };
    return new ApiError(kafka, error.message());
  }
}
