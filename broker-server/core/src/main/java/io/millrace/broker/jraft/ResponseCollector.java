package io.millrace.broker.jraft;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.Message;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;

/**
 * Collects the responses to one frame of Raft requests. They normally share a frame too. If some
 * groups are slow, the responses of the others go ahead in a partial response:
 *
 * <pre>
 * requests 0, 1, 2    -&gt;    group 1 waits for its disk
 *                     &lt;-    responses 0, 2
 *                     &lt;-    response 1
 * </pre>
 *
 * <p>Thread-safe and non-blocking.
 */
final class ResponseCollector {

  private final RaftTransport.Responder responder;
  private final Executor flusher;

  @GuardedBy("this")
  private final List<RaftBatch.Item> ready = new ArrayList<>();

  @GuardedBy("this")
  private int missing;

  /** A response waits for others until the {@code flusher} runs its task. */
  ResponseCollector(int requests, RaftTransport.Responder responder, Executor flusher) {
    this.missing = requests;
    this.responder = responder;
    this.flusher = flusher;
  }

  synchronized void add(int number, Message response) {
    ready.add(new RaftBatch.Item(number, response, false));
    if (--missing == 0) {
      flush();
    } else if (ready.size() == 1) {
      flusher.execute(this::flush);
    }
  }

  private synchronized void flush() {
    if (!ready.isEmpty()) {
      responder.respond(RaftBatch.encode(ready), missing == 0);
      ready.clear();
    }
  }
}
