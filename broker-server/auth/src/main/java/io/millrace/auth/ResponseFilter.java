package io.millrace.auth;

import static io.millrace.auth.Permission.CLUSTER_READ;
import static io.millrace.auth.Permission.GROUP_DESCRIBE;
import static io.millrace.auth.Permission.TOPIC_DESCRIBE;
import static io.millrace.auth.Permission.TOPIC_READ;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.Responder;
import io.millrace.broker.common.Status;
import io.millrace.broker.log.FetchSlice;
import io.millrace.common.ErrorCode;
import io.millrace.common.QueueNames;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupListResponse;
import io.millrace.protocol.message.GroupListing;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.GroupTopicInfo;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.PossibleLoss;
import io.millrace.protocol.message.QueueDescribeResponse;
import io.millrace.protocol.message.QueueListResponse;
import io.millrace.protocol.message.QueueWhereResponse;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.TopicInfo;
import io.netty.buffer.ByteBuf;
import io.netty.util.ReferenceCountUtil;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Removes the topics, groups and record keys that a caller may not see from a response.
 *
 * <p>It fails closed. Like {@link RequestRules}, {@link #filter} has no default, so a new request
 * kind does not compile until someone has decided what its response reveals. A response of an
 * unexpected type, or with an unexpected payload, is replaced by SERVER_ERROR.
 *
 * @param namedTopics whether the request is a METADATA request that names its topics
 */
record ResponseFilter(Caller caller, ApiKind kind, boolean namedTopics, Responder responder)
    implements Responder {

  /** The kinds whose payload is records. Their rule requires read access to all of them. */
  private static final Set<ApiKind> WITH_RECORDS =
      Set.of(ApiKind.FETCH, ApiKind.QUEUE_RECEIVE, ApiKind.BACKUP, ApiKind.RESTORE);

  ResponseFilter(Caller caller, RequestContext request, Responder responder) {
    this(
        caller,
        requireNonNull(request.frame().kind()),
        request.frame().kind() == ApiKind.METADATA
            && request.header(MetadataRequest.parser()).getTopicsCount() > 0,
        responder);
  }

  /** Returns the part of a response that the caller may see. Its type is the kind's. */
  private Message filter(Message response) {
    return switch (kind) {
      case METADATA -> filterMetadata((MetadataResponse) response);
      case BROKER_STATUS -> filterStatus((BrokerStatusResponse) response);
      case GROUP_LIST -> filterGroups((GroupListResponse) response);
      case GROUP_DESCRIBE -> filterGroup((GroupDescribeResponse) response);
      case OFFSET_FETCH -> filterOffsets((OffsetFetchResponse) response);
      case QUEUE_LIST -> filterQueues((QueueListResponse) response);
      case QUEUE_DESCRIBE -> filterQueue((QueueDescribeResponse) response);
      case QUEUE_WHERE -> filterRecord((QueueWhereResponse) response);

      // These concern only the topics, group or queue for which the rule requires a permission.
      case FETCH, LIST_OFFSETS, DELETE_RECORDS, CREATE_TOPIC, ALTER_TOPIC, DELETE_TOPIC -> response;
      case GROUP_HEARTBEAT, CLAIM, COMMIT, GROUP_DELETE, GROUP_RESET, GROUP_ERASE -> response;
      case QUEUE_CREATE, QUEUE_ALTER, QUEUE_DELETE, QUEUE_PURGE, QUEUE_RESET -> response;
      case QUEUE_RECEIVE, QUEUE_SETTLE, QUEUE_RESOLVE -> response;
      case TRANSACTION_INIT, TRANSACTION_END, TRANSACTION_ABORT -> response;

      // Their handlers limit the response to what belongs to the caller.
      case PRODUCE, INIT_PRODUCER_ID, USER_LIST, TRANSACTION_LIST, CLIENT_LIST -> response;

      // Only a cluster administrator may send these.
      case USER_ALTER, REASSIGN, DECOMMISSION, REBUILD_REPLICA, RECOVER_GROUP -> response;
      case BACKUP, RESTORE, DEMOTE, LOG_LEVEL -> response;
      case PARTITION_DIGESTS, PARTITION_SALVAGE, NETWORK_FAULTS -> response;

      case HELLO,
          AUTHENTICATE,
          PEER_HELLO,
          PEER_PROOF,
          PEER_PING,
          RAFT,
          METADATA_COMMAND,
          LEADER_ANNOUNCEMENT,
          TRANSFER_LEADER,
          DEAD_LETTER,
          BARRIER_PROGRESS,
          TRANSACTION_ENLIST,
          TRANSACTION_MARKER,
          RELAY,
          GROUP_REGISTER,
          REPLICA_STATE,
          REPLICA_FETCH,
          REPLICA_CHECKPOINT ->
          throw new IllegalStateException(kind + " is not a request of a user");
    };
  }

  private Message filterStatus(BrokerStatusResponse status) {
    if (caller.can(CLUSTER_READ, "")) {
      return status;
    }
    var replicas = visible(status.getReplicasList(), TOPIC_DESCRIBE, ReplicaStatus::getTopic);
    return status.toBuilder()
        .clearGauges()
        .clearReachedLimits()
        .clearNotices()
        .clearReplicas()
        .addAllReplicas(replicas)
        .build();
  }

  private Message filterGroups(GroupListResponse list) {
    var groups = visible(list.getGroupsList(), GROUP_DESCRIBE, GroupListing::getGroup);
    return list.toBuilder().clearGroups().addAllGroups(groups).build();
  }

  private Message filterOffsets(OffsetFetchResponse offsets) {
    var results = visible(offsets.getResultsList(), TOPIC_DESCRIBE, OffsetFetchResult::getTopic);
    return offsets.toBuilder().clearResults().addAllResults(results).build();
  }

  private Message filterQueues(QueueListResponse list) {
    var queues =
        visible(list.getQueuesList(), GROUP_DESCRIBE, queue -> QueueNames.groupOf(queue.getName()));
    return list.toBuilder().clearQueues().addAllQueues(queues).build();
  }

  private Message filterQueue(QueueDescribeResponse queue) {
    if (caller.canReadQueue()) {
      return queue;
    }
    var filtered = queue.toBuilder().clearDead();
    filtered.getWaitingBuilderList().forEach(record -> record.clearKey().clearReason());
    return filtered.build();
  }

  private Message filterRecord(QueueWhereResponse where) {
    if (caller.canReadQueue()) {
      return where;
    }
    return where.toBuilder()
        .setRecord(where.getRecord().toBuilder().clearKey().clearReason())
        .build();
  }

  /** A named topic is denied whether or not it exists. */
  private Message filterMetadata(MetadataResponse response) {
    MetadataResponse.Builder filtered = response.toBuilder().clearTopics().clearLosses();
    filtered.addAllLosses(
        visible(response.getLossesList(), TOPIC_DESCRIBE, PossibleLoss::getTopic));
    if (!namedTopics) {
      return filtered
          .addAllTopics(visible(response.getTopicsList(), TOPIC_DESCRIBE, TopicInfo::getName))
          .build();
    }
    for (TopicInfo topic : response.getTopicsList()) {
      Status access = caller.checkItem(TOPIC_DESCRIBE, topic.getName());
      filtered.addTopics(
          access.isOk()
              ? topic
              : TopicInfo.newBuilder().setName(topic.getName()).setError(access.toInfo()).build());
    }
    return filtered.build();
  }

  private Message filterGroup(GroupDescribeResponse response) {
    GroupDescribeResponse.Builder filtered = response.toBuilder().clearTopics();
    filtered.addAllTopics(
        visible(response.getTopicsList(), TOPIC_DESCRIBE, GroupTopicInfo::getTopic));
    for (GroupMemberInfo.Builder member : filtered.getMembersBuilderList()) {
      // Notes quote record keys and handler errors.
      var notes =
          visible(member.getNotesList(), TOPIC_READ, note -> caller.topicName(note.getTopicId()));
      member.clearNotes().addAllNotes(notes);
    }
    return filtered.build();
  }

  /** Also keeps the items that belong to no resource, which have an empty name. */
  private <T> List<T> visible(List<T> items, Permission permission, Function<T, String> name) {
    return items.stream()
        .filter(item -> name.apply(item).isEmpty() || caller.can(permission, name.apply(item)))
        .toList();
  }

  /** Returns whether a response is of the expected form. If it is not, the request has failed. */
  private boolean accept(Message header, boolean hasPayload) {
    if (header.getParserForType() == kind.response()
        && (!hasPayload || WITH_RECORDS.contains(kind))) {
      return true;
    }
    responder.fail(
        new IllegalStateException(
            "%s%s is not a response to %s that can be filtered"
                .formatted(
                    header.getDescriptorForType().getName(),
                    hasPayload ? " with a payload" : "",
                    kind)));
    return false;
  }

  @Override
  public void respond(Message header) {
    if (header instanceof BareResponse) {
      responder.respond(header); // Holds only an error, and is valid for every kind.
    } else if (accept(header, false)) {
      responder.respond(filter(header));
    }
  }

  @Override
  public void respond(Message header, @Nullable ByteBuf payload, Runnable release) {
    if (accept(header, payload != null)) {
      responder.respond(filter(header), payload, release);
    } else {
      ReferenceCountUtil.release(payload);
      release.run();
    }
  }

  @Override
  public void respond(Message header, List<FetchSlice> slices, Runnable release) {
    if (accept(header, true)) {
      responder.respond(filter(header), slices, release);
    } else {
      release.run();
    }
  }

  @Override
  public void noResponse() {
    responder.noResponse();
  }

  @Override
  public void respondPartially(Message header, ByteBuf payload) {
    responder.respondPartially(header, payload);
  }

  @Override
  public void fail(ErrorCode code, String text) {
    responder.fail(code, text);
  }

  @Override
  public void fail(Throwable failure) {
    responder.fail(failure);
  }

  @Override
  public void failAndClose(ErrorCode code, @Nullable String text) {
    responder.failAndClose(code, text);
  }
}
