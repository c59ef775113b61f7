package io.millrace.tools.fault.torture.workload;

import static io.millrace.tools.fault.torture.workload.RequestShape.PREFIX;
import static io.millrace.tools.fault.torture.workload.RequestShape.QUEUE;
import static io.millrace.tools.fault.torture.workload.RequestShape.TOPIC;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Acl;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.SecurityAdmin;
import io.millrace.client.admin.TopicSpec;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Calls;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.cluster.Login;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import io.millrace.tools.fault.torture.workload.RequestShape.Field;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A client that takes as much as the brokers give. Each step works on one request type:
 *
 * <ol>
 *   <li>It tries random {@link RequestShape}s until a broker accepts one. A request that fails the
 *       first validation would test little.
 *   <li>It enlarges a few fields, each to about the largest value that is still accepted.
 *   <li>It repeats that request with new names until it is rejected, or the step's time is up.
 * </ol>
 *
 * <p>Any rejection is fine, but an internal error is not. The other workloads and the recovery
 * checks notice if the brokers suffer. At the end, an administrator must be able to remove
 * everything that this client has created.
 */
public final class GreedyWorkload extends TortureWorkload {

  static final Duration TIMEOUT = Duration.ofSeconds(3);

  private static final Duration LONG_PHASE = Duration.ofSeconds(3);
  private static final Duration SHORT_PHASE = Duration.ofMillis(200);
  private static final int FIRST_PEER_CODE = 100;
  private static final int MAX_SHAPES = 20;
  private static final int MAX_TRIES = 8;
  private static final int MAX_FLOOD_BYTES = 48 << 20;
  private static final int CONCURRENT_DELETIONS = 50;

  /** The topic and the queue that the requests use, and the queue's dead-letter topic. */
  private static final Set<String> LASTING = Set.of(TOPIC, QUEUE, TOPIC + "." + QUEUE + ".dlq");

  /** These harm the cluster by design, so they are sent only by a user who may not send them. */
  private static final Set<ApiKind> DESTRUCTIVE =
      EnumSet.of(
          ApiKind.REASSIGN,
          ApiKind.DECOMMISSION,
          ApiKind.REBUILD_REPLICA,
          ApiKind.RECOVER_GROUP,
          ApiKind.PARTITION_SALVAGE,
          ApiKind.NETWORK_FAULTS);

  /** The types that leave something behind. They come up more often, and flood for longer. */
  private static final Pattern STORING =
      Pattern.compile("CREATE_TOPIC|QUEUE_CREATE|GROUP_HEARTBEAT|JOIN|COMMIT|PRODUCE$|USER_ALTER");

  /** The request that creates what another one needs. It is sent first, with the same names. */
  private static final Map<String, String> PREREQUISITES =
      Map.ofEntries(
          Map.entry("ALTER_TOPIC", "CREATE_TOPIC"),
          Map.entry("DELETE_TOPIC", "CREATE_TOPIC"),
          Map.entry("PRODUCE", "INIT_PRODUCER_ID"),
          Map.entry("FETCH", "CLAIM"),
          Map.entry("COMMIT", "CLAIM"),
          Map.entry("GROUP_DESCRIBE", "GROUP_HEARTBEAT"),
          Map.entry("QUEUE_ALTER", "QUEUE_CREATE"),
          Map.entry("QUEUE_DELETE", "QUEUE_CREATE"),
          Map.entry("QUEUE_RECEIVE", "PRODUCE"),
          Map.entry("QUEUE_SETTLE", "QUEUE_RECEIVE"),
          Map.entry("QUEUE_RESOLVE", "QUEUE_SETTLE"),
          Map.entry("kafka PRODUCE", "kafka INIT_PRODUCER_ID"),
          Map.entry("kafka ALTER_CONFIGS", "kafka CREATE_TOPICS"),
          Map.entry("kafka INCREMENTAL_ALTER_CONFIGS", "kafka CREATE_TOPICS"),
          Map.entry("kafka CREATE_PARTITIONS", "kafka CREATE_TOPICS"),
          Map.entry("kafka DELETE_TOPICS", "kafka CREATE_TOPICS"),
          Map.entry("kafka SYNC_GROUP", "kafka JOIN_GROUP"),
          Map.entry("kafka HEARTBEAT", "kafka JOIN_GROUP"),
          Map.entry("kafka LEAVE_GROUP", "kafka JOIN_GROUP"),
          Map.entry("kafka DESCRIBE_GROUPS", "kafka JOIN_GROUP"),
          Map.entry("kafka CONSUMER_GROUP_DESCRIBE", "kafka CONSUMER_GROUP_HEARTBEAT"),
          Map.entry("kafka SHARE_GROUP_DESCRIBE", "kafka SHARE_GROUP_HEARTBEAT"),
          Map.entry("kafka DESCRIBE_SHARE_GROUP_OFFSETS", "kafka SHARE_GROUP_HEARTBEAT"),
          Map.entry("kafka DELETE_GROUPS", "kafka OFFSET_COMMIT"),
          Map.entry("kafka OFFSET_DELETE", "kafka OFFSET_COMMIT"));

  private interface Sender {
    void send(RequestShape shape) throws InterruptedException;
  }

  private final Map<String, Sender> senders = new TreeMap<>();
  private final List<String> deck = new ArrayList<>();
  private final KafkaRequests kafkaOrNull;
  private final AtomicLong serial = new AtomicLong();

  /** The last shape of each type. It is usually enlarged further, so its extremes add up. */
  private final Map<String, RequestShape> shapes = new ConcurrentHashMap<>();

  /**
   * Creates the client's user, topic and queue.
   *
   * @param context its client is an administrator
   * @param connect opens a client that bypasses the proxy, with a login or with null
   */
  public GreedyWorkload(
      Context context, TestCluster cluster, Function<Login, MillraceClient> connect)
      throws InterruptedException {
    super(context);
    boolean secure = cluster.adminOrNull() != null;
    var topic = TopicSpec.builder(TOPIC).partitions(1).replicas(3);
    // Filling the disk is no bug, because there are no quotas.
    topic.segmentBytes(1 << 20).retentionBytes(1 << 20).maxPartitionBytes(32 << 20);
    topic.maxRecordBytes(4 << 20); // A million tiny records do not compress below the default.
    UUID id = createTopic(topic).id();
    await(admin.queues().create(QueueSpec.builder(QUEUE, TOPIC).build()));
    Login login = secure ? createUser(cluster.adminOrNull()) : null;

    var asUser = new NativeRequests(connect.apply(login), cluster.addresses(), id);
    var asAdmin = new NativeRequests(connect.apply(cluster.adminOrNull()), cluster.addresses(), id);
    for (ApiKind kind : ApiKind.values()) {
      if (kind.code() < FIRST_PEER_CODE && (secure || !DESTRUCTIVE.contains(kind))) {
        NativeRequests requests = kind == ApiKind.USER_ALTER ? asAdmin : asUser;
        senders.put(kind.name(), shape -> requests.send(kind, shape));
      }
    }
    List<String> kafka = cluster.kafkaAddresses();
    kafkaOrNull = kafka.isEmpty() ? null : new KafkaRequests(kafka, login);
    if (kafkaOrNull != null) {
      for (var api : kafkaOrNull.apis()) {
        senders.put("kafka " + api.name(), shape -> kafkaOrNull.send(api, shape));
      }
    }
  }

  private Login createUser(Login administrator) throws InterruptedException {
    var login = new Login(administrator.trust(), "greedy", UUID.randomUUID().toString());
    await(admin.security().createUser(login.user(), login.password()));
    Acl topics = Acl.topic(login.user(), Acl.Operation.ADMIN, PREFIX + "*");
    Acl groups = Acl.group(login.user(), Acl.Operation.ADMIN, PREFIX + "*");
    await(admin.security().grant(topics, groups));
    return login;
  }

  @Override
  public int threads() {
    return 4;
  }

  @Override
  public Duration step() throws InterruptedException {
    String type = nextType();
    Duration limit = STORING.matcher(type).find() ? LONG_PHASE : SHORT_PHASE;
    RequestShape shape = shapes.remove(type);
    if (shape == null || random.nextInt(3) == 0 || !send(type, shape)) {
      shape = findShape(type);
    }
    enlargeFields(type, shape, limit);
    var elapsed = Stopwatch.start();
    long bytes = 0;
    while (bytes < MAX_FLOOD_BYTES && !elapsed.hasElapsed(limit) && send(type, shape)) {
      bytes += shape.requestBytes();
    }
    shapes.put(type, shape);
    return Duration.ofMillis(10);
  }

  private synchronized String nextType() throws InterruptedException {
    if (deck.isEmpty()) {
      // Limits that stayed full would reject everything from here on.
      if (serial.get() > 0 && random.nextInt(3) == 0) {
        removeFlood();
      }
      deck.addAll(senders.keySet());
      deck.addAll(senders.keySet().stream().filter(STORING.asPredicate()).toList());
      Collections.shuffle(deck, random);
    }
    return deck.remove(deck.size() - 1);
  }

  private RequestShape findShape(String type) throws InterruptedException {
    var elapsed = Stopwatch.start();
    var shape = new RequestShape(random.nextLong());
    for (int i = 0; !send(type, shape) && i < MAX_SHAPES && !elapsed.hasElapsed(TIMEOUT); i++) {
      shape = new RequestShape(random.nextLong());
    }
    return shape;
  }

  /** Prefers lengths to numbers, because they are what fills memory. */
  private void enlargeFields(String type, RequestShape shape, Duration limit)
      throws InterruptedException {
    var elapsed = Stopwatch.start();
    var fields = new ArrayList<>(shape.fields.values());
    Collections.shuffle(fields, random);
    for (Field field : fields) {
      if (!elapsed.hasElapsed(limit) && (field.isLength() || random.nextInt(3) == 0)) {
        enlarge(type, shape, field);
        for (Field list : fields) { // A large element matters most in a long list.
          if (list.contains(field) && random.nextBoolean()) {
            enlarge(type, shape, list);
          }
        }
      }
    }
  }

  /**
   * Finds a field's limit by bisection. Geometric means reach small and large limits alike. Lengths
   * usually rise in steps, because huge requests are slow and most limits are small.
   */
  private void enlarge(String type, RequestShape shape, Field field) throws InterruptedException {
    if (shape.extremes.containsKey(field.path())) {
      return;
    }
    if (random.nextInt(4) == 0) { // As a length, a negative value empties a list.
      tryValue(type, shape, field.path(), random.nextBoolean() ? -1 : -field.max() - 1);
      shape.extremes.remove(field.path());
    }
    double growth = field.isLength() && random.nextInt(10) > 0 ? 32 : field.max();
    double accepted = 1;
    double rejected = Double.POSITIVE_INFINITY;
    var elapsed = Stopwatch.start();
    for (int i = 0; i < MAX_TRIES && accepted < field.max() && !elapsed.hasElapsed(TIMEOUT); i++) {
      double next = Math.min(accepted * growth, Math.sqrt(accepted * rejected));
      long value = Math.min(field.max(), Math.round(next));
      if (tryValue(type, shape, field.path(), value)) {
        accepted = value;
      } else {
        rejected = value;
      }
    }
  }

  /** Keeps the value in the shape if the broker accepts it. */
  private boolean tryValue(String type, RequestShape shape, String field, long value)
      throws InterruptedException {
    Long previous = shape.extremes.put(field, value);
    boolean accepted = send(type, shape);
    if (!accepted) {
      shape.extremes.compute(field, (key, rejected) -> previous);
    }
    return accepted;
  }

  /** Sends a request with new names, and returns whether all of it was accepted. */
  private boolean send(String type, RequestShape shape) throws InterruptedException {
    shape.useNames(serial.incrementAndGet());
    return sendAfterPrerequisite(type, shape);
  }

  private boolean sendAfterPrerequisite(String type, RequestShape shape)
      throws InterruptedException {
    if (PREREQUISITES.containsKey(type)) {
      sendAfterPrerequisite(PREREQUISITES.get(type), shape);
    }
    ErrorCode result = sendOnce(type, shape);
    for (int i = 1; result == ErrorCode.NOT_LEADER && i < context.brokers(); i++) {
      shape.useNextBroker();
      result = sendOnce(type, shape);
    }
    return result == ErrorCode.NONE;
  }

  private ErrorCode sendOnce(String type, RequestShape shape) throws InterruptedException {
    shape.startRequest(type);
    long invoked = System.nanoTime();
    try {
      senders.get(type).send(shape);
      history.completed("greedy " + type, shape.extremes.toString(), invoked, null);
      return ErrorCode.NONE;
    } catch (MillraceException e) {
      history.completed("greedy " + type, shape.extremes.toString(), invoked, e);
      boolean internal = e.code() == ErrorCode.SERVER_ERROR;
      checker.check(!internal, Violation.INTERNAL_ERROR, "%s %s: %.300s", type, shape.extremes, e);
      return e.code();
    }
  }

  /** Deletes what the requests have created. Returns whether there was nothing to delete. */
  private boolean removeFlood() throws InterruptedException {
    try {
      var queues = await(admin.queues().list()).stream().map(QueueSpec::name);
      int found = delete("queue", queues, admin.queues()::delete);
      found += delete("topic", await(admin.listTopics()).stream(), admin::deleteTopic);
      var groups = await(admin.groups().list()).groups().stream().map(GroupAdmin.Group::name);
      found += delete("group", groups, group -> admin.groups().delete(group, true));
      var users = await(admin.security().listUsers()).stream().map(SecurityAdmin.User::name);
      found += delete("user", users, admin.security()::deleteUser);
      return found == 0;
    } catch (MillraceException e) {
      history.completed("list-flood", "", System.nanoTime(), e);
      return false;
    }
  }

  /** Returns the number of names that belong to the flood. Stops at the first failure. */
  private int delete(
      String kind, Stream<String> names, Function<String, CompletableFuture<?>> deletion)
      throws InterruptedException {
    List<String> flood =
        names.filter(name -> name.startsWith(PREFIX) && !LASTING.contains(name)).toList();
    for (int from = 0; from < flood.size(); from += CONCURRENT_DELETIONS) {
      var part = flood.subList(from, Math.min(flood.size(), from + CONCURRENT_DELETIONS));
      var all =
          CompletableFuture.allOf(part.stream().map(deletion).toArray(CompletableFuture[]::new));
      if (!history.call("remove-flood", part.size() + " of kind " + kind, () -> all).isOk()) {
        break;
      }
    }
    return flood.size();
  }

  private static <T> T await(CompletableFuture<T> call) throws InterruptedException {
    return Calls.await(call, TestCluster.RECOVERY_TIMEOUT);
  }

  @Override
  public void finish() throws InterruptedException {
    boolean removed = Waits.until(TestCluster.RECOVERY_TIMEOUT, 200, this::removeFlood);
    checker.check(removed, Violation.UNAVAILABLE, "the flood cannot be removed");
    await(admin.deleteTopic(TOPIC));
  }

  @Override
  public void close() {
    if (kafkaOrNull != null) {
      kafkaOrNull.close();
    }
  }
}
