package io.millrace.kafka;

import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import org.apache.kafka.common.protocol.Errors;

/**
 * Maps Millrace's errors to Kafka's. The mapping depends on the API, because a Kafka client retries
 * only the errors that it expects from that API.
 */
final class KafkaErrors {

  private KafkaErrors() {}

  /** For Produce and DeleteRecords. A write that may still commit never gets a final error. */
  static Errors ofWrite(ErrorCode code) {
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
  static Errors ofRead(ErrorCode code) {
    return switch (code) {
      case NONE -> Errors.NONE;
      case UNKNOWN_TOPIC, UNKNOWN_PARTITION -> Errors.UNKNOWN_TOPIC_OR_PARTITION;
      case OFFSET_OUT_OF_RANGE -> Errors.OFFSET_OUT_OF_RANGE;
      default -> code.retriable() ? Errors.NOT_LEADER_OR_FOLLOWER : Errors.UNKNOWN_SERVER_ERROR;
    };
  }

  /** For changes to topics. {@code invalid} is the API's error for a rejected value. */
  static Errors ofAdmin(ErrorCode code, Errors invalid) {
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
}
