package io.millrace.kafka.protocol;

import io.millrace.broker.cluster.metadata.TopicSettingsRules;
import java.nio.ByteBuffer;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ByteBufferAccessor;

/**
 * Limits the memory and time needed to decode one request. Kafka's generated classes trust any
 * array length up to the remaining bytes, and build an object from as little as one byte, so a
 * frame could otherwise expand fifty-fold. Record batches are not copied and do not count.
 *
 * <p>Some arrays become hash tables, whose resizing takes cubic time if their keys collide. A
 * Produce request that repeats one topic 8,000 times would block the event loop for minutes. So
 * only plain lists may be long.
 */
final class BoundedReader extends ByteBufferAccessor {

  static final int MAX_HEAP_BYTES = 8 << 20;

  /** Estimates a field's share of the request and response objects. */
  private static final int BYTES_PER_FIELD = 128;

  /** Resizing a table of this many colliding keys takes tens of milliseconds. */
  static final int MAX_TABLE_SIZE = 400;

  /** All nested tables together may cost as much as one table of the maximum size. */
  private static final long MAX_NESTED_COST = resizeCost(MAX_TABLE_SIZE);

  /**
   * Says which nested arrays of a request Kafka's decoder puts into hash tables. Their lengths
   * count against {@link #MAX_NESTED_COST}, while those of plain lists do not.
   */
  enum Tables {
    NONE,
    ALL,
    /** Only the partitions of a topic, which follow its id. */
    AFTER_TOPIC_ID
  }

  /** The maximum lengths of a request's first array, usually its topics, and of all later ones. */
  record ArrayLimits(int first, int later, Tables nestedTables) {

    /** For a request that is decoded only to be rejected. */
    static final ArrayLimits UNSUPPORTED = new ArrayLimits(100, 100, Tables.ALL);

    static ArrayLimits of(ApiKeys api) {
      return switch (api) {
        // These requests have no hash tables.
        case METADATA,
            FETCH,
            LIST_OFFSETS,
            DESCRIBE_CONFIGS,
            DESCRIBE_GROUPS,
            OFFSET_COMMIT,
            TXN_OFFSET_COMMIT,
            OFFSET_FETCH,
            CONSUMER_GROUP_HEARTBEAT,
            CONSUMER_GROUP_DESCRIBE,
            SHARE_GROUP_HEARTBEAT,
            SHARE_GROUP_DESCRIBE ->
            new ArrayLimits(10_000, 10_000, Tables.NONE);
        case FIND_COORDINATOR, SYNC_GROUP, LEAVE_GROUP, CREATE_ACLS ->
            new ArrayLimits(1_000, 100, Tables.NONE);
        // These list the partitions of each topic.
        case PRODUCE,
            OFFSET_FOR_LEADER_EPOCH,
            DELETE_RECORDS,
            OFFSET_DELETE,
            ADD_PARTITIONS_TO_TXN,
            DESCRIBE_PRODUCERS,
            DESCRIBE_LOG_DIRS,
            DESCRIBE_SHARE_GROUP_OFFSETS,
            ALTER_SHARE_GROUP_OFFSETS,
            ELECT_LEADERS,
            ALTER_PARTITION_REASSIGNMENTS,
            LIST_PARTITION_REASSIGNMENTS ->
            new ArrayLimits(MAX_TABLE_SIZE, TopicSettingsRules.MAX_PARTITIONS, Tables.NONE);
        // A replica assignment has one element for each partition.
        case CREATE_TOPICS, CREATE_PARTITIONS ->
            new ArrayLimits(MAX_TABLE_SIZE, MAX_TABLE_SIZE, Tables.ALL);
        // An acknowledgement can have a type for each record of a poll.
        case SHARE_FETCH, SHARE_ACKNOWLEDGE ->
            new ArrayLimits(MAX_TABLE_SIZE, 100_000, Tables.AFTER_TOPIC_ID);
        default -> new ArrayLimits(MAX_TABLE_SIZE, 100, Tables.ALL);
      };
    }
  }

  private final ArrayLimits limits;
  private int remainingCalls;
  private int lastLength;
  private boolean followsTopicId;
  private long heapBytes;
  private long nestedCost;

  BoundedReader(ByteBuffer request, ArrayLimits limits) {
    super(request);
    this.limits = limits;
  }

  /** Returns the estimated memory of everything read so far. */
  long heapBytes() {
    return heapBytes;
  }

  /** The codec calls this once at the start of the body, and then after each array length. */
  @Override
  public int remaining() {
    int array = remainingCalls++;
    int limit = array == 1 ? limits.first : limits.later;
    if (array > 0 && lastLength > limit) {
      throw new InvalidRequestException(
          "An array has %d elements, the limit is %d. Split the request"
              .formatted(lastLength, limit));
    }
    boolean isTable =
        limits.nestedTables == Tables.ALL
            || (limits.nestedTables == Tables.AFTER_TOPIC_ID && followsTopicId);
    followsTopicId = false;
    if (array > 1 && isTable) {
      nestedCost += resizeCost(lastLength);
      if (nestedCost > MAX_NESTED_COST) {
        throw new InvalidRequestException("Too many nested arrays are long. Split the request");
      }
    }
    return super.remaining();
  }

  private static long resizeCost(long elements) {
    return elements * elements * elements;
  }

  @Override
  public Uuid readUuid() {
    followsTopicId = true;
    return super.readUuid();
  }

  @Override
  public byte readByte() {
    charge(Integer.BYTES); // In a list, each is a reference.
    return super.readByte();
  }

  @Override
  public short readShort() {
    charge(BYTES_PER_FIELD);
    return super.readShort();
  }

  @Override
  public int readInt() {
    charge(BYTES_PER_FIELD);
    lastLength = super.readInt();
    return lastLength;
  }

  @Override
  public long readLong() {
    charge(BYTES_PER_FIELD);
    return super.readLong();
  }

  @Override
  public int readUnsignedVarint() {
    charge(BYTES_PER_FIELD);
    int value = super.readUnsignedVarint();
    lastLength = value - 1; // 0 stands for null (KIP-482).
    return value;
  }

  @Override
  public byte[] readArray(int length) {
    charge(length);
    return super.readArray(length);
  }

  private void charge(int bytes) {
    heapBytes += bytes;
    if (heapBytes > MAX_HEAP_BYTES) {
      throw new InvalidRequestException(
          "Decoding needs more than " + MAX_HEAP_BYTES + " bytes. Split the request");
    }
  }
}
