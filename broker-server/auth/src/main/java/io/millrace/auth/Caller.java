package io.millrace.auth;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.Scope;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.common.ErrorCode;
import io.millrace.common.QueueNames;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BackupRequest;
import io.millrace.protocol.message.RestoreRequest;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * The sender of one native request. It resolves the ids in the request to names for the {@link
 * Authorizer}. The {@code require} methods throw {@link RejectedException}.
 */
final class Caller implements Scope {

  private static final int MAX_AUDITED_HEADER_BYTES = 4096;

  /** The metadata when the request arrived. */
  final MetadataState state;

  private final Authorizer authorizer;
  private final @Nullable Principal principal;
  private final ApiKind kind;
  private final Set<String> administered = new TreeSet<>();
  private @Nullable String queueTopic;

  Caller(Authorizer authorizer, @Nullable Principal principal, ApiKind kind, MetadataState state) {
    this.authorizer = authorizer;
    this.principal = principal;
    this.kind = kind;
    this.state = state;
  }

  boolean can(Permission permission, String name) {
    return authorizer.allows(principal, permission, name);
  }

  /** Returns whether the caller may read the records of the queue that the request names. */
  boolean canReadQueue() {
    return can(Permission.TOPIC_READ, requireNonNull(queueTopic));
  }

  @Override
  public String user() {
    return requireNonNull(principal).name();
  }

  @Override
  public boolean canSeeCluster() {
    return can(Permission.CLUSTER_READ, "");
  }

  @Override
  public boolean canSeeGroup(String group) {
    return can(Permission.GROUP_DESCRIBE, group);
  }

  @Override
  public boolean canSeeTopic(String topic) {
    return can(Permission.TOPIC_DESCRIBE, topic);
  }

  @Override
  public boolean canSeeTransactionalId(String id) {
    return can(Permission.TRANSACTION_DESCRIBE, id);
  }

  void require(Permission permission, String name) {
    authorizer.require(principal, permission, name, kind.name());
    if (permission.isAdministrative()) {
      administered.add(name.isEmpty() ? "the cluster" : name);
    }
  }

  void requireIfNamed(Permission permission, String name) {
    if (!name.isEmpty()) {
      require(permission, name);
    }
  }

  /** Leaves an unknown id to the handler, which reports UNKNOWN_TOPIC. */
  void requireTopic(Permission permission, ByteString topicId) {
    requireIfNamed(permission, topicName(topicId));
  }

  /** Includes deleted topics, whose replicas stay open for a moment. Empty for an unknown id. */
  String topicName(ByteString topicId) {
    UUID id = Uuids.orNull(topicId);
    return id == null ? "" : Objects.requireNonNullElse(state.topicName(id), "");
  }

  void requireWritableTopic() {
    if (!authorizer.canWriteAnyTopic(principal)) {
      authorizer.logDenial(principal, kind + " needs write access to a topic");
      throw new RejectedException(
          ErrorCode.NOT_AUTHORIZED,
          "User %s has no write access to any topic. See `acl grant`",
          requireNonNull(principal).name());
    }
  }

  @Override
  public long assignProducerId(long allocated) {
    return authorizer.assignProducerId(principal, allocated);
  }

  @Override
  public void requireProducerId(long producerId) {
    if (!authorizer.authorizeProducerId(principal, producerId)) {
      throw new RejectedException(
          ErrorCode.NOT_AUTHORIZED, Authorizer.explainProducerId(producerId));
    }
  }

  /**
   * Requires a permission on a queue, and returns the queue's topic. The queue's id, if known, is
   * the metadata index of its creation, and the request needs no newer metadata than that.
   */
  String requireQueue(
      Permission permission,
      String name,
      io.millrace.protocol.message.RequestContext context,
      long id) {
    require(permission, QueueNames.groupOf(name));
    if (state.index() < (id != 0 ? id : context.getMetadataIndex())) {
      throw new RejectedException(ErrorCode.NOT_READY, "The broker is loading metadata");
    }
    queueTopic =
        state
            .parts()
            .group(name)
            .filter(group -> group.type().equals("queue"))
            .orElseThrow(() -> noQueue(name))
            .topic();
    return queueTopic;
  }

  /** The handler cannot report this, because the queue might exist by then and go unchecked. */
  private RejectedException noQueue(String name) {
    return state.groups().containsKey(name)
        ? new RejectedException(
            ErrorCode.WRONG_GROUP_TYPE,
            "%s is a consumer group, not a queue; use another name",
            name)
        : new RejectedException(
            ErrorCode.UNKNOWN_QUEUE, "there is no queue %s; see `queue list`", name);
  }

  /** Checks one item of a request, and logs a denial. */
  Status checkItem(Permission permission, String name) {
    return authorizer.authorize(principal, permission, name, kind.name())
        ? Status.OK
        : new Failure(ErrorCode.NOT_AUTHORIZED, Authorizer.explain(principal, permission, name));
  }

  @Override
  public PartitionLookup writable(PartitionLookup partitions) {
    return new PartitionLookup() {
      @Override
      public @Nullable Partition find(UUID topicId, int number) {
        Partition partition = partitions.find(topicId, number);
        return partition != null && can(Permission.TOPIC_WRITE, partition.id().topicName())
            ? partition
            : null;
      }

      @Override
      public Failure explainMissing(UUID topicId, int number) {
        String topic = state.topicName(topicId);
        return topic != null && checkItem(Permission.TOPIC_WRITE, topic) instanceof Failure denial
            ? denial
            : partitions.explainMissing(topicId, number);
      }
    };
  }

  /** Logs the request if it needed an admin permission. */
  void audit(RequestContext request) {
    if (administered.isEmpty() || !isAudited(request)) {
      return;
    }
    String details = "...";
    if (request.frame().headerBytes() <= MAX_AUDITED_HEADER_BYTES) {
      Message.Builder header = request.header(kind.request()).toBuilder();
      header.clearField(header.getDescriptorForType().findFieldByName("context"));
      details = TextFormat.printer().emittingSingleLine(true).printToString(header).strip();
    }
    authorizer.audit(
        principal, "%s on %s (%s)".formatted(kind, String.join(", ", administered), details));
  }

  private boolean isAudited(RequestContext request) {
    return switch (kind) {
      case USER_ALTER -> false; // It contains credentials, so its handler logs it.
      case PARTITION_DIGESTS -> false; // It changes nothing.
      // A copy takes thousands of requests, so only its main steps are logged.
      case BACKUP -> request.header(BackupRequest.parser()).getStep() == BackupRequest.Step.PAUSE;
      case RESTORE ->
          switch (request.header(RestoreRequest.parser()).getStep()) {
            case PLAN, PUBLISH, END -> true;
            default -> false;
          };
      default -> true;
    };
  }
}
