package io.millrace.tools.local;

import io.millrace.client.MillraceClient;
import io.millrace.client.internal.admin.ClusterOperations;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.ClusterFile.Member;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Waits;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Future;
import java.util.function.Function;
import java.util.function.Predicate;

/** Collects the status and metadata of all brokers into a {@link ClusterView}. Not thread-safe. */
public final class ClusterProbe {
  static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);
  private static final long POLL_MILLIS = 150;

  private final MillraceClient client;
  private final List<ClusterView.Broker> brokers;
  private ClusterView latest;

  /** The first view in which all brokers responded. Followers must catch up with its leaders. */
  private ClusterView baseline;

  ClusterProbe(MillraceClient client, List<ClusterView.Broker> brokers) {
    this.client = client;
    this.brokers = brokers;
  }

  /** Lists the brokers of a local cluster with the current state of their processes. */
  static List<ClusterView.Broker> brokersOf(LocalCluster cluster) throws IOException {
    var brokers = new ArrayList<ClusterView.Broker>();
    for (Member member : cluster.file().brokers()) {
      ProcessState state = cluster.broker(member.id()).state();
      brokers.add(new ClusterView.Broker(member.id(), member.address(), state));
    }
    return brokers;
  }

  /**
   * Polls a local cluster until {@code problems} returns an empty list.
   *
   * @throws CommandException with the first remaining problem, on timeout
   */
  static ClusterView await(
      LocalCluster cluster, Duration timeout, Function<ClusterView, List<String>> problems)
      throws IOException, InterruptedException {
    var elapsed = Stopwatch.start();
    try (MillraceClient client = cluster.connect(REQUEST_TIMEOUT)) {
      var probe = new ClusterProbe(client, brokersOf(cluster));
      ClusterView view = probe.await(timeout, each -> problems.apply(each).isEmpty());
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
    var brokers = new ArrayList<ClusterView.Broker>();
    for (String address : addresses) {
      brokers.add(new ClusterView.Broker(brokers.size() + 1, address, ProcessState.RUNNING));
    }
    return new ClusterProbe(client, brokers)
        .await(timeout, view -> view.problems().isEmpty())
        .problems();
  }

  /** Polls until the condition holds or the timeout expires, and returns the last view. */
  ClusterView await(Duration timeout, Predicate<ClusterView> condition)
      throws InterruptedException {
    Waits.until(timeout, POLL_MILLIS, () -> condition.test(poll()));
    return latest;
  }

  private ClusterView poll() throws InterruptedException {
    var statusCalls = new HashMap<Integer, Future<BrokerStatusResponse>>();
    var metadataCalls = new HashMap<Integer, Future<MetadataResponse>>();
    for (ClusterView.Broker broker : brokers) {
      if (broker.state() == ProcessState.RUNNING) {
        statusCalls.put(
            broker.id(), ClusterOperations.of(client.admin()).brokerStatus(broker.id()));
        metadataCalls.put(
            broker.id(), ClusterOperations.of(client.admin()).brokerMetadata(broker.id()));
      }
    }
    var errors = new HashMap<Integer, String>();
    latest =
        new ClusterView(
            brokers,
            collect(statusCalls, errors),
            collect(metadataCalls, errors),
            errors,
            baseline);
    if (baseline == null && latest.allResponded()) {
      baseline = latest;
    }
    return latest;
  }

  private static <T> Map<Integer, T> collect(
      Map<Integer, Future<T>> calls, Map<Integer, String> errors) throws InterruptedException {
    var responses = new TreeMap<Integer, T>();
    for (var call : calls.entrySet()) {
      try {
        responses.put(call.getKey(), Calls.await(call.getValue(), REQUEST_TIMEOUT));
      } catch (MillraceException e) {
        errors.putIfAbsent(call.getKey(), e.getMessage());
      }
    }
    return responses;
  }
}
