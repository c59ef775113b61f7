package io.millrace.tools.local;

import static java.util.Objects.requireNonNull;

import io.millrace.client.MillraceClient;
import io.millrace.inspect.Calls;
import io.millrace.inspect.ClusterHealth;
import io.millrace.inspect.ProcessState;
import io.millrace.protocol.frame.ClientIds;
import io.millrace.tools.cli.ClusterFile.Member;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Waits;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Collects the status and metadata of all brokers into a {@link ClusterHealth}. Not thread-safe.
 */
public final class ClusterProbe {
  static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);
  private static final long POLL_MILLIS = 50;

  /** Time for a leadership transfer to finish. */
  private static final Duration SETTLE_TIME = Duration.ofSeconds(1);

  /** Ends a diagnosis during which leaders keep changing. */
  private static final Duration MAX_DIAGNOSIS_TIME = ClusterHealth.PROGRESS_TIME.multipliedBy(3);

  private final MillraceClient client;
  private final List<ClusterHealth.Broker> brokers;
  private @Nullable ClusterHealth latest;

  /** The view from which progress is measured. It changes only when a group gains a leader. */
  private @Nullable ClusterHealth baseline;

  private @Nullable Stopwatch baselineAge;

  ClusterProbe(MillraceClient client, List<ClusterHealth.Broker> brokers) {
    this.client = client;
    this.brokers = brokers;
  }

  /** Lists the brokers of a local cluster with the current state of their processes. */
  static List<ClusterHealth.Broker> brokersOf(LocalCluster cluster) throws IOException {
    var brokers = new ArrayList<ClusterHealth.Broker>();
    for (Member member : cluster.file().brokers()) {
      ProcessState state = cluster.broker(member.id()).state();
      brokers.add(new ClusterHealth.Broker(member.id(), member.address(), state));
    }
    return brokers;
  }

  /**
   * Polls a local cluster until {@code problems} returns an empty list.
   *
   * @throws CommandException with the first remaining problem, on timeout
   */
  static ClusterHealth await(
      LocalCluster cluster, Duration timeout, Function<ClusterHealth, List<String>> problems)
      throws IOException, InterruptedException {
    var elapsed = Stopwatch.start();
    try (MillraceClient client = cluster.connect(ClientIds.STATUS, REQUEST_TIMEOUT)) {
      var probe = new ClusterProbe(client, brokersOf(cluster));
      ClusterHealth view = probe.await(timeout, each -> problems.apply(each).isEmpty());
      List<String> remaining = problems.apply(view);
      if (!remaining.isEmpty()) {
        throw new CommandException(
            "the cluster is not ready after %s: %s", elapsed, remaining.get(0));
      }
      return view;
    }
  }

  /** Waits until brokers 1 to n are fully healthy. Returns the problems left at the timeout. */
  public static List<String> awaitHealthy(
      MillraceClient client, List<String> addresses, Duration timeout) throws InterruptedException {
    var brokers = new ArrayList<ClusterHealth.Broker>();
    for (String address : addresses) {
      brokers.add(new ClusterHealth.Broker(brokers.size() + 1, address, ProcessState.RUNNING));
    }
    return new ClusterProbe(client, brokers)
        .await(timeout, view -> view.problems().isEmpty())
        .problems();
  }

  /**
   * Returns a view whose problems are real. While a group only lacks progress, this keeps polling
   * for up to {@link ClusterHealth#PROGRESS_TIME}. The time starts with the first response, because
   * connecting can use all of it on a slow machine.
   */
  ClusterHealth diagnose() throws InterruptedException {
    poll(REQUEST_TIMEOUT);
    var sinceFirst = Stopwatch.start();
    boolean overdue = false;
    while (requireNonNull(latest).awaitsProgress() && !overdue
        || latest.allResponded()
            && !latest.problems().isEmpty()
            && !sinceFirst.hasElapsed(SETTLE_TIME)) {
      Thread.sleep(POLL_MILLIS);
      boolean baselineIsOld = requireNonNull(baselineAge).hasElapsed(ClusterHealth.PROGRESS_TIME);
      poll(REQUEST_TIMEOUT);
      // A new leader resets the baseline, and the new goals need their full time.
      overdue = baselineIsOld && baseline != latest || sinceFirst.hasElapsed(MAX_DIAGNOSIS_TIME);
    }
    return latest;
  }

  /** Polls until the condition holds or the timeout expires, and returns the last view. */
  ClusterHealth await(Duration timeout, Predicate<ClusterHealth> condition)
      throws InterruptedException {
    Waits.until(timeout, POLL_MILLIS, () -> condition.test(poll(timeout.plus(REQUEST_TIMEOUT))));
    return requireNonNull(latest);
  }

  /** On a starved machine, one probe can take longer than the timeout of its requests. */
  private ClusterHealth poll(Duration timeout) throws InterruptedException {
    latest = Calls.await(ClusterHealth.probe(client.admin(), brokers, baseline), timeout);
    if (baseline == null || latest.needsNewBaseline()) {
      baseline = latest;
      baselineAge = Stopwatch.start();
    }
    return latest;
  }
}
