package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.metadata.group.RemoveGroup;
import io.millrace.broker.cluster.metadata.group.UpdateGroup;

/** What a step of the coordinator wants done, in order. */
public sealed interface Effect {

  /** The answer to a request; every ticket gets exactly one. */
  record Respond(RequestHandle handle, Message response) implements Effect {}

  /**
   * An entry for the metadata log; its end is told with {@link GroupCoordinator#onProposalResult}.
   */
  record ProposeUpdate(String group, UpdateGroup command) implements Effect {}

  /** As {@link ProposeUpdate}. */
  record ProposeRemoval(String group, RemoveGroup command) implements Effect {}
}
