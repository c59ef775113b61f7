package io.millrace.broker.peer;

import io.millrace.protocol.frame.Frame;
import java.util.concurrent.RejectedExecutionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs exceptions from a response handler, so that one Raft group cannot break the connection that
 * all groups share. A rejected execution is expected when the requester has shut down.
 */
record ContainedHandler(int brokerId, PeerNetwork.ResponseHandler handler)
    implements PeerNetwork.ResponseHandler {

  private static final Logger LOG = LoggerFactory.getLogger(ContainedHandler.class);

  @Override
  public void onResponse(Frame frame) {
    contain(() -> handler.onResponse(frame));
  }

  @Override
  public void onFailure(PeerRequestException failure) {
    contain(() -> handler.onFailure(failure));
  }

  @Override
  public boolean expectsMore() {
    return handler.expectsMore();
  }

  private void contain(Runnable call) {
    try {
      call.run();
    } catch (RejectedExecutionException stopped) {
      LOG.debug(
          "Dropping a response from broker {} after the requester stopped: {}",
          brokerId,
          stopped.toString());
    } catch (RuntimeException fault) {
      LOG.error("Failed to handle a response from broker {}", brokerId, fault);
    }
  }
}
