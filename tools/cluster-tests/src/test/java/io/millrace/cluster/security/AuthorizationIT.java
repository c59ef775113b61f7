package io.millrace.cluster.security;

import static io.millrace.common.ErrorCode.NONE;
import static io.millrace.common.ErrorCode.NOT_AUTHORIZED;
import static io.millrace.common.ErrorCode.UNAUTHENTICATED;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.TextFormat;
import io.millrace.auth.Users;
import io.millrace.broker.BrokerInternals;
import io.millrace.broker.common.Uuids;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ProduceResponse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/** The access rules of the native protocol, checked on the wire. */
class AuthorizationIT {

  /**
   * Each row has a request kind, the ACLs that it needs, and a request. Removing or weakening any
   * of the ACLs must cause a denial. ID stands for the id of topic t, and q is a queue on that
   * topic.
   */
  private static final String RULES =
      """
      METADATA | WRITE TOPIC t | topics: 't'
      PRODUCE | WRITE TOPIC t | batches { ID }
      INIT_PRODUCER_ID | WRITE TOPIC * | producer_id: -1
      FETCH | READ TOPIC t | partitions { ID }
      FETCH | READ TOPIC t, READ GROUP g | group: 'g' member: 'm' partitions { ID claim_epoch: 1 }
      LIST_OFFSETS | READ TOPIC t | partitions { ID }
      DELETE_RECORDS | ADMIN TOPIC t | partitions { ID }
      CREATE_TOPIC | ADMIN TOPIC new* | name: 'newer' settings { partitions: 1 }
      ALTER_TOPIC | ADMIN TOPIC t | name: 't' changes { set { retention_millis: 86400000 } }
      DELETE_TOPIC | ADMIN TOPIC old | name: 'old'
      GROUP_HEARTBEAT | READ GROUP g, READ TOPIC t | group: 'g' member: 'm' topics: 't'
      GROUP_HEARTBEAT | READ GROUP g, READ TOPIC t* | group: 'g' member: 'm' patterns: 't?*'
      CLAIM | READ GROUP g, READ TOPIC t | group: 'g' member: 'm' partitions { ID epoch: 1 }
      COMMIT | READ GROUP g, READ TOPIC t | group: 'g' partitions { ID }
      COMMIT | ADMIN GROUP g, READ TOPIC t | group: 'g' partitions { ID fence_epoch: 2 }
      OFFSET_FETCH | READ GROUP g, READ TOPIC t | group: 'g' partitions { ID }
      GROUP_DESCRIBE | READ GROUP g | group: 'g'
      GROUP_DELETE | ADMIN GROUP g | group: 'g'
      GROUP_RESET | ADMIN GROUP g, READ TOPIC t | group: 'g' offsets { topic: 't' }
      GROUP_ERASE | ADMIN GROUP g | group: 'g' fence_epoch: 3
      QUEUE_CREATE | ADMIN GROUP r, READ TOPIC t, ADMIN TOPIC t.r.dlq | queue: 'r' topic: 't'
      QUEUE_ALTER | ADMIN GROUP r | queue: 'r' changes { max_attempts: 9 }
      QUEUE_DELETE | ADMIN GROUP r | queue: 'r'
      QUEUE_CREATE | ADMIN GROUP q, READ TOPIC t, WRITE TOPIC t.q.dlq | queue: 'q' topic: 't'
      QUEUE_LIST | READ GROUP q | queue: 'q'
      QUEUE_RECEIVE | READ GROUP q, READ TOPIC t, WRITE TOPIC t.q.dlq | queue: 'q' partitions: 0
      QUEUE_SETTLE | READ GROUP q, READ TOPIC t, WRITE TOPIC t.q.dlq | queue: 'q'
      QUEUE_RESOLVE | ADMIN GROUP q, READ TOPIC t, WRITE TOPIC t.q.dlq | queue: 'q' skip: true
      QUEUE_DESCRIBE | READ GROUP q | queue: 'q'
      QUEUE_WHERE | READ GROUP q | queue: 'q'
      QUEUE_PURGE | ADMIN GROUP q | queue: 'q'
      QUEUE_RESET | ADMIN GROUP q | queue: 'q'
      TRANSACTION_INIT | WRITE TRANSACTION x | transaction { id: 'x' } timeout_millis: 1000
      TRANSACTION_END | WRITE TRANSACTION x | transaction { id: 'x' }
      TRANSACTION_ABORT | ADMIN TRANSACTION none | id: 'none'
      PRODUCE | WRITE TOPIC t, WRITE TRANSACTION x | transactional_id: 'x' batches { ID }
      COMMIT | READ GROUP g, READ TOPIC t, WRITE TRANSACTION x | group: 'g' partitions { ID transaction { id: 'x' } }
      NETWORK_FAULTS | ADMIN CLUSTER | action: FAULTS_READ
      REASSIGN | ADMIN CLUSTER | action: REASSIGN_PLAN
      DECOMMISSION | ADMIN CLUSTER | broker: 9
      DEMOTE | ADMIN CLUSTER | broker: 9
      LOG_LEVEL | ADMIN CLUSTER | logger: 'ROOT'
      CLIENT_LIST | READ TOPIC t | topic: 't'
      REBUILD_REPLICA | ADMIN CLUSTER | topic: 'missing'
      RECOVER_GROUP | ADMIN CLUSTER | topic: 'missing'
      PARTITION_DIGESTS | ADMIN CLUSTER | group: 'meta' from_index: 1 next_index: 2 entries_each: 1
      PARTITION_SALVAGE | ADMIN CLUSTER | group: 'meta'
      BACKUP | ADMIN CLUSTER | step: PAUSE
      RESTORE | ADMIN CLUSTER | step: END
      USER_ALTER | ADMIN CLUSTER | change { user: 'added' create {} }
      """;

  /** Each row has a request kind, an ACL, a request, and text that only the ACL reveals. */
  private static final String LISTINGS =
      """
      METADATA | WRITE TOPIC hidden | | hidden
      METADATA | READ CLUSTER | | hidden
      BROKER_STATUS | READ TOPIC hid* | | hidden
      BROKER_STATUS | READ CLUSTER | | gauges
      BROKER_STATUS | READ CLUSTER | measure_directory: true | directory_bytes
      CLIENT_LIST | READ CLUSTER | | "admin"
      GROUP_LIST | READ GROUP hidden | | hidden
      GROUP_DESCRIBE | READ TOPIC hidden | group: 'known' | hidden-key
      OFFSET_FETCH | READ GROUP hidden | partitions { ID } | hidden
      OFFSET_FETCH | READ TOPIC hidden | group: 'known' | hidden
      QUEUE_LIST | READ GROUP q | | "q"
      QUEUE_WHERE | READ TOPIC hidden | queue: 'known-queue' | hidden-key
      TRANSACTION_LIST | WRITE TRANSACTION hid* | all: true | hidden
      USER_LIST | ADMIN CLUSTER | | "admin"
      """;

  private static final Set<ApiKind> HANDSHAKES =
      Set.of(ApiKind.HELLO, ApiKind.AUTHENTICATE, ApiKind.PEER_HELLO);

  /** Any ACL on a resource allows these, so read and write are interchangeable. */
  private static final Set<ApiKind> DESCRIBING =
      Set.of(ApiKind.METADATA, ApiKind.LIST_OFFSETS, ApiKind.OFFSET_FETCH, ApiKind.CLIENT_LIST);

  private static final AtomicInteger USERS = new AtomicInteger();

  private static ClusterFixture cluster;
  private static RawSession admin;

  @BeforeAll
  static void start() throws Exception {
    // The handshake timeout must not be what disconnects an anonymous client.
    cluster =
        ClusterFixture.builder()
            .brokers(1)
            .setting("handshake.timeout.millis", 600_000)
            .admin("admin", RawSession.PASSWORD)
            .start();
    admin = RawSession.loggedIn(cluster, 1, "admin");
    for (String topic : List.of("t", "hidden", "idle")) {
      prepare(ApiKind.CREATE_TOPIC, "name: '" + topic + "' settings { partitions: 1 }");
    }
    prepare(ApiKind.TRANSACTION_INIT, "transaction { id: 'hidden' } timeout_millis: 1000");
    prepare(ApiKind.QUEUE_CREATE, "queue: 'q' topic: 't'");
    prepare(ApiKind.QUEUE_CREATE, "queue: 'known-queue' topic: 'hidden'");
    prepare(ApiKind.COMMIT, "group: 'hidden' partitions { %s }".formatted(id("t")));
    prepare(ApiKind.COMMIT, "group: 'known' partitions { %s }".formatted(id("hidden")));
    String member =
        "group: 'known' member: 'm' topics: 't' session_timeout_millis: 3600000 notes { %s key: 'hidden-key' }"
            .formatted(id("hidden"));
    prepare(ApiKind.GROUP_HEARTBEAT, member + " kind: HEARTBEAT_JOIN");
    assertThat(produce(admin, "hidden")).containsExactly(NONE);
    await()
        .until(
            () -> admin.call(ApiKind.QUEUE_WHERE, "queue: 'known-queue'").contains("hidden-key"));
  }

  @AfterAll
  static void stop() throws IOException {
    admin.close();
    cluster.close();
  }

  @Test
  void everyClientRequestHasARule() {
    assertThat(ApiKind.values())
        .filteredOn(kind -> kind.code() < ApiKind.PEER_HELLO.code() && !HANDSHAKES.contains(kind))
        .allSatisfy(kind -> assertThat("\n" + RULES + LISTINGS).contains("\n" + kind + " |"));
  }

  static Stream<ApiKind> requests() {
    return Stream.of(ApiKind.values()).filter(kind -> !HANDSHAKES.contains(kind));
  }

  static Stream<ApiKind> brokerRequests() {
    return requests().filter(kind -> kind.code() > ApiKind.PEER_HELLO.code());
  }

  @ParameterizedTest
  @MethodSource("requests")
  void anonymousClientIsDisconnected(ApiKind kind) throws Exception {
    try (RawSession session = RawSession.open(cluster, 1)) {
      assertThat(session.errorOf(kind, "")).isEqualTo(UNAUTHENTICATED);
      assertThat(session.client().isClosed()).isTrue();
    }
  }

  @ParameterizedTest
  @MethodSource("brokerRequests")
  void administratorCannotActAsBroker(ApiKind kind) throws Exception {
    try (RawSession session = RawSession.loggedIn(cluster, 1, "admin")) {
      assertThat(session.errorOf(kind, "")).isEqualTo(UNAUTHENTICATED);
    }
  }

  @ParameterizedTest
  @CsvSource(delimiter = '|', textBlock = RULES)
  void requestNeedsEachOfItsAcls(ApiKind kind, String needed, String template) throws Exception {
    String request = template.replace("ID", id("t"));
    String[] acls = needed.split(", ", -1);
    for (String missing : acls) {
      String user =
          newUser(
              Stream.of(acls)
                  .flatMap(acl -> acl.equals(missing) ? nearMisses(kind, acl) : Stream.of(acl))
                  .toArray(String[]::new));
      try (RawSession session = RawSession.loggedIn(cluster, 1, user)) {
        assertThat(session.errorOf(kind, request))
            .as("without " + missing)
            .isEqualTo(NOT_AUTHORIZED);
      }
    }
    String user = newUser(acls);
    try (RawSession session = RawSession.loggedIn(cluster, 1, user)) {
      assertThat(session.errorOf(kind, request))
          .isNotIn(
              NOT_AUTHORIZED, UNAUTHENTICATED, ErrorCode.MALFORMED_REQUEST, ErrorCode.SERVER_ERROR);
    }
    if (needed.contains("ADMIN") && kind != ApiKind.PARTITION_DIGESTS) {
      assertThat(events()).contains("User " + user + " at 127.0.0.1 requested");
    }
  }

  /** Returns ACLs that resemble the given one but do not replace it. */
  private static Stream<String> nearMisses(ApiKind kind, String acl) {
    if (acl.endsWith("CLUSTER")) {
      return Stream.of("READ CLUSTER", "ADMIN TOPIC *", "ADMIN GROUP *");
    }
    String resource = acl.substring(acl.indexOf(' '));
    List<String> misses = new ArrayList<>();
    if (!acl.endsWith(" *")) {
      misses.add("ADMIN" + (acl.endsWith("*") ? resource.replace("*", "") : resource + "2*"));
    }
    if (!DESCRIBING.contains(kind)) {
      misses.addAll(List.of("READ" + resource, "WRITE" + resource.replace("GROUP", "TOPIC")));
      misses.remove(acl);
    }
    return misses.stream();
  }

  @ParameterizedTest
  @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = LISTINGS)
  void listingShowsOnlyPermittedItems(ApiKind kind, String acl, String template, String revealed)
      throws Exception {
    String request = template == null ? "" : template.replace("ID", id("t"));
    String user = newUser("READ TOPIC t", "READ GROUP known*");
    try (RawSession session = RawSession.loggedIn(cluster, 1, user)) {
      assertThat(session.call(kind, request)).doesNotContain(revealed, "error {");
      admin.alter(user, "grant " + RawSession.acls(acl));
      assertThat(session.call(kind, request)).contains(revealed);
    }
  }

  @Test
  void deniedBatchIsNotStoredAndDoesNotAffectOthers() throws Exception {
    try (RawSession session = RawSession.loggedIn(cluster, 1, newUser("WRITE TOPIC t"))) {
      assertThat(produce(session, "idle", "t")).containsExactly(NOT_AUTHORIZED, NONE);
    }
    assertThat(cluster.broker(1).replicaStatus())
        .filteredOn(replica -> replica.getTopic().equals("idle"))
        .extracting(replica -> replica.getLogEndOffset())
        .containsExactly(0L);
  }

  @Test
  void permittedNameDoesNotAuthorizeAnotherTopicsId() throws Exception {
    try (RawSession session = RawSession.loggedIn(cluster, 1, newUser("ADMIN TOPIC t"))) {
      session.call(ApiKind.DELETE_TOPIC, "name: 't' " + id("hidden"));
      String fetch = "partitions { %s } partitions { %s }".formatted(id("t"), id("hidden"));
      assertThat(session.errorOf(ApiKind.FETCH, fetch)).isEqualTo(NOT_AUTHORIZED);
      assertThat(session.errorOf(ApiKind.METADATA, "topics: 'missing'")).isEqualTo(NOT_AUTHORIZED);
    }
  }

  static Stream<Arguments> revocations() {
    return Stream.of(
        Arguments.of("ACL", "revoke " + RawSession.acls("READ TOPIC idle")),
        Arguments.of("user", "delete: true"),
        Arguments.of("password", "set_password " + RawSession.credentials("another")));
  }

  @ParameterizedTest(name = "{0}")
  @MethodSource("revocations")
  void revocationEndsAWaitingFetch(String revoked, String change) throws Exception {
    String user = newUser("READ TOPIC idle");
    try (RawSession session = RawSession.loggedIn(cluster, 1, user)) {
      session.send(
          ApiKind.FETCH,
          "min_bytes: 1 max_wait_millis: 60000 partitions { %s }".formatted(id("idle")));
      assertThat(session.call(ApiKind.USER_LIST, "")).contains(user); // Overtakes the fetch.
      admin.alter(user, change);
      assertThat(session.client().isClosed()).as(revoked).isTrue();
    }
  }

  @Test
  void administratorGetsTheResponseToItsOwnPasswordChange() throws Exception {
    String user = newUser("ADMIN CLUSTER");
    try (RawSession session = RawSession.loggedIn(cluster, 1, user)) {
      session.alter(user, "set_password " + RawSession.credentials("another"));
    }
    assertThat(events())
        .contains("requested to set the password of user " + user)
        .doesNotContain("stored_key", "salt");
  }

  @Test
  void invalidChangesAreRejected() throws Exception {
    Users before = Users.of(cluster.broker(1).metadata().state());
    assertThat(admin.tryAlter("admin", "create {}")).isEqualTo(ErrorCode.USER_EXISTS);
    assertThat(admin.tryAlter("nobody", "delete: true")).isEqualTo(ErrorCode.UNKNOWN_USER);
    assertThat(admin.tryAlter("a,b", "create {}")).isEqualTo(ErrorCode.INVALID_SETTING);
    assertThat(admin.tryAlter("weak", "create { scram { iterations: 1 } }"))
        .isEqualTo(ErrorCode.INVALID_SETTING);
    assertThat(admin.tryAlter("admin", "revoke " + RawSession.acls("READ TOPIC typo")))
        .isEqualTo(ErrorCode.REJECTED);
    for (String acl :
        List.of(
            "WRITE GROUP g", "WRITE CLUSTER", "READ CLUSTER c", "READ TOPIC", "READ TOPIC a?")) {
      assertThat(admin.tryAlter("admin", "grant " + RawSession.acls("READ TOPIC t", acl)))
          .as(acl)
          .isEqualTo(ErrorCode.INVALID_SETTING);
    }
    assertThat(Users.of(cluster.broker(1).metadata().state())).isEqualTo(before);
  }

  private static void prepare(ApiKind kind, String request) {
    assertThat(await().until(() -> admin.errorOf(kind, request), code -> !code.retriable()))
        .as(request)
        .isEqualTo(NONE);
  }

  private static String newUser(String... acls) throws IOException {
    String user = "user" + USERS.incrementAndGet();
    admin.addUser(user, acls);
    return user;
  }

  private static String id(String topic) {
    UUID id = cluster.broker(1).metadata().state().topic(topic).id();
    return "topic_id: '" + TextFormat.escapeBytes(Uuids.toBytes(id)) + "'";
  }

  private static String events() {
    return BrokerInternals.events(cluster.broker(1)).toString();
  }

  private static List<ErrorCode> produce(RawSession session, String... topics) throws IOException {
    BatchWriter writer = new BatchWriter(Compression.NONE, 1024);
    writer.tryAppend(
        System.currentTimeMillis(),
        "hidden-key".getBytes(StandardCharsets.UTF_8),
        new byte[1],
        List.of());
    ByteBuffer batch =
        writer.build(
            BatchHeader.NO_PRODUCER_ID, BatchHeader.NO_PRODUCER_EPOCH, BatchHeader.NO_SEQUENCE);
    String crc = Integer.toUnsignedString(BatchHeader.crc(batch, 0));
    ByteBuffer payload = ByteBuffer.allocate(batch.remaining() * topics.length);
    StringBuilder request = new StringBuilder();
    for (String topic : topics) {
      request.append(
          "batches { %s size: %s crc: %s }".formatted(id(topic), batch.remaining(), crc));
      payload.put(batch.duplicate());
    }
    session.send(ApiKind.PRODUCE, request.toString(), payload.array());
    return session.client().read().header(ProduceResponse.parser()).getResultsList().stream()
        .map(result -> ErrorCode.of(result.getError().getCode()))
        .toList();
  }
}
