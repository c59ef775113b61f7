package io.millrace.auth;

import static io.millrace.auth.Permission.CLUSTER_ADMIN;
import static io.millrace.auth.Permission.GROUP_ADMIN;
import static io.millrace.auth.Permission.GROUP_DESCRIBE;
import static io.millrace.auth.Permission.GROUP_READ;
import static io.millrace.auth.Permission.TOPIC_ADMIN;
import static io.millrace.auth.Permission.TOPIC_DESCRIBE;
import static io.millrace.auth.Permission.TOPIC_READ;
import static io.millrace.auth.Permission.TOPIC_WRITE;
import static io.millrace.auth.Permission.TRANSACTION_ADMIN;
import static io.millrace.auth.Permission.TRANSACTION_WRITE;
import static io.millrace.common.QueueNames.groupOf;

import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.broker.api.Connection;
import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.RequestHandler;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AlterTopicRequest;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.ClientListRequest;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.DeleteRecordsRequest;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.GroupDeleteRequest;
import io.millrace.protocol.message.GroupDescribeRequest;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupResetRequest;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.ListOffsetsRequest;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.QueueAlterRequest;
import io.millrace.protocol.message.QueueCreateRequest;
import io.millrace.protocol.message.QueueDeleteRequest;
import io.millrace.protocol.message.QueueDescribeRequest;
import io.millrace.protocol.message.QueueListRequest;
import io.millrace.protocol.message.QueuePurgeRequest;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.protocol.message.QueueResetRequest;
import io.millrace.protocol.message.QueueResolveRequest;
import io.millrace.protocol.message.QueueSettleRequest;
import io.millrace.protocol.message.QueueWhereRequest;
import io.millrace.protocol.message.TransactionAbortRequest;
import io.millrace.protocol.message.TransactionEndRequest;
import io.millrace.protocol.message.TransactionInitRequest;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The permissions that each native request needs. The switch has no default, so a new request kind
 * does not compile until it has a rule.
 */
public record RequestRules(
    Authenticator authenticator, Authorizer authorizer, MetadataService metadata) {

  /** Throws unless the caller may send the request. */
  private interface Rule {
    void check(Caller caller, RequestContext request);
  }

  /** The handler, its scope or the {@link ResponseFilter} limits the effect. */
  private static final Rule ANY_USER = (caller, request) -> {};

  /** Returns a handler that enforces the kind's rule before it calls the given one. */
  public RequestHandler guard(ApiKind kind, RequestHandler handler) {
    Rule rule = ruleFor(kind);
    if (rule == null) {
      return handler;
    }
    return (request, responder) -> {
      Connection connection = request.connection();
      if (connection.role() == Connection.Role.PEER) {
        handler.handle(request, responder); // The forwarding broker has authorized its client.
        return;
      }
      Principal principal = authenticator.session(connection).principal();
      if (!authorizer.isValid(principal)) {
        responder.failAndClose(
            ErrorCode.UNAUTHENTICATED, "The user was deleted or has a new password");
        return;
      }
      Caller caller = new Caller(authorizer, principal, kind, metadata.state());
      rule.check(caller, request);
      caller.audit(request);
      handler.handle(
          new RequestContext(connection, request.frame(), caller),
          new ResponseFilter(caller, request, responder));
    };
  }

  /** Returns null for handshakes and inter-broker requests, which the dispatcher restricts. */
  private static @Nullable Rule ruleFor(ApiKind kind) {
    return switch (kind) {
      case HELLO, AUTHENTICATE, PEER_HELLO, PEER_PROOF, PEER_PING, RAFT, METADATA_COMMAND -> null;
      case LEADER_ANNOUNCEMENT, TRANSFER_LEADER, DEAD_LETTER, BARRIER_PROGRESS -> null;
      case REPLICA_STATE, REPLICA_FETCH, REPLICA_CHECKPOINT -> null;
      case TRANSACTION_ENLIST, TRANSACTION_MARKER, RELAY, GROUP_REGISTER -> null;

      case METADATA, BROKER_STATUS, GROUP_LIST, USER_LIST, TRANSACTION_LIST -> ANY_USER;
      case PRODUCE ->
          rule(
              ProduceRequest.parser(),
              (c, r) -> c.requireIfNamed(TRANSACTION_WRITE, r.getTransactionalId()));
      case CLIENT_LIST ->
          rule(
              ClientListRequest.parser(), (c, r) -> c.requireIfNamed(TOPIC_DESCRIBE, r.getTopic()));
      case INIT_PRODUCER_ID -> (caller, request) -> caller.requireWritableTopic();
      case FETCH -> rule(FetchRequest.parser(), RequestRules::fetch);
      case LIST_OFFSETS -> rule(ListOffsetsRequest.parser(), RequestRules::listOffsets);
      case DELETE_RECORDS -> rule(DeleteRecordsRequest.parser(), RequestRules::deleteRecords);
      case CREATE_TOPIC -> needs(TOPIC_ADMIN, CreateTopicRequest.parser(), r -> r.getName());
      case ALTER_TOPIC -> needs(TOPIC_ADMIN, AlterTopicRequest.parser(), r -> r.getName());
      case DELETE_TOPIC -> needs(TOPIC_ADMIN, DeleteTopicRequest.parser(), r -> r.getName());

      case GROUP_HEARTBEAT -> rule(GroupHeartbeatRequest.parser(), RequestRules::heartbeat);
      case CLAIM -> rule(ClaimRequest.parser(), RequestRules::claim);
      case COMMIT -> rule(CommitRequest.parser(), RequestRules::commit);
      case OFFSET_FETCH -> rule(OffsetFetchRequest.parser(), RequestRules::fetchOffsets);
      case GROUP_DESCRIBE ->
          needs(GROUP_DESCRIBE, GroupDescribeRequest.parser(), r -> r.getGroup());
      case GROUP_DELETE -> rule(GroupDeleteRequest.parser(), RequestRules::deleteGroup);
      case GROUP_RESET -> rule(GroupResetRequest.parser(), RequestRules::reset);
      case GROUP_ERASE -> needs(GROUP_ADMIN, GroupEraseRequest.parser(), r -> r.getGroup());

      case QUEUE_CREATE -> rule(QueueCreateRequest.parser(), RequestRules::createQueue);
      case QUEUE_ALTER ->
          needs(GROUP_ADMIN, QueueAlterRequest.parser(), r -> groupOf(r.getQueue()));
      case QUEUE_DELETE ->
          needs(GROUP_ADMIN, QueueDeleteRequest.parser(), r -> groupOf(r.getQueue()));
      case QUEUE_PURGE ->
          needs(GROUP_ADMIN, QueuePurgeRequest.parser(), r -> groupOf(r.getQueue()));
      case QUEUE_RESET ->
          needs(GROUP_ADMIN, QueueResetRequest.parser(), r -> groupOf(r.getQueue()));
      case QUEUE_LIST ->
          rule(
              QueueListRequest.parser(),
              (c, r) -> c.requireIfNamed(GROUP_DESCRIBE, groupOf(r.getQueue())));
      case QUEUE_DESCRIBE ->
          rule(
              QueueDescribeRequest.parser(),
              (c, r) -> c.requireQueue(GROUP_DESCRIBE, r.getQueue(), r.getContext(), 0));
      case QUEUE_WHERE ->
          rule(
              QueueWhereRequest.parser(),
              (c, r) -> c.requireQueue(GROUP_DESCRIBE, r.getQueue(), r.getContext(), 0));
      case QUEUE_RECEIVE -> rule(QueueReceiveRequest.parser(), RequestRules::receive);
      case QUEUE_SETTLE -> rule(QueueSettleRequest.parser(), RequestRules::settle);
      case QUEUE_RESOLVE -> rule(QueueResolveRequest.parser(), RequestRules::resolve);

      case TRANSACTION_INIT ->
          needs(
              TRANSACTION_WRITE, TransactionInitRequest.parser(), r -> r.getTransaction().getId());
      case TRANSACTION_END ->
          needs(TRANSACTION_WRITE, TransactionEndRequest.parser(), r -> r.getTransaction().getId());
      case TRANSACTION_ABORT ->
          needs(TRANSACTION_ADMIN, TransactionAbortRequest.parser(), r -> r.getId());

      case USER_ALTER,
          REASSIGN,
          DECOMMISSION,
          DEMOTE,
          LOG_LEVEL,
          REBUILD_REPLICA,
          RECOVER_GROUP,
          PARTITION_DIGESTS,
          PARTITION_SALVAGE,
          BACKUP,
          RESTORE,
          NETWORK_FAULTS ->
          (caller, request) -> caller.require(CLUSTER_ADMIN, "");
    };
  }

  private static <M extends Message> Rule rule(Parser<M> parser, BiConsumer<Caller, M> check) {
    return (caller, request) -> check.accept(caller, request.header(parser));
  }

  private static <M extends Message> Rule needs(
      Permission permission, Parser<M> parser, Function<M, String> name) {
    return rule(parser, (caller, header) -> caller.require(permission, name.apply(header)));
  }

  private static void fetch(Caller caller, FetchRequest request) {
    caller.requireIfNamed(GROUP_READ, request.getGroup());
    request.getPartitionsList().forEach(p -> caller.requireTopic(TOPIC_READ, p.getTopicId()));
  }

  private static void listOffsets(Caller caller, ListOffsetsRequest request) {
    request.getPartitionsList().forEach(p -> caller.requireTopic(TOPIC_DESCRIBE, p.getTopicId()));
  }

  private static void deleteRecords(Caller caller, DeleteRecordsRequest request) {
    request.getPartitionsList().forEach(p -> caller.requireTopic(TOPIC_ADMIN, p.getTopicId()));
  }

  /**
   * ACLs contain no wildcards, so only a prefix that covers all of its matches grants a pattern.
   */
  private static void heartbeat(Caller caller, GroupHeartbeatRequest request) {
    caller.require(GROUP_READ, request.getGroup());
    if (request.getKind() != HeartbeatKind.HEARTBEAT_LEAVE) {
      request.getTopicsList().forEach(topic -> caller.require(TOPIC_READ, topic));
      request.getPatternsList().forEach(pattern -> caller.require(TOPIC_READ, pattern));
    }
  }

  private static void claim(Caller caller, ClaimRequest request) {
    caller.require(GROUP_READ, request.getGroup());
    request.getPartitionsList().forEach(p -> caller.requireTopic(TOPIC_READ, p.getTopicId()));
  }

  private static void commit(Caller caller, CommitRequest request) {
    boolean fences = request.getPartitionsList().stream().anyMatch(p -> p.getFenceEpoch() != 0);
    caller.require(fences ? GROUP_ADMIN : GROUP_READ, request.getGroup());
    for (CommitPartition partition : request.getPartitionsList()) {
      caller.requireTopic(TOPIC_READ, partition.getTopicId());
      if (partition.hasTransaction()) {
        caller.require(TRANSACTION_WRITE, partition.getTransaction().getId());
      }
    }
  }

  private static void reset(Caller caller, GroupResetRequest request) {
    caller.require(GROUP_ADMIN, request.getGroup());
    request.getOffsetsList().forEach(offset -> caller.require(TOPIC_READ, offset.getTopic()));
  }

  private static void deleteGroup(Caller caller, GroupDeleteRequest request) {
    caller.require(GROUP_ADMIN, request.getGroup());
    caller.requireIfNamed(TOPIC_DESCRIBE, request.getTopic());
  }

  private static void fetchOffsets(Caller caller, OffsetFetchRequest request) {
    caller.requireIfNamed(GROUP_DESCRIBE, request.getGroup());
    request.getPartitionsList().forEach(p -> caller.requireTopic(TOPIC_DESCRIBE, p.getTopicId()));
  }

  private static void createQueue(Caller caller, QueueCreateRequest request) {
    caller.require(GROUP_ADMIN, groupOf(request.getQueue()));
    String deadLetters = DeadLetterNames.topic(request.getTopic(), request.getQueue());
    if (caller.state.topic(deadLetters) == null) {
      caller.require(TOPIC_ADMIN, deadLetters);
    }
    requireQueueTopics(caller, request.getQueue(), request.getTopic());
  }

  private static void receive(Caller caller, QueueReceiveRequest request) {
    String queue = request.getQueue();
    String topic =
        caller.requireQueue(GROUP_READ, queue, request.getContext(), request.getQueueId());
    requireQueueTopics(caller, queue, topic);
  }

  private static void settle(Caller caller, QueueSettleRequest request) {
    String queue = request.getQueue();
    String topic =
        caller.requireQueue(GROUP_READ, queue, request.getContext(), request.getQueueId());
    requireQueueTopics(caller, queue, topic);
  }

  private static void resolve(Caller caller, QueueResolveRequest request) {
    String topic = caller.requireQueue(GROUP_ADMIN, request.getQueue(), request.getContext(), 0);
    requireQueueTopics(caller, request.getQueue(), topic);
  }

  /** Even receiving writes to the dead-letter topic, if the consumer lets its leases expire. */
  private static void requireQueueTopics(Caller caller, String queue, String topic) {
    caller.require(TOPIC_READ, topic);
    caller.require(TOPIC_WRITE, DeadLetterNames.topic(topic, queue));
  }
}
