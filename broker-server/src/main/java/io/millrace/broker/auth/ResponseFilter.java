package io.millrace.broker.auth;

import static io.millrace.broker.auth.Permission.CLUSTER_READ;
import static io.millrace.broker.auth.Permission.GROUP_DESCRIBE;
import static io.millrace.broker.auth.Permission.TOPIC_DESCRIBE;
import static io.millrace.broker.auth.Permission.TOPIC_READ;

import com.google.protobuf.Message;
import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.Responder;
import io.millrace.broker.log.FetchSlice;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.ErrorInfo;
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
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueListResponse;
import io.millrace.protocol.message.QueueWhereResponse;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.TopicInfo;
import io.netty.buffer.ByteBuf;
import java.util.List;
import java.util.function.Function;

/**
 * Removes the topics, groups and record keys that a caller may not see from a response.
 *
 * @param namedTopics whether the request is a METADATA request that names its topics
 */
record ResponseFilter(Caller caller, boolean namedTopics, Responder responder)
    implements Responder {

  ResponseFilter(Caller caller, RequestContext request, Responder responder) {
    this(
        caller,
        request.frame().kind() == ApiKind.METADATA
            && request.header(MetadataRequest.parser()).getTopicsCount() > 0,
        responder);
  }

  private Message filter(Message response) {
    if (response instanceof MetadataResponse metadata) {
      return filterMetadata(metadata);
    } else if (response instanceof BrokerStatusResponse status && !caller.can(CLUSTER_READ, "")) {
      var replicas = visible(status.getReplicasList(), TOPIC_DESCRIBE, ReplicaStatus::getTopic);
      return status.toBuilder().clearGauges().clearReplicas().addAllReplicas(replicas).build();

    } else if (response instanceof GroupListResponse list) {
      var groups = visible(list.getGroupsList(), GROUP_DESCRIBE, GroupListing::getGroup);
      return list.toBuilder().clearGroups().addAllGroups(groups).build();
    } else if (response instanceof GroupDescribeResponse group) {
      return filterGroup(group);
    } else if (response instanceof OffsetFetchResponse offsets) {
      var results = visible(offsets.getResultsList(), TOPIC_DESCRIBE, OffsetFetchResult::getTopic);
      return offsets.toBuilder().clearResults().addAllResults(results).build();
    } else if (response instanceof QueueListResponse list) {
      var queues = visible(list.getQueuesList(), GROUP_DESCRIBE, QueueInfo::getName);
      return list.toBuilder().clearQueues().addAllQueues(queues).build();
    } else if (response instanceof QueueDescribeResponse queue && !caller.canReadQueue()) {
      return queue.toBuilder().clearDead().build();
    } else if (response instanceof QueueWhereResponse where && !caller.canReadQueue()) {
      return where.toBuilder()
          .setRecord(where.getRecord().toBuilder().clearKey().clearReason())
          .build();
    }
    return response;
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
      ErrorInfo denial = caller.denial(TOPIC_DESCRIBE, topic.getName());
      filtered.addTopics(
          denial == null
              ? topic
              : TopicInfo.newBuilder().setName(topic.getName()).setError(denial).build());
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

  @Override
  public void respond(Message header) {
    responder.respond(filter(header));
  }

  @Override
  public void respond(Message header, ByteBuf payload, Runnable release) {
    responder.respond(header, payload, release);
  }

  @Override
  public void respond(Message header, List<FetchSlice> slices, Runnable release) {
    responder.respond(header, slices, release);
  }

  @Override
  public void noResponse() {
    responder.noResponse();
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
  public void failAndClose(ErrorCode code, String text) {
    responder.failAndClose(code, text);
  }
}
