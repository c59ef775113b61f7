package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.datadir.DataDirectoryException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides whether a broker with an empty directory founds a cluster or joins one, if {@code broker
 * format --auto} has left that open.
 *
 * <p>Joining is always safe, but a new cluster needs initial voters. So the broker joins as soon as
 * one peer knows the cluster, and founds it only when <i>all</i> configured peers know none. A
 * majority would not do:
 *
 * <pre>
 * brokers 1 and 2 lose their volumes, while broker 3 is down
 * 1 and 2 know no cluster, and would found an empty one
 * broker 3 returns with all records, and is rejected
 * </pre>
 *
 * <p>A broker that lists only itself may be the first of a cluster that has grown. It cannot ask
 * the others, but they keep dialing its address. So it founds a cluster only after {@link
 * #LISTEN_MILLIS}.
 *
 * <p>Peers say what they know in their handshakes. Thread-safe and non-blocking.
 */
public final class FirstStart {
  private static final Logger LOG = LoggerFactory.getLogger(FirstStart.class);

  /** Several rounds of a peer's attempts to connect, including a new lookup of the host name. */
  static final long LISTEN_MILLIS = 5000;

  private final int self;
  private final Set<Integer> awaited = new ConcurrentSkipListSet<>();
  private final CompletableFuture<Boolean> founds = new CompletableFuture<>();
  private final List<Integer> voters;
  private final Consumer<List<Integer>> found;
  private final Executor executor;
  private final Consumer<String> fatal;

  /**
   * Begins to collect the peers' handshakes.
   *
   * @param undecided false if the directory already has its role
   * @param configured all brokers. Those with the lowest ids are the initial voters.
   * @param found makes this broker one of the given initial voters. It runs on the executor.
   * @param fatal stops the broker if founding fails. It would otherwise wait forever.
   */
  public FirstStart(
      int self,
      boolean undecided,
      Set<Integer> configured,
      Consumer<List<Integer>> found,
      Executor executor,
      Consumer<String> fatal) {
    this.self = self;
    this.found = found;
    this.executor = executor;
    this.fatal = fatal;
    int count = configured.size() >= 5 ? 5 : configured.size() >= 3 ? 3 : 1;
    voters = configured.stream().sorted().limit(count).toList();
    awaited.addAll(configured);
    if (!undecided || !voters.contains(self)) {
      founds.complete(false);
    } else if (configured.size() > 1) {
      peerConnected(self, false);
    }
  }

  /** Begins the wait of a broker that lists only itself. Call it once the broker is listening. */
  public void listening(Scheduler scheduler) {
    if (!founds.isDone() && awaited.contains(self)) {
      LOG.info(
          "The data directory is new. Waiting {} ms for the brokers of an existing cluster",
          LISTEN_MILLIS);
      scheduler.schedule(LISTEN_MILLIS, () -> peerConnected(self, false));
    }
  }

  /** Records the handshake of an authenticated peer. */
  public void peerConnected(int broker, boolean knowsCluster) {
    if (knowsCluster) {
      founds.complete(false);
    } else if (!founds.isDone() && awaited.remove(broker)) {
      if (awaited.isEmpty()) {
        founds.complete(true);
      } else {
        LOG.info(
            "The data directory is new. Waiting for brokers {} to tell whether the cluster exists",
            awaited);
      }
    }
  }

  /** Runs an action once this broker has its role, at once if it already has. Call it only once. */
  public void whenDecided(Runnable action) {
    FatalErrorHandler.watch(
        founds.thenAccept(
            isFounder -> {
              if (isFounder) {
                executor.execute(() -> foundThenRun(action));
              } else {
                action.run();
              }
            }));
  }

  private void foundThenRun(Runnable action) {
    LOG.info("Founding a new cluster with the voters {}", voters);
    try {
      found.accept(voters);
    } catch (DataDirectoryException e) {
      fatal.accept("Cannot create the cluster: " + e.getMessage());
      return;
    }
    action.run();
  }
}
