package io.millrace.spring;

import io.millrace.client.MillraceClient;
import io.millrace.spring.Listeners.Listener;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The result of the health indicator, in a form that suits both versions of Spring Boot. */
record HealthCheck(String status, Map<String, Object> details) {

  private static final int TIMEOUT_SECONDS = 3;

  /** Is DOWN if no broker responds in time, or if a listener has stopped and will not recover. */
  static HealthCheck of(MillraceClient client, Listeners listeners) {
    List<String> problems = new ArrayList<>();
    try {
      client.admin().describeCluster().get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
    } catch (ExecutionException e) {
      problems.add(e.getCause().getMessage());
    } catch (TimeoutException e) {
      problems.add("no broker responded within " + TIMEOUT_SECONDS + " s");
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      problems.add("the check was interrupted");
    }
    for (Listener listener : listeners.all()) {
      try {
        if (listener.terminated().call()) {
          problems.add(listener.name() + " is closed");
        }
      } catch (Exception e) {
        problems.add(listener.name() + " has stopped: " + e.getMessage());
      }
    }
    List<String> names = listeners.all().stream().map(Listener::name).toList();
    return new HealthCheck(
        problems.isEmpty() ? "UP" : "DOWN", Map.of("listeners", names, "problems", problems));
  }
}
