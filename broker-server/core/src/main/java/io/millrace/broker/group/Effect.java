package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.common.ErrorCode;

/** An action that the coordinator asks its runtime to perform. */
public sealed interface Effect {

  /** Sends a response. Every request gets exactly one. */
  record Respond(RequestHandle handle, Message response) implements Effect {}

  /** Proposes a group's new state, or its deletion, to the metadata log. */
  record Propose(String group, MetadataCommand command) implements Effect {}

  /** Returns the effect that responds with an error. */
  static Effect fail(RequestHandle handle, ErrorCode code, String text) {
    return new Respond(handle, GroupResponses.error(code, text));
  }
}
