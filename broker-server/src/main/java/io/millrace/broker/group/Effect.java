package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.metadata.message.RemoveGroup;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;

/** An action that the coordinator asks its runtime to perform. */
public sealed interface Effect {

  /** Sends a response. Every request gets exactly one. */
  record Respond(RequestHandle handle, Message response) implements Effect {}

  /** Proposes a group's new state to the metadata log. */
  record ProposeUpdate(String group, UpdateGroup command) implements Effect {}

  /** Proposes a group's deletion to the metadata log. */
  record ProposeRemoval(String group, RemoveGroup command) implements Effect {}
}
