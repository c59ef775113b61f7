package io.millrace.cluster.replication;

import io.millrace.protocol.frame.ApiKind;
import java.util.ArrayList;
import java.util.List;

/**
 * The table of {@link FormerLeaderIT}: what a former leader may do with each kind of request. The
 * switch has no default, so a new kind does not compile until it has a row.
 *
 * <p>Requests are in the protobuf text format, with these placeholders:
 *
 * <pre>
 * $name      a name of the row's own, for a group, queue, user, new topic or transactional id
 * $topic     the name of the row's topic
 * $id        the id of that topic
 * $raft      the name of its Raft group
 * $term      the term in which the receiver leads that group
 * $other     a broker other than the receiver
 * $batch     the size and checksum of the batch in the payload
 * $producer  the transactional id, producer id and epoch from the row's TRANSACTION_INIT
 * </pre>
 *
 * <p>The former leader has offset 0 of each topic. Its successor also has offset 1.
 */
final class FormerLeaderRows {

  enum Rule {
    /** It responds with a retriable error. */
    REJECTS,
    /** It may wait until it learns of its successor, but then fails with a retriable error. */
    CANNOT_COMMIT,
    /** It does not succeed while it is isolated. Later it may, with the other brokers' help. */
    NEEDS_PEERS,
    /** It responds, but without the text by which a real leader vouches for its state. */
    OMITS,
    /** It succeeds, and the row says why that is right. */
    LOCAL
  }

  record Request(ApiKind kind, String text) {}

  /** A request that a real leader accepts, and the history that it needs. */
  static final class Row {
    final Rule rule;
    final String request;

    /** The omitted text, or the reason for a local response. */
    final String detail;

    final List<Request> before = new ArrayList<>();
    final List<Request> meanwhile = new ArrayList<>();
    String topic = "shared";

    private Row(Rule rule, String request, String detail) {
      this.rule = rule;
      this.request = request;
      this.detail = detail;
    }

    /** Adds a request that is committed before the isolation. */
    private Row given(ApiKind kind, String text) {
      before.add(new Request(kind, text));
      return this;
    }

    /** Adds a request that only the successor sees. */
    private Row missing(ApiKind kind, String text) {
      meanwhile.add(new Request(kind, text));
      return this;
    }

    /** Uses another topic, because the request would disturb the other rows. */
    private Row on(String ownTopic) {
      topic = ownTopic;
      return this;
    }

    private Row givenOffset() {
      return given(ApiKind.COMMIT, GROUP_PARTITION);
    }

    /** The description succeeds once the leader has opened the queue. */
    private Row givenQueue() {
      return given(ApiKind.QUEUE_CREATE, NEW_QUEUE).given(ApiKind.QUEUE_DESCRIBE, QUEUE);
    }

    private Row givenProducer() {
      return given(ApiKind.TRANSACTION_INIT, INIT);
    }
  }

  private static final String GROUP_PARTITION = "group: $name partitions { $id }";
  private static final String MEMBER =
      "group: $name member: 'm' topics: $topic session_timeout_millis: 3600000";
  private static final String JOIN = MEMBER + " kind: HEARTBEAT_JOIN";
  private static final String QUEUE = "queue: $name";
  private static final String NEW_QUEUE = "queue: $name topic: $topic";
  private static final String RECEIVE =
      QUEUE + " partitions: 0 lease: 7 lease_millis: 3600000 max_records: 1 max_wait_millis: 60000";
  private static final String SETTLE = QUEUE + " settlements { lease: 7 offsets { end: 1 } %s }";
  private static final String ACK = SETTLE.formatted("action: SETTLE_ACK");
  private static final String RETRY = SETTLE.formatted("action: SETTLE_RETRY millis: 3600000");
  private static final String INIT = "transaction { id: $name } timeout_millis: 900000";
  private static final String ENLIST = "$producer $id";

  private static final String ANY_BROKER = "every broker serves its own copy of the metadata";
  private static final String OWN_STATE = "it concerns only this broker";
  private static final String DIAGNOSIS = "a listing is for diagnosis, and may lag";
  private static final String RESYNC = "a resync confirms its source with REPLICA_STATE";

  private FormerLeaderRows() {}

  static List<Row> of(ApiKind kind) {
    return switch (kind) {
      case HELLO, PEER_HELLO, PEER_PROOF -> List.of(local("", "a handshake needs no leader"));
      case AUTHENTICATE, METADATA, USER_LIST, QUEUE_LIST -> List.of(local("", ANY_BROKER));
      case BROKER_STATUS, NETWORK_FAULTS, CLIENT_LIST, LOG_LEVEL -> List.of(local("", OWN_STATE));

      case PRODUCE -> List.of(rejects("batches { $id $batch }"));
      case FETCH ->
          List.of(
              rejects("partitions { $id position: 2 }"),
              local("partitions { $id }", "committed records never change"));
      case LIST_OFFSETS ->
          List.of(
              rejects("partitions { $id kind: OFFSET_LATEST }"),
              rejects("partitions { $id kind: OFFSET_TIMESTAMP timestamp: 9000000000000 }"),
              local("partitions { $id kind: OFFSET_EARLIEST }", "an old start skips no record"));
      case DELETE_RECORDS ->
          List.of(
              rejects("partitions { $id before: 1 }").on("truncated"),
              rejects("partitions { $id before: 2 }").on("truncated"));
      case INIT_PRODUCER_ID ->
          List.of(local("producer_id: -1", "the id is from a block that this broker owns"));

      case CREATE_TOPIC -> List.of(rejects("name: $name settings { partitions: 1 }"));
      case ALTER_TOPIC ->
          List.of(rejects("name: $topic changes { set { retention_millis: 86400000 } }"));
      case DELETE_TOPIC ->
          List.of(
              rejects("name: $name")
                  .given(ApiKind.CREATE_TOPIC, "name: $name settings { partitions: 1 }"));
      case USER_ALTER -> List.of(cannotCommit("change { user: $name create {} }"));

      case GROUP_HEARTBEAT ->
          List.of(
              cannotCommit(JOIN),
              local(MEMBER, "the partitions fence the claims of an outdated assignment")
                  .given(kind, JOIN));
      case CLAIM -> List.of(rejects("group: $name member: 'm' partitions { $id epoch: 1 }"));
      case COMMIT ->
          List.of(
              rejects(GROUP_PARTITION).givenOffset(),
              rejects("group: $name partitions { $id claim_epoch: 1 offset: 2 }")
                  .missing(ApiKind.CLAIM, "group: $name member: 'm' partitions { $id epoch: 1 }"));
      case OFFSET_FETCH ->
          List.of(
              rejects(GROUP_PARTITION).missing(ApiKind.COMMIT, GROUP_PARTITION),
              rejects("partitions { $id }"));
      case GROUP_LIST -> List.of(local("", DIAGNOSIS));
      case GROUP_DESCRIBE -> List.of(local("group: $name", DIAGNOSIS).givenOffset());
      case GROUP_DELETE ->
          List.of(rejects("group: $name").missing(ApiKind.COMMIT, GROUP_PARTITION));
      case GROUP_RESET -> List.of(rejects("group: $name offsets { topic: $topic offset: 2 }"));
      case GROUP_ERASE -> List.of(rejects(GROUP_PARTITION + " fence_epoch: 1"));
      case GROUP_REGISTER -> List.of(rejects(GROUP_PARTITION).givenOffset());

      case QUEUE_CREATE -> List.of(rejects(NEW_QUEUE));
      case QUEUE_ALTER -> List.of(rejects(QUEUE + " changes { max_attempts: 9 }").givenQueue());
      case QUEUE_DELETE -> List.of(rejects(QUEUE).givenQueue());
      case QUEUE_DESCRIBE, QUEUE_WHERE -> List.of(local(QUEUE, DIAGNOSIS).givenQueue());
      case QUEUE_RECEIVE -> List.of(cannotCommit(RECEIVE).givenQueue());
      case QUEUE_SETTLE ->
          List.of(
              cannotCommit(ACK).givenQueue().given(ApiKind.QUEUE_RECEIVE, RECEIVE),
              rejects(ACK).givenQueue().missing(ApiKind.QUEUE_RECEIVE, RECEIVE));
      case QUEUE_PURGE -> List.of(rejects(QUEUE).givenQueue().given(kind, QUEUE));
      case QUEUE_RESET -> List.of(cannotCommit(QUEUE).givenQueue());
      case QUEUE_RESOLVE ->
          List.of(
              rejects(QUEUE)
                  .givenQueue()
                  .missing(ApiKind.QUEUE_RECEIVE, RECEIVE)
                  .missing(ApiKind.QUEUE_SETTLE, RETRY));
      case DEAD_LETTER -> List.of(cannotCommit("$id"));

      case TRANSACTION_INIT -> List.of(cannotCommit(INIT));
      case TRANSACTION_ENLIST -> List.of(rejects(ENLIST).givenProducer().given(kind, ENLIST));
      case TRANSACTION_END ->
          List.of(
              rejects("$producer commit: true")
                  .givenProducer()
                  .missing(ApiKind.TRANSACTION_ENLIST, ENLIST));
      case TRANSACTION_ABORT ->
          List.of(rejects("id: $name").givenProducer().missing(ApiKind.TRANSACTION_ENLIST, ENLIST));
      case TRANSACTION_LIST -> List.of(rejects(""));
      case TRANSACTION_MARKER ->
          List.of(rejects("marker { producer_id: 7 number: 1 commit: true } partitions { $id }"));

      case REASSIGN ->
          List.of(
              rejects("action: REASSIGN_APPLY partitions { topic: $topic to: [3, 2, 1] }"),
              local("action: REASSIGN_PLAN", ANY_BROKER));
      case DECOMMISSION -> List.of(rejects("broker: 2 action: DECOMMISSION_CANCEL"));
      case DEMOTE -> List.of(rejects("broker: 2"));
      case REBUILD_REPLICA -> List.of(needsPeers("topic: $topic").on("rebuilt"));
      case RECOVER_GROUP -> List.of(needsPeers("topic: $topic seen: true"));
      case PARTITION_DIGESTS ->
          List.of(local("group: $raft from_index: 1 next_index: 2 entries_each: 1", OWN_STATE));
      case PARTITION_SALVAGE -> List.of(local("group: $raft", OWN_STATE));
      case BACKUP ->
          List.of(omits("step: PAUSE", "metadata {"), omits("step: TRIAL", "replicas {"));
      case RESTORE -> List.of(needsPeers("step: END"));

      case RAFT -> List.of(local("", "Raft checks the term of each message in the frame"));
      case PEER_PING -> List.of(local("", "it has no response"));
      case LEADER_ANNOUNCEMENT ->
          List.of(local("broker_id: " + FormerLeaderIT.PEER, "it is only a hint"));
      case METADATA_COMMAND -> List.of(rejects(""));
      case TRANSFER_LEADER -> List.of(needsPeers("$id to_broker: $other").on("transferred"));
      case RELAY ->
          List.of(needsPeers("to_broker: 2 timeout_millis: 1000 kind: " + ApiKind.METADATA.code()));
      case BARRIER_PROGRESS -> List.of(rejects("$id group: $name partitions: 0"));
      case REPLICA_STATE -> List.of(omits("group: $raft", "leads: true"));
      case REPLICA_FETCH -> List.of(local("group: $raft from_index: 1 leader_term: $term", RESYNC));
      case REPLICA_CHECKPOINT -> List.of(local("group: $raft", RESYNC));
    };
  }

  private static Row rejects(String request) {
    return new Row(Rule.REJECTS, request, "");
  }

  private static Row cannotCommit(String request) {
    return new Row(Rule.CANNOT_COMMIT, request, "");
  }

  private static Row needsPeers(String request) {
    return new Row(Rule.NEEDS_PEERS, request, "");
  }

  private static Row omits(String request, String text) {
    return new Row(Rule.OMITS, request, text);
  }

  private static Row local(String request, String reason) {
    return new Row(Rule.LOCAL, request, reason);
  }
}
