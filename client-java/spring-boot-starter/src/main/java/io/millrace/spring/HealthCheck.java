package io.millrace.spring;

import static java.util.Objects.requireNonNull;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.ClusterDescription;
import io.millrace.client.admin.ClusterDescription.Broker;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The result of the health indicator, in a form that suits both versions of Spring Boot. */
record HealthCheck(String status, Map<String, Object> details) {

  private static final int TIMEOUT_SECONDS = 3;

  /** The client asks the brokers in turn, and two of five may be cut off from a working cluster. */
  private static final int BROKERS_TO_ASK = 3;

  /** Is DOWN if the cluster, a declaration, a view or a listener that should run cannot work. */
  static HealthCheck of(MillraceClient client, Listeners listeners, TableViews views) {
    List<String> problems = new ArrayList<>();
    try {
      problems.addAll(askBrokers(client.admin(), listeners.declaredTopics()));
    } catch (ExecutionException e) {
      problems.add(requireNonNull(e.getCause()).getMessage());
    } catch (TimeoutException e) {
      problems.add("no broker responded within " + TIMEOUT_SECONDS + " s");
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      problems.add("the check was interrupted");
    }
    problems.addAll(listeners.declarationProblems());
    listeners.all().forEach(listener -> listener.problem().ifPresent(problems::add));
    problems.addAll(views.problems());
    List<String> states =
        listeners.all().stream().map(each -> each.id() + ": " + each.state()).toList();
    return new HealthCheck(
        problems.isEmpty() ? "UP" : "DOWN", Map.of("listeners", states, "problems", problems));
  }

  private static List<String> askBrokers(Admin admin, List<TopicSpec> topics)
      throws ExecutionException, InterruptedException, TimeoutException {
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(TIMEOUT_SECONDS);
    ClusterDescription cluster = await(admin.describeCluster(), deadline);
    for (int asked = 1; !hasQuorum(cluster); asked++) {
      if (asked == BROKERS_TO_ASK) {
        return List.of(
            "the cluster has no quorum or no leader: broker %d reaches %d of %d brokers"
                .formatted(
                    cluster.respondingBroker(),
                    reachable(cluster).size(),
                    cluster.brokers().size()));
      }
      cluster = await(admin.describeCluster(), deadline);
    }
    List<String> problems = new ArrayList<>();
    for (var topic : topics.stream().map(spec -> admin.describeTopic(spec.name())).toList()) {
      problemOf(await(topic, deadline), reachable(cluster)).ifPresent(problems::add);
    }
    return problems;
  }

  /** A broker that is left alone may still name the last leader that it knew. */
  private static boolean hasQuorum(ClusterDescription cluster) {
    List<Integer> reachable = reachable(cluster);
    return reachable.contains(cluster.metadataLeader())
        && (reachable.size() > 1 || cluster.brokers().size() < 3);
  }

  private static Optional<String> problemOf(TopicDescription topic, List<Integer> reachable) {
    for (var partition : topic.partitions()) {
      long live =
          partition.replicas().stream().filter(each -> reachable.contains(each.broker())).count();
      if (live <= topic.replicas() / 2) {
        return Optional.of(
            "%s-%d has no quorum: %d of %d replicas are reachable"
                .formatted(topic.name(), partition.partition(), live, partition.replicas().size()));
      }
    }
    return Optional.empty();
  }

  private static List<Integer> reachable(ClusterDescription cluster) {
    return cluster.brokers().stream().filter(Broker::reachable).map(Broker::id).toList();
  }

  private static <T> T await(Future<T> future, long deadlineNanos)
      throws ExecutionException, InterruptedException, TimeoutException {
    return future.get(deadlineNanos - System.nanoTime(), TimeUnit.NANOSECONDS);
  }
}
