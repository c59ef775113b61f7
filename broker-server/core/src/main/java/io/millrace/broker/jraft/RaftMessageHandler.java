package io.millrace.broker.jraft;

import com.google.protobuf.Message;
import java.util.function.Consumer;

/** Handles the inbound requests of one Raft group. */
public interface RaftMessageHandler {

  /**
   * Handles a request. Calls are serialized in arrival order.
   *
   * @param sender authenticated broker id
   * @param request its bytes fields are valid only until this method returns
   * @param responder receives the response, possibly later and on any thread
   */
  void handle(int sender, Message request, Consumer<Message> responder);

  /** Called before {@link #handle} if the leader needs the entries up to this index fsynced. */
  default void requireFsyncUpTo(long index) {}
}
