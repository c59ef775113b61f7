package io.millrace.kafka.protocol;

import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.types.CompactArrayOf;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.utils.ImplicitLinkedHashCollection.Element;
import org.jspecify.annotations.Nullable;

/**
 * Limits the memory and time needed to decode one request. Kafka's generated classes trust any
 * array length up to the remaining bytes, and build an object from as little as one byte, so a
 * frame could otherwise expand fifty-fold. Record batches are not copied and do not count.
 *
 * <p>A client lists all its topics or groups in one request, and cannot split it. So the limits
 * rise with the size of the cluster.
 *
 * <p>Kafka's decoder resizes every hash table that it fills, which is {@linkplain HashTables
 * unsafe} for a long one. This reader decodes each {@link Table} ahead of it, shows it an empty
 * array in that place, and fills the table afterwards.
 */
final class BoundedReader extends ByteBufferAccessor {

  /** The limit in an empty cluster. */
  static final int MAX_HEAP_BYTES = 8 << 20;

  /** Fits the longest name of a topic, with the longest metadata of a commit. */
  private static final int HEAP_BYTES_PER_RESOURCE = 6 << 10;

  /** The topics or groups that a request may list in an empty cluster. */
  static final int MAX_NAMES = 10_000;

  /** Estimates a field's share of the request and response objects. */
  private static final int BYTES_PER_FIELD = 128;

  /** Resizing a table of this many colliding keys takes tens of milliseconds. */
  private static final int MAX_TABLE_SIZE = 400;

  /** All nested tables together may cost as much as one table of the maximum size. */
  private static final long MAX_NESTED_COST = resizeCost(MAX_TABLE_SIZE);

  /** The maximum lengths of a request's first array, usually its topics, and of all later ones. */
  private enum ArrayLimits {
    /** For a request that is decoded only to be rejected. It may have hash tables anywhere. */
    UNSUPPORTED(100, 100),
    /** For a request that does not depend on the cluster's size. It may have them anywhere too. */
    FIXED(MAX_TABLE_SIZE, 100),
    NAMES(MAX_NAMES, MAX_NAMES),
    PARTITIONS_BY_TOPIC(MAX_NAMES, TopicSettingsRules.MAX_PARTITIONS),
    /** An acknowledgement can have a type for each record of a poll. */
    ACKNOWLEDGEMENTS(MAX_NAMES, 100_000);

    final int first;
    final int later;

    ArrayLimits(int first, int later) {
      this.first = first;
      this.later = later;
    }

    boolean followsCluster() {
      return first == MAX_NAMES;
    }

    static ArrayLimits of(ApiKeys api) {
      return switch (api) {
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
            SHARE_GROUP_DESCRIBE,
            FIND_COORDINATOR,
            SYNC_GROUP,
            LEAVE_GROUP,
            CREATE_ACLS,
            DELETE_TOPICS,
            DELETE_GROUPS,
            DELETE_SHARE_GROUP_OFFSETS,
            LIST_TRANSACTIONS,
            DESCRIBE_TRANSACTIONS ->
            NAMES;
        case DELETE_RECORDS,
            DESCRIBE_PRODUCERS,
            DESCRIBE_SHARE_GROUP_OFFSETS,
            ALTER_PARTITION_REASSIGNMENTS,
            LIST_PARTITION_REASSIGNMENTS ->
            PARTITIONS_BY_TOPIC;
        case SHARE_FETCH, SHARE_ACKNOWLEDGE -> ACKNOWLEDGEMENTS;
        default -> Table.of(api) == null ? FIXED : PARTITIONS_BY_TOPIC;
      };
    }
  }

  /** A table that has been decoded from a range of the request, but not yet filled. */
  private record Decoded<S>(int start, int end, Consumer<S> fill) {}

  private final ApiKeys api;
  private final short version;
  private final ArrayLimits limits;
  private final @Nullable Table<?, ?> outerTable;
  private final IntSupplier clusterSize;
  private final long budgetBytes;
  private List<? extends Decoded<?>> hidden = List.of();
  private int resources = -1;
  private int remainingCalls;
  private int lastLength;
  private long heapBytes;
  private long nestedCost;

  /**
   * Creates a reader for one request.
   *
   * @param clusterSize counts the partitions and groups; called only for a large request
   * @param budgetBytes the most memory that the sender can get for its requests
   */
  BoundedReader(
      ByteBuffer request,
      ApiKeys api,
      short version,
      boolean supported,
      IntSupplier clusterSize,
      long budgetBytes) {
    super(request);
    this.api = api;
    this.version = version;
    this.limits = supported ? ArrayLimits.of(api) : ArrayLimits.UNSUPPORTED;
    this.outerTable = supported ? Table.of(api) : null;
    this.clusterSize = clusterSize;
    this.budgetBytes = budgetBytes;
  }

  /** Decodes what follows the header. */
  @SuppressWarnings("unchecked") // The table is that of this API's message.
  AbstractRequest readBody() {
    List<Table<ApiMessage, ?>> tables =
        outerTable == null ? List.of() : List.of((Table<ApiMessage, ?>) outerTable);
    var decoded = readAhead(api.messageType.requestSchemas()[version], tables, limits.first);
    AbstractRequest request = AbstractRequest.parseRequest(api, version, this).request;
    decoded.forEach(table -> table.fill.accept(request.data()));
    return request;
  }

  /** Decodes the tables of the structure that starts here, hides them, and returns to its start. */
  private <S> List<Decoded<S>> readAhead(Schema schema, List<Table<S, ?>> tables, int maxLength) {
    int start = buffer().position();
    List<Decoded<S>> decoded = new ArrayList<>();
    for (int field = 0; decoded.size() < tables.size(); field++) {
      Type type = schema.get(field).def.type;
      if (type.isArray()) {
        decoded.add(readTable(type, tables.get(decoded.size()), maxLength));
      } else {
        type.read(buffer());
      }
    }
    buffer().position(start);
    hidden = decoded;
    lastLength = 0;
    return decoded;
  }

  private <S, E extends Element> Decoded<S> readTable(Type type, Table<S, E> table, int maxLength) {
    int start = buffer().position();
    int length = type instanceof CompactArrayOf ? super.readUnsignedVarint() - 1 : super.readInt();
    if (length < 0) {
      return new Decoded<>(-1, -1, owner -> {}); // Kafka's decoder must see that it is null.
    }
    checkLength(length, maxLength);
    Schema schema = (Schema) type.arrayElementType().orElseThrow();
    List<E> elements = new ArrayList<>();
    while (elements.size() < length) {
      var nested = readAhead(schema, table.nested(), TopicSettingsRules.MAX_PARTITIONS);
      E element = table.decoder().apply(this, version);
      nested.forEach(each -> each.fill.accept(element));
      elements.add(element);
    }
    return new Decoded<>(
        start,
        buffer().position(),
        owner -> HashTables.fill(table.getter().apply(owner), elements));
  }

  /** Moves past a hidden table if one starts here, and returns whether it did. */
  private boolean skipHiddenTable() {
    for (Decoded<?> table : hidden) {
      if (table.start == buffer().position()) {
        buffer().position(table.end);
        return true;
      }
    }
    return false;
  }

  private void checkLength(int length, int base) {
    int limit = length > base && base == MAX_NAMES ? base + resources() : base;
    if (length > limit) {
      throw new InvalidRequestException(
          "An array has %d elements, the limit is %d. Split the request".formatted(length, limit));
    }
  }

  private int resources() {
    if (resources < 0) {
      resources = limits.followsCluster() ? clusterSize.getAsInt() : 0;
    }
    return resources;
  }

  /** Returns the estimated memory of everything read so far. */
  long heapBytes() {
    return heapBytes;
  }

  /** The codec calls this once at the start of the body, and then after each array length. */
  @Override
  public int remaining() {
    int array = remainingCalls++;
    checkLength(lastLength, array == 1 && outerTable == null ? limits.first : limits.later);
    if (array > 1 && !limits.followsCluster()) {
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
    lastLength = skipHiddenTable() ? 0 : super.readInt();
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
    int value = skipHiddenTable() ? 1 : super.readUnsignedVarint();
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
      long limit =
          Math.min(budgetBytes, MAX_HEAP_BYTES + (long) HEAP_BYTES_PER_RESOURCE * resources());
      if (heapBytes > limit) {
        throw new InvalidRequestException(
            "Decoding needs more than %d bytes. %s"
                .formatted(
                    limit,
                    limit == budgetBytes ? "Raise network.request.bytes" : "Split the request"));
      }
    }
  }
}
