package io.millrace.kafka.group;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.metadata.message.ClassicMemberImage;
import io.millrace.broker.cluster.metadata.message.ClassicProtocolImage;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.message.JoinGroupResponseData;
import org.apache.kafka.common.message.SyncGroupResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/** A member of a {@link ClassicGroup}: its stored state, its session and its waiting requests. */
final class ClassicMember {

  ClassicMemberImage image;
  long lastSeenMillis;

  /** The id of the newest connection on which the member has committed offsets. */
  long commitConnectionId;

  /** The response to a waiting JoinGroup, or null. */
  @Nullable CompletableFuture<JoinGroupResponseData> join;

  /** The response to a waiting SyncGroup, or null. */
  @Nullable CompletableFuture<SyncGroupResponseData> sync;

  ClassicMember(ClassicMemberImage image, long nowMillis) {
    this.image = image;
    this.lastSeenMillis = nowMillis;
  }

  String id() {
    return image.getMember();
  }

  /** Returns the instance id of a static member, or null. */
  @Nullable String instance() {
    return image.getInstance().isEmpty() ? null : image.getInstance();
  }

  /** Returns the names of the supported protocols, in order of preference. */
  List<String> protocols() {
    return image.getProtocolsList().stream().map(ClassicProtocolImage::getName).toList();
  }

  /** Returns the metadata for a protocol, which is empty if the member does not support it. */
  ByteString metadata(String protocol) {
    int index = protocols().indexOf(protocol);
    return index < 0 ? ByteString.EMPTY : image.getProtocols(index).getMetadata();
  }

  void assign(ByteString assignment) {
    image = image.toBuilder().setAssignment(assignment).build();
  }

  /** A member that waits for a response cannot send heartbeats, so its session does not expire. */
  boolean isExpired(long nowMillis) {
    return join == null
        && sync == null
        && nowMillis - lastSeenMillis >= image.getSessionTimeoutMillis();
  }

  void failRequests(Errors error) {
    if (join != null) {
      join.completeExceptionally(error.exception());
      join = null;
    }
    if (sync != null) {
      sync.completeExceptionally(error.exception());
      sync = null;
    }
  }
}
