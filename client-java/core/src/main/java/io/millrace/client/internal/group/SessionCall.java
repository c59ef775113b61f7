package io.millrace.client.internal.group;

import io.millrace.client.internal.metadata.PartitionCall;
import io.millrace.client.internal.util.Deadline;
import io.millrace.common.MillraceException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A claim or commit, retried without a deadline. Its result is handled under the session lock, and
 * only if the partition is still open.
 */
abstract class SessionCall<E, T> extends PartitionCall<E, T> {

  private static final Logger LOG = LoggerFactory.getLogger(SessionCall.class);

  /** The delay before a request that the leader rejected is sent again. */
  static final long REJECTED_RETRY_NANOS = TimeUnit.SECONDS.toNanos(1);

  final AssignedPartition target;
  private final GroupSession session;

  SessionCall(Format<E, ?, T> format, GroupSession session, AssignedPartition target) {
    super(format, target.name, target.topicId(), Deadline.NONE);
    this.session = session;
    this.target = target;
  }

  /** Makes this the partition's call in flight, and sends it once the session lock is released. */
  final void submit() {
    target.request = this;
    session.lock.defer(() -> session.context.requests().submit(List.of(this)));
  }

  abstract void succeeded(T result);

  /** Handles an error that the request driver does not retry and that is not fatal. */
  abstract void rejected(MillraceException error);

  @Override
  protected final void onSuccess(T result) {
    finish(
        () -> {
          target.rejection = "";
          succeeded(result);
        });
  }

  @Override
  protected final void onFailure(MillraceException error) {
    finish(
        () -> {
          if (GroupErrors.isFatal(error)) {
            session.fail(error);
          } else if (GroupErrors.requiresNewClaim(error) && target.isClaimed()) {
            session.reclaim(target, error);
          } else {
            if (target.rejection.isEmpty()) {
              LOG.warn(
                  "Group {}: the leader of {} rejected a claim or commit: {}",
                  session.config.group(),
                  target,
                  error.getMessage());
            }
            target.rejection = error.getMessage();
            rejected(error);
          }
        });
  }

  @Override
  protected final void onAbandoned() {
    finish(() -> session.lose(target, "revoked before it was claimed"));
  }

  private void finish(Runnable action) {
    session.lock.run(
        () -> {
          target.request = null;
          if (target.state == AssignedPartition.State.CLOSED) {
            session.commits.flush(); // A seek may be waiting for this request.
          } else {
            action.run();
          }
          session.changed.signalAll();
        });
  }
}
