package io.millrace.common;

import static io.millrace.common.Outcome.DONE;
import static io.millrace.common.Outcome.NOT_DONE;
import static io.millrace.common.Outcome.UNKNOWN;

import java.util.Arrays;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * The errors that Millrace reports, each with its {@link Outcome}, retriability and remedy.
 *
 * <p>Numbers below 1000 come from brokers, and the others from the client itself. A number is never
 * reused and its outcome never changes, so older clients can rely on it.
 */
public enum ErrorCode {
  NONE(0, DONE, false, "No action is needed."),
  SERVER_ERROR(
      1,
      UNKNOWN,
      false,
      "Internal broker error. Check the broker's log, and verify the result before" + " retrying."),
  CORRUPT_BATCH(
      2,
      NOT_DONE,
      false,
      "The batch checksum is wrong. Check the client's memory and the network."),
  UNKNOWN_TOPIC(3, NOT_DONE, false, "Check the name with `topic list`, or use `topic create`."),
  UNKNOWN_PARTITION(4, NOT_DONE, false, "Use a partition that the topic has."),
  RECORD_TOO_LARGE(
      5, NOT_DONE, false, "Send smaller records, or raise the topic's record size limit."),
  NOT_LEADER(6, NOT_DONE, true, "Refresh the metadata and retry at the leader."),
  NOT_READY(7, NOT_DONE, true, "The replica is starting, lagging or has no leader. Retry shortly."),
  THROTTLED(8, NOT_DONE, true, "Retry after the throttle time."),
  REQUEST_TIMEOUT(
      9, UNKNOWN, true, "The request timed out. Check that a majority of replicas is up."),
  OUTCOME_UNKNOWN(
      10, UNKNOWN, true, "The leader changed during the write. Retry with the same sequence."),
  OUT_OF_ORDER_SEQUENCE(
      11, NOT_DONE, true, "An earlier batch is missing. Resend in sequence order."),
  SEQUENCE_BELOW_WINDOW(
      12,
      UNKNOWN,
      false,
      "The batch is too old to deduplicate. Read the partition to see whether it was" + " stored."),
  UNKNOWN_PRODUCER(
      13, NOT_DONE, false, "Start at sequence 0, or set resume on the oldest unresolved batch."),
  PRODUCER_FENCED(14, NOT_DONE, false, "A newer producer epoch is active. Use a new producer id."),
  UNSUPPORTED_MAGIC(15, NOT_DONE, false, "Send batches of magic 2 (Kafka's v2 format)."),
  INVALID_BATCH(16, NOT_DONE, false, "The batch is malformed. Fix the client that built it."),
  UNKNOWN_API(17, NOT_DONE, false, "Upgrade the broker to use this request."),
  UNSUPPORTED_VERSION(18, NOT_DONE, false, "Use a protocol version that the broker supports."),
  MALFORMED_REQUEST(19, NOT_DONE, false, "Check the address, the port and the client version."),
  FRAME_TOO_LARGE(20, NOT_DONE, false, "Send smaller requests, or raise max.frame.bytes."),
  OFFSET_OUT_OF_RANGE(
      21, NOT_DONE, false, "Seek between the log start offset and the high watermark."),
  LOG_TRUNCATED(
      22, NOT_DONE, false, "Fetched records were lost. Seek to the start of the lost range."),
  TOPIC_EXISTS(23, NOT_DONE, false, "Choose another name, or use the existing topic."),
  INVALID_TOPIC_NAME(24, NOT_DONE, false, "Use 1 to 249 ASCII letters, digits, '.', '_' or '-'."),
  INVALID_SETTING(25, NOT_DONE, false, "Use a value in the allowed range."),
  IN_PROGRESS(
      26, UNKNOWN, false, "The change is committed but not finished. Check `topic describe`."),
  NO_METADATA_LEADER(
      27, NOT_DONE, true, "Check with `cluster status` that a majority of voters is up."),
  DISK_FULL(28, NOT_DONE, true, "Free up disk space on the broker. Reads still work."),
  STORAGE_ERROR(29, NOT_DONE, true, "A disk failure stopped the replica. Check `cluster status`."),
  CLUSTER_MISMATCH(30, NOT_DONE, false, "The broker is in another cluster. Check the address."),
  INCARNATION_MISMATCH(
      31,
      NOT_DONE,
      false,
      "The broker is registered with another data directory. Restore it, or replace the"
          + " broker."),
  NOT_ENOUGH_BROKERS(32, NOT_DONE, false, "Start more brokers, or use fewer replicas."),
  STALE_TERM(33, NOT_DONE, true, "The term has changed. Refresh the metadata and retry."),
  SHUTTING_DOWN(34, NOT_DONE, true, "The broker is shutting down. Retry at the new leader."),
  UNAUTHENTICATED(35, NOT_DONE, false, "Complete the handshake with valid credentials."),
  REJECTED(36, NOT_DONE, false, "The request is not allowed in the current state."),
  LIMIT_EXCEEDED(
      37, NOT_DONE, false, "Use less, delete what is unused, or raise the limit in the message."),
  STALE_PARTITION_COUNT(
      44, NOT_DONE, true, "The topic has grown. Refresh the metadata and route again."),
  CLAIM_FENCED(45, NOT_DONE, false, "The partition has a newer owner. Stop processing it."),
  NOT_CLAIMED(46, NOT_DONE, false, "Claim the partition before fetching or committing."),
  GROUP_ACTIVE(47, NOT_DONE, false, "Stop the group's members, or force the operation."),
  UNKNOWN_MEMBER(48, NOT_DONE, false, "Give up all partitions and rejoin the group."),
  MEMBER_FENCED(49, NOT_DONE, false, "Another consumer uses this instance id. Close this one."),
  UNKNOWN_GROUP(50, NOT_DONE, false, "Check the name with `group list`."),
  NO_OFFSET(51, NOT_DONE, false, "The group has no committed offset. Set a start position."),
  INVALID_GROUP_NAME(52, NOT_DONE, false, "Use 1 to 249 ASCII letters, digits, '.', '_' or '-'."),
  PARTITION_FULL(53, NOT_DONE, true, "Delete records, or raise the topic's partition size limit."),
  UNSUPPORTED_COMPRESSION(
      54, NOT_DONE, false, "Install the codec named in the message, or use another compression."),
  UNKNOWN_QUEUE(55, NOT_DONE, false, "Check the name with `queue list`, or use `queue create`."),
  QUEUE_EXISTS(56, NOT_DONE, false, "Choose another name, or use the existing queue."),
  WRONG_GROUP_TYPE(57, NOT_DONE, false, "A queue and a consumer group cannot share a name."),
  LEASE_LOST(58, NOT_DONE, false, "The record may be redelivered. Settle or extend leases sooner."),
  INVALID_FILTER(
      59, NOT_DONE, false, "Use words separated by dots. `*` and `#` must be whole words."),
  INVALID_DELAY(60, NOT_DONE, false, "Use a duration in the allowed range."),
  INVALID_TRANSACTION_STATE(
      61, NOT_DONE, false, "Write inside a transaction, and end each transaction once."),
  TRANSACTION_ABORTED(62, NOT_DONE, false, "Nothing has taken effect. Run the transaction again."),
  UNKNOWN_TRANSACTIONAL_ID(
      63, NOT_DONE, false, "Check the id with `transaction list --all`. An idle id expires."),
  CONCURRENT_TRANSACTION(
      64, NOT_DONE, true, "The previous transaction is still ending. Retry shortly."),
  NOT_AUTHORIZED(70, NOT_DONE, false, "Ask an administrator for access. See `acl list`."),
  UNKNOWN_USER(71, NOT_DONE, false, "Check the name with `user list`."),
  USER_EXISTS(72, NOT_DONE, false, "Choose another name, or change the user's password."),

  BUFFER_FULL(
      1000, NOT_DONE, true, "The producer's buffer is full. Send more slowly, or enlarge it."),
  NOT_SENT_IN_TIME(
      1001, NOT_DONE, false, "The batch was not stored in time. Check the cluster and resend."),
  DELIVERY_TIMEOUT(
      1002, UNKNOWN, false, "No ack arrived in time. Resending may create a duplicate."),
  CLIENT_CLOSED(1003, NOT_DONE, false, "Do not use a client after closing it."),
  UNREACHABLE(1004, NOT_DONE, true, "Check the address and that the broker is running."),
  DISCONNECTED(1005, UNKNOWN, true, "The connection was lost. Retry with the same sequence."),
  INTERRUPTED(1006, UNKNOWN, false, "The wait was interrupted. The request may still complete."),
  UNREADABLE_BATCH(1008, NOT_DONE, false, "Raise the decompression limit, or seek past the batch.");

  private static final Map<Integer, ErrorCode> BY_NUMBER =
      Arrays.stream(values()).collect(Collectors.toMap(ErrorCode::number, code -> code));

  private final int number;
  private final Outcome outcome;
  private final boolean retriable;
  private final String advice;

  ErrorCode(int number, Outcome outcome, boolean retriable, String advice) {
    this.number = number;
    this.outcome = outcome;
    this.retriable = retriable;
    this.advice = advice;
  }

  /** Returns the number that identifies this error on the wire. */
  public int number() {
    return number;
  }

  /** Returns whether the request may have taken effect. */
  public Outcome outcome() {
    return outcome;
  }

  /** Returns whether the same request can succeed later, possibly at another broker. */
  public boolean retriable() {
    return retriable;
  }

  /** Returns a short, human-readable remedy. */
  public String advice() {
    return advice;
  }

  /**
   * Returns the code with this number. An unrecognized number from a newer broker maps to {@link
   * #SERVER_ERROR}, because its outcome must be treated as unknown.
   */
  public static ErrorCode of(int number) {
    return BY_NUMBER.getOrDefault(number, SERVER_ERROR);
  }
}
