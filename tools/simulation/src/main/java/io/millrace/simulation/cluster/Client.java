package io.millrace.simulation.cluster;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.broker.common.RejectedException;
import io.millrace.client.MillraceClient;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Formats;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AlterTopicRequest;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.millrace.protocol.message.HelloRequest;
import io.millrace.protocol.message.ListOffsetsRequest;
import io.millrace.protocol.message.ListOffsetsResponse;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.OffsetKind;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.simulation.platform.SimulatedProcess;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.report.History;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.function.Supplier;

/**
 * A small client of the native protocol, whose calls wait in simulated time. It keeps no metadata,
 * and simply tries brokers until one accepts. So it also asks leaders that have been replaced.
 */
final class Client {

  /**
   * The progress check reports a stall earlier, unless the faults excuse it. They add their time.
   */
  private static final double MAX_RETRY_SECONDS = 900;

  static final String COORDINATOR = "the coordinator";

  /** A broker that is behind, or that has just been replaced, may not know these yet. */
  private static final Set<ErrorCode> NOT_KNOWN_YET =
      EnumSet.of(
          ErrorCode.UNKNOWN_TOPIC,
          ErrorCode.UNKNOWN_PARTITION,
          ErrorCode.UNKNOWN_QUEUE,
          ErrorCode.NOT_ENOUGH_BROKERS,
          ErrorCode.IN_PROGRESS);

  /** The records of a fetch, and the position for the next one. */
  record Fetched(List<RecordView> records, long next, FetchResult result) {
    @Override
    public String toString() {
      return records.size() + " records, next " + next;
    }
  }

  private final Run run;
  private final String name;
  private final SimulatedProcess process;
  private final Map<Integer, Connection> connections = new HashMap<>();
  private final Map<Object, Integer> leaders = new HashMap<>();
  private Client twin;
  private MillraceClient shipped;
  private boolean woken;

  Client(Run run, String name, SimulatedProcess process) {
    this.run = run;
    this.name = name;
    this.process = process;
  }

  /** Returns the shipped Java client of this process. Only this process may use it. */
  MillraceClient shipped() {
    if (shipped == null) {
      shipped =
          MillraceClient.connect(
              run.brokers.stream()
                  .map(broker -> SimulatedBroker.addressOf(broker.id()))
                  .toArray(String[]::new));
    }
    return shipped;
  }

  void sleep(long millis) {
    process.waitUntil(() -> false, TimeUnit.MILLISECONDS.toNanos(millis));
  }

  /** Runs a task in this client's process. */
  void start(Runnable task) {
    process.start(task);
  }

  void kill() {
    process.kill();
  }

  /** Sleeps for a random time, which {@link Run#hurryClients} cuts short. */
  void pause(int maxMillis) {
    woken = false;
    long millis = run.random.nextInt(run.isHurrying() ? maxMillis / 5 : maxMillis);
    process.waitUntil(() -> woken, TimeUnit.MILLISECONDS.toNanos(millis));
  }

  void wake() {
    start(() -> woken = true);
  }

  /** Polls a condition, and returns whether it became true in time. */
  boolean waitUntil(BooleanSupplier condition, int maxMillis) {
    for (int waited = 0; waited < maxMillis && !condition.getAsBoolean(); waited += 20) {
      sleep(20);
    }
    return condition.getAsBoolean();
  }

  /** Runs an action on other connections, while this client runs its own. Waits for both. */
  <T> T race(Consumer<Client> rival, Supplier<T> own) {
    twin = twin == null ? new Client(run, name, process) : twin;
    CompletableFuture<Void> rivalDone =
        CompletableFuture.runAsync(() -> rival.accept(twin), process::start);
    try {
      return own.get();
    } finally {
      process.join(rivalDone);
    }
  }

  // Single requests

  /** Returns the response, or throws {@link MillraceException}. The payload may be null. */
  Connection.Response exchange(
      int broker, ApiKind kind, Message.Builder request, ByteBuffer payload) {
    return exchange(broker, kind, request, payload, Connection.TIMEOUT_MILLIS);
  }

  Connection.Response exchange(
      int broker, ApiKind kind, Message.Builder request, ByteBuffer payload, int timeoutMillis) {
    if (!connections.containsKey(broker) || !connections.get(broker).isOpen()) {
      var connection = new Connection(process, broker);
      connection.exchange(
          ApiKind.HELLO,
          HelloRequest.newBuilder().setMinVersion(1).setMaxVersion(1).build(),
          null,
          timeoutMillis);
      connections.put(broker, connection);
    }
    var context = RequestContext.newBuilder().setDeadlineMillis(Connection.TIMEOUT_MILLIS).build();
    request.setField(request.getDescriptorForType().findFieldByNumber(1), context);
    return connections.get(broker).exchange(kind, request.build(), payload, timeoutMillis);
  }

  @SuppressWarnings({"unchecked", "TypeParameterUnusedInFormals"}) // The kind decides the type.
  <R extends Message> R call(int broker, ApiKind kind, Message.Builder request) {
    return (R) exchange(broker, kind, request, null).header();
  }

  /** Sends a request that other faults may keep from succeeding. */
  void tryOnce(int broker, ApiKind kind, Message.Builder request) {
    try {
      call(broker, kind, request);
    } catch (MillraceException e) {
      run.tell(name, "could not: %s", e.text());
    }
  }

  /** Runs requests that are expected to fail often, and returns whether they have succeeded. */
  boolean tryQuietly(Runnable requests) {
    try {
      requests.run();
      return true;
    } catch (MillraceException e) {
      if (e.code() == ErrorCode.MALFORMED_REQUEST) {
        throw e; // No fault explains it, and the workload would silently test nothing.
      }
      run.tellDetail(name, "could not: " + e.getMessage());
      return false;
    }
  }

  static <T> T parse(Parser<T> parser, ByteBuffer payload) {
    try {
      return parser.parseFrom(payload);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException(e);
    }
  }

  static void check(ErrorInfo error) {
    if (error.getCode() != 0) {
      throw new RejectedException(ErrorCode.of(error.getCode()), error.getText());
    }
  }

  // Requests with retries

  /**
   * Tries brokers until one succeeds, and records each attempt. An error that is not retriable is
   * thrown.
   *
   * @param target a partition or the coordinator, whose last leader is tried first
   */
  <T> T retry(String operation, Object target, IntFunction<T> attempt) {
    double start = run.history.seconds();
    for (int failures = 0; ; failures++) {
      int broker = leaderOf(target);
      long invoked = run.events.now();
      try {
        T result = attempt.apply(broker);
        String shown =
            result instanceof Message || result instanceof ByteBuffer
                ? "ok"
                : String.valueOf(result);
        record(operation, target + " at broker " + broker + " -> " + shown, invoked, null);
        return result;
      } catch (MillraceException e) {
        record(operation, target + " at broker " + broker, invoked, e);
        if (!isWorthRetrying(e.code())
            || run.history.seconds() - start > MAX_RETRY_SECONDS + run.faults.scheduledSeconds()) {
          throw e;
        }
        if (e.code() == ErrorCode.DISK_FULL) {
          // Another leader would only fill that disk further, so rejecting the records is right.
          run.progress.made(name);
        }
        leaders.put(target, broker % run.brokers.size() + 1);
        sleep(run.random.nextInt(Math.min(400, 10 + 20 * failures)));
      }
    }
  }

  /** Returns the broker at which the last request for a target has succeeded, or a random one. */
  int leaderOf(Object target) {
    return leaders.computeIfAbsent(target, unknown -> run.anyOf(run.brokers).id());
  }

  /** Has the next request for a target try this broker first. */
  void beginAt(int broker, Object target) {
    leaders.put(target, broker);
  }

  /** A stale partition count needs a new route, which only the caller can choose. */
  private static boolean isWorthRetrying(ErrorCode code) {
    return (code.retriable() || NOT_KNOWN_YET.contains(code))
        && code != ErrorCode.STALE_PARTITION_COUNT;
  }

  /** Adds an operation to the history and the story. The error is null if it succeeded. */
  History.Status record(String operation, String details, long invoked, MillraceException error) {
    run.events.trace(details.hashCode());

    run.tellDetail(
        name, operation + " " + details + (error == null ? "" : " -> " + error.getMessage()));
    return run.history.completed(operation, details, invoked, error);
  }

  @SuppressWarnings("TypeParameterUnusedInFormals")
  <R extends Message> R askCoordinator(ApiKind kind, Message.Builder request) {
    return retry(Formats.of(kind), COORDINATOR, broker -> this.<R>call(broker, kind, request));
  }

  /** Rethrows an error unless it has one of the codes. */
  static void expect(MillraceException error, ErrorCode... codes) {
    if (!List.of(codes).contains(error.code())) {
      throw error;
    }
  }

  void alterTopic(String topic, TopicChanges.Builder changes) {
    askCoordinator(
        ApiKind.ALTER_TOPIC, AlterTopicRequest.newBuilder().setName(topic).setChanges(changes));
  }

  /** Returns what a random broker knows of a topic, which may be out of date. */
  TopicInfo describe(String topic) {
    leaders.remove(topic);
    return retry(
        "describe",
        topic,
        broker -> {
          MetadataResponse response =
              call(broker, ApiKind.METADATA, MetadataRequest.newBuilder().addTopics(topic));
          check(response.getTopics(0).getError());
          return response.getTopics(0);
        });
  }

  /** Asks one broker for the committed progress of a group. */
  OffsetFetchResult committed(int broker, String group, PartitionModel partition) {
    var request = OffsetFetchRequest.newBuilder().setGroup(group);
    request.addPartitionsBuilder().setTopicId(partition.topic.id()).setPartition(partition.number);
    OffsetFetchResponse response = call(broker, ApiKind.OFFSET_FETCH, request);
    check(response.getResults(0).getError());
    return response.getResults(0);
  }

  /** Looks up the latest offset, beginning at a random broker. */
  long latest(PartitionModel partition) {
    leaders.remove(partition);
    return retry("latest", partition, broker -> latestAt(broker, partition));
  }

  long latestAt(int broker, PartitionModel partition) {
    var request = ListOffsetsRequest.newBuilder();
    request
        .addPartitionsBuilder()
        .setTopicId(partition.topic.id())
        .setPartition(partition.number)
        .setKind(OffsetKind.OFFSET_LATEST);
    ListOffsetsResponse response = call(broker, ApiKind.LIST_OFFSETS, request);
    check(response.getResults(0).getError());
    return response.getResults(0).getOffset();
  }

  Fetched fetch(PartitionModel partition, long position) {
    return fetch(
        partition, FetchRequest.newBuilder(), FetchPartition.newBuilder().setPosition(position));
  }

  /** Waits briefly for records. If retention has passed the position, the result moves it on. */
  Fetched fetch(
      PartitionModel partition, FetchRequest.Builder request, FetchPartition.Builder from) {
    request
        .setMinBytes(1)
        .setMaxWaitMillis(300)
        .setMaxBytes(run.random.nextInt(5) == 0 ? 1000 : 1 << 20)
        .setPrefetchRecords(10_000)
        .addPartitions(
            from.setTopicId(partition.topic.id())
                .setPartition(partition.number)
                .setProcessed(from.getPosition()));

    return retry(
        "fetch",
        partition,
        broker -> {
          Connection.Response response = exchange(broker, ApiKind.FETCH, request, null);
          FetchResult result = ((FetchResponse) response.header()).getResults(0);
          if (result.getRecordsLost() > 0) {
            long start = result.getLogStartOffset();
            run.checker.check(
                from.getPosition() + result.getRecordsLost() == start,
                Violation.LOST,
                "%s reports %d lost records between the offsets %d and %d",
                partition,
                result.getRecordsLost(),
                from.getPosition(),
                start);
            return new Fetched(List.of(), start, result);
          }
          run.checker.check(
              ErrorCode.of(result.getError().getCode()) != ErrorCode.OFFSET_OUT_OF_RANGE,
              Violation.LOST,
              "%s has read records that are not committed now: %s",
              name,
              result.getError().getText());
          check(result.getError());
          // In case decoding fails.
          request.getPartitionsBuilder(0).setUnreadable(from.getPosition());
          long next =
              result.getAbortedList().stream()
                  .mapToLong(OffsetRange::getEnd)
                  .reduce(from.getPosition(), Math::max);
          for (ByteBuffer batch : BatchReader.split(response.payload().duplicate())) {
            next = Math.max(next, BatchHeader.nextOffset(batch, batch.position()));
          }
          List<RecordView> records =
              decode(response.payload()).stream()
                  .filter(record -> record.offset() >= from.getPosition())
                  .toList();

          return new Fetched(records, next, result);
        });
  }

  static List<RecordView> decode(ByteBuffer batches) {
    List<RecordView> records = new ArrayList<>();
    for (ByteBuffer batch : BatchReader.split(batches)) {
      try {
        records.addAll(BatchReader.records(batch, 1 << 20));
      } catch (InvalidBatchException e) {
        throw new RejectedException(ErrorCode.NOT_READY, "corrupt batch: " + e.getMessage());
      }
    }
    return records;
  }
}
