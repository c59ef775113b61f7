package io.millrace.broker.cluster.metadata.state;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.limit.Limit;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A module's part of the cluster metadata, such as the queues or the users. An instance is an
 * immutable value, like the {@link MetadataState} that holds it, and must implement {@code equals}.
 *
 * <p>A module defines two protobuf messages, one for its commands and one for its state. Their
 * field numbers are 30 or higher, and no other module uses them. The core stores those fields
 * inside its own messages without knowing their types:
 *
 * <pre>
 * MetadataCommand    field 2     create a topic    applied by the core
 *                    field 30    create a queue    applied by the part whose command has field 30
 *                    field 77    ?                 no part has it, so the replica stops
 * </pre>
 *
 * <p>Skipping field 77 instead would leave this broker with other metadata than its peers.
 */
public interface MetadataPart {

  /** A group that a module manages. Consumer groups cannot use its name. */
  record Group(String type, String topic) {}

  /** Returns the type of the module's commands. See {@link MetadataCommands#ofPart}. */
  Descriptor commandType();

  /**
   * Returns this part after a command. Every part sees every command, so it can follow or reject a
   * change of the core, such as the deletion of a topic. It must be deterministic.
   *
   * @param next the state after the core has applied the command, with the parts from before
   * @param result receives the module's result, if it has one
   * @throws RejectedException to reject the whole command
   */
  MetadataPart apply(MetadataCommand command, MetadataState next, MetadataResult.Builder result);

  /** Returns the checkpoint form. Equal parts must serialize to equal bytes. */
  Message toImage();

  /** Returns the part that is stored in a checkpoint. The bytes hold the fields of all parts. */
  MetadataPart restore(ByteString fields) throws InvalidProtocolBufferException;

  /** Returns whether a command must be rejected if it exceeds a limit, which no deletion must. */
  boolean isLimited(MetadataCommand command);

  /** Returns how much this part uses of each cluster-wide limit. */
  Map<Limit, Long> usage();

  /** Returns the topics whose replicas count against a limit on each broker, once per entry. */
  default Map<Limit, List<TopicEntry>> replicaUsage(MetadataState state) {
    return Map.of();
  }

  /** Throws {@link RejectedException} if this part has reserved the name of a new topic. */
  default void checkNewTopic(String name) {}

  /** Returns the module's group with this name, if it has one. */
  default Optional<Group> group(String name) {
    return Optional.empty();
  }
}
