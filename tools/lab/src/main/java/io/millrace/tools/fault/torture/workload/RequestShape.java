package io.millrace.tools.fault.torture.workload;

import io.millrace.common.Compression;
import io.millrace.common.Header;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.Crc32c;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.function.Supplier;

/**
 * Supplies the field values of the greedy client's requests, for both protocols. A field is named
 * by its path in the schema, such as {@code .partitions.metadata}. It gets a plausible value for
 * its name, unless {@link #extremes} gives it a length or a value.
 *
 * <p>The seed decides what the name does not, such as enums, flags and the broker. Requests of one
 * shape differ only in the names of the objects that they create. Not thread-safe.
 */
public final class RequestShape {

  /** A number, or the length of a string, of bytes or of a list. A list's path ends with []. */
  record Field(String path, long max, boolean isLength) {
    boolean contains(Field other) {
      return path.endsWith("[]") && other.path.startsWith(path.replace("[]", ""));
    }
  }

  /** Every name starts with this, so the greedy client cannot touch other clients' data. */
  public static final String PREFIX = "greedy-";

  /** The topic and the queue of all requests that do not create their own. */
  static final String TOPIC = PREFIX + "topic";

  static final String QUEUE = PREFIX + "queue";

  /** Keeps a request just below the default of {@code max.frame.bytes}. */
  private static final int MAX_REQUEST_BYTES = 19 << 20;

  private static final int MAX_FIELD_BYTES = 12 << 20;
  private static final int MAX_ELEMENTS = 20_000;

  /** Overestimates, which also limits the time to generate nested lists. */
  private static final int BYTES_PER_ELEMENT = 512;

  /** Other numbers are 0. A key is a field's name, or its path where the name is ambiguous. */
  private static final Map<String, Long> NUMBERS = new HashMap<>();

  static {
    plausible(-1, "producer_id producer_epoch acks replica_id current_leader_epoch session_epoch");
    plausible(-1, "generation_id_or_member_epoch retention_time_ms");
    plausible(
        1, ".settings.partitions num_partitions epoch claim_epoch .fence_epoch endpoint_type");
    plausible(2, ".changes.partitions count resource_type");
    plausible(100, "max_records prefetch_records entries_each next_index rebalance_timeout_ms");
    plausible(2500, "deadline_millis timeout_ms");
    plausible(1_000_000, "max_bytes partition_max_bytes prefetch_bytes");
    plausible(1_000_000, "session_timeout_millis session_timeout_ms");
  }

  private static final Set<String> TOPIC_FIELDS =
      words(
          "name topic topics topic_name topic_names subscribed_topic_names resource_name patterns"
              + " excluded segments_of");
  private static final Set<String> GROUP_FIELDS =
      words("group group_id group_ids groups groups_names key coordinator_keys");
  private static final Set<String> OTHER_NAMES = words("member consumer user header protocol_type");
  private static final Set<String> OPTIONAL_LISTS =
      words(
          "processed configs forgotten_topics_data filters held rejected notes scram topic_partitions");

  /** The values that a request takes from the response to its prerequisite. */
  private static final Set<String> ECHOED = words("member_id generation_id producer_id first end");

  /** The lengths of strings, bytes and lists, and the values of numbers, by path. */
  final Map<String, Long> extremes = new TreeMap<>();

  /** The fields of the last request, by path. */
  final Map<String, Field> fields = new LinkedHashMap<>();

  private final long seed;
  private final Map<String, Object> echoed = new HashMap<>();
  private ByteBuffer extremeBatch;
  private long serial;
  private boolean ownsTopic;
  private boolean ownsQueue;
  private boolean choosesMemberId;
  private int index;
  private int bytes;
  private int broker;

  RequestShape(long seed) {
    this.seed = seed;
    this.broker = choose("broker", Short.MAX_VALUE);
  }

  private static Set<String> words(String text) {
    return Set.of(text.split(" "));
  }

  private static void plausible(long value, String names) {
    words(names).forEach(name -> NUMBERS.put(name, value));
  }

  /** Switches to new names, which a request shares with its prerequisites. */
  void useNames(long serial) {
    this.serial = serial;
    echoed.clear();
  }

  void startRequest(String type) {
    ownsTopic |= type.contains("CREATE_TOPIC");
    ownsQueue |= type.contains("QUEUE_CREATE");
    choosesMemberId = type.contains("_GROUP_HEARTBEAT") || type.contains("SHARE_");
    fields.clear();
    bytes = 0;
  }

  /** Returns the approximate size of the last request. */
  int requestBytes() {
    return bytes;
  }

  String broker(List<String> addresses) {
    return addresses.get(broker % addresses.size());
  }

  void useNextBroker() {
    broker++;
  }

  boolean ownsTopic() {
    return ownsTopic;
  }

  void onResponseField(String name, Object value) {
    if (ECHOED.contains(name)) {
      echoed.put(name, value);
    }
  }

  /** Returns a number below the bound, and the same one whenever this shape is asked again. */
  int choose(String question, int bound) {
    return new SplittableRandom(seed + question.hashCode()).nextInt(bound);
  }

  boolean flag(String path) {
    return choose(path, 3) == 0;
  }

  private long extremeOr(String path, long max, boolean isLength, long plausible) {
    fields.put(path, new Field(path, max, isLength));
    return extremes.getOrDefault(path, plausible);
  }

  private int length(String path, int max, int plausible) {
    long wanted = Math.min(max, extremeOr(path, max, true, plausible));
    int length = (int) Math.max(plausible, Math.min(wanted, MAX_REQUEST_BYTES - bytes));
    bytes += length;
    return length;
  }

  private static String nameOf(String path) {
    return path.substring(path.lastIndexOf('.') + 1);
  }

  long number(String path, long max) {
    String name = nameOf(path);
    if (name.equals("replicas") || name.equals("replication_factor")) {
      return 3; // With fewer, a wiped disk would lose a partition for good.
    }
    long plausible =
        switch (name) {
          case "partition", "partition_index" -> flag("distinct") ? index : 0;
          case "first" -> 2L * index + 1;
          case "end" -> 2L * index + 2;
          case "offset" -> (Long) echoed.getOrDefault("first", 0L);
          case "lease" -> serial;
          default -> NUMBERS.getOrDefault(path, NUMBERS.getOrDefault(name, 0L));
        };
    return extremeOr(
        path, max, false, echoed.get(name) instanceof Number n ? n.longValue() : plausible);
  }

  String text(String path, int maxChars) {
    String name = nameOf(path);
    String fresh = PREFIX + serial + "-" + index;
    boolean distinct = index > 0 && flag("distinct");
    String text;
    if (path.contains(".configs.")) {
      text = name.equals("name") ? "retention.ms" : "60000";
    } else if (TOPIC_FIELDS.contains(name)) {
      text = ownsTopic || distinct ? fresh : TOPIC;
    } else if (GROUP_FIELDS.contains(name)) {
      text = flag("one group") && !distinct ? PREFIX + Math.abs(seed) : fresh;
    } else if (name.equals("member_id") && choosesMemberId) {
      text = fresh;
    } else if (name.equals("queue")) {
      text = ownsQueue ? fresh : QUEUE;
    } else {
      text = OTHER_NAMES.contains(name) ? fresh : (String) echoed.getOrDefault(name, "");
    }
    int length = length(path, Math.min(maxChars, MAX_FIELD_BYTES), text.length());
    String start = length > text.length() && text.isEmpty() ? fresh : text;
    return start + "x".repeat(Math.max(0, length - start.length()));
  }

  byte[] bytes(String path) {
    return new byte[length(path, MAX_FIELD_BYTES, 0)];
  }

  <T> List<T> list(String path, Supplier<T> element) {
    int plausible = OPTIONAL_LISTS.contains(nameOf(path)) && !flag(path) ? 0 : 1;
    long count = extremeOr(path + "[]", MAX_ELEMENTS, true, plausible);
    int outer = index;
    var list = new ArrayList<T>();
    while (list.size() < count && bytes < MAX_REQUEST_BYTES) {
      index = outer + list.size();
      bytes += BYTES_PER_ELEMENT;
      list.add(element.get());
    }
    index = outer;
    return list;
  }

  /** Returns a record batch. If it is idempotent, its producer id is new. */
  ByteBuffer batch() {
    if (flag("extreme batch") && !extremes.containsKey(".batch.timestamp")) {
      return extremeBatch();
    }
    var writer = new BatchWriter(flag("gzip") ? Compression.GZIP : Compression.NONE, 1 << 26);
    long wanted = extremeOr(".batch.timestamp", Long.MAX_VALUE, false, System.currentTimeMillis());
    long timestamp = Math.max(wanted, BatchHeader.NO_TIMESTAMP); // The writer refuses a lower one.
    Supplier<Header> header =
        () -> new Header(text(".batch.headers.id", MAX_FIELD_BYTES), bytes(".batch.headers.value"));
    Supplier<Boolean> record =
        () ->
            writer.tryAppend(
                timestamp,
                bytes(".batch.key"),
                bytes(".batch.value"),
                list(".batch.headers", header));
    if (list(".batch", record).isEmpty()) {
      writer.tryAppend(timestamp, null, null, List.of());
    }
    long producerId = (Long) echoed.getOrDefault("producer_id", -1L);
    ByteBuffer batch =
        producerId < 0 || flag("no producer id")
            ? writer.build(-1, (short) -1, -1)
            : writer.build(producerId + index, (short) 0, 0);
    return wanted == timestamp ? batch : withTimestamp(batch, wanted);
  }

  private ByteBuffer extremeBatch() {
    if (extremeBatch == null) {
      ExtremeBatch kind = ExtremeBatch.values()[choose("kind", ExtremeBatch.values().length)];
      var codecs = List.of(Compression.GZIP, Compression.SNAPPY, Compression.LZ4, Compression.ZSTD);
      // Building takes 60 MiB, perhaps of the brokers' own heap.
      synchronized (ExtremeBatch.class) {
        extremeBatch =
            kind.build(codecs.get(choose("codec", codecs.size())), System.currentTimeMillis());
      }
    }
    // The minimum limits a request to a few batches, each of which takes a broker a while to check.
    bytes += Math.max(extremeBatch.remaining(), MAX_REQUEST_BYTES / 4);
    return extremeBatch.duplicate();
  }

  private static ByteBuffer withTimestamp(ByteBuffer batch, long timestamp) {
    batch.putLong(BatchHeader.BASE_TIMESTAMP_OFFSET, timestamp);
    batch.putLong(BatchHeader.MAX_TIMESTAMP_OFFSET, timestamp);
    int crc = Crc32c.of(batch.duplicate().position(BatchHeader.ATTRIBUTES_OFFSET));
    return batch.putInt(BatchHeader.CRC_OFFSET, crc);
  }
}
